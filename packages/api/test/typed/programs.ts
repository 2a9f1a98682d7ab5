/**
 * Type checks for typical uses of the interface. installed.slow.test.ts compiles this file against the installed
 * package.
 */
import { type JobHandler, op, open, type Schema, type Store, twoWay, when } from 'quorate';
import { connect, type Store as StoreOfClient } from 'quorate/client';
import { type Store as StoreOfTesting, testStore } from 'quorate/testing';

interface Mail {
  readonly to: string;
}

declare const Settings: Schema<{ theme: string; visits?: number }, { theme: string; visits: number }>;
declare const Reminder: Schema<{ at: string }, { at: Date }>;
declare const remind: JobHandler<{ at: Date }>;
declare function show(...things: readonly unknown[]): void;
declare function apply(settings: { theme: string; visits: number }): void;
declare function build(options: { readonly signal: AbortSignal }): Promise<string>;
declare function send(mail: Mail, signal: AbortSignal): Promise<void>;
declare function runUntil(signal: AbortSignal): Promise<void>;
declare function cleanUp(): Promise<void>;
declare const [ip, order, requestId, id, data]: string[];

export async function programs(signal: AbortSignal): Promise<void> {
  const store = process.env['STORE'] ? await connect(process.env['STORE']) : await open({ dir: './data' });

  const settings = store.value('config/app', Settings);
  await settings.put({ theme: 'dark' });
  for await (const now of settings.follow({ signal })) if (now !== undefined) apply(now);
  await settings.update((old) => ({ ...old, visits: old.visits + 1 }));

  await store.lock('nightly-report', { ttlMs: 30_000 }, async (lock) => {
    const report = await build({ signal: lock.signal });
    await store.kv.put('report/last', report, { fence: lock });
  });

  void store.lead(
    'scheduler',
    async ({ signal }) => {
      await runUntil(signal);
    },
    { signal },
  );
  for await (const leader of store.leader('scheduler')) show(leader?.name ?? 'nobody');

  const mails = store.queue<Mail>('mail', { retryAfterMs: 60_000, attempts: 5 });
  await mails.add({ to: '' }, { id: `order-${order}`, delayMs: 600_000 });
  void mails.work(async (job, { signal }) => send(job.value, signal), { parallel: 4, signal });
  const reminders = store.queue('reminders', { schema: Reminder });
  await reminders.add({ at: '2030-01-01' });
  void reminders.work(remind);

  const due = store.channel('due', { schema: Reminder });
  const subscription = await due.subscribe(({ at }, name) => show(at.getTime(), name.length), {
    signal,
    onGap: cleanUp,
  });
  await due.publish({ at: '2030-01-01' });
  // @ts-expect-error A publisher gives the schema's input, not its output.
  await due.publish({ at: new Date() });
  const dated = store.value(
    'reminder',
    twoWay(Reminder, ({ at }) => ({ at: at.toISOString() })),
  );
  await dated.put({ at: new Date() });
  // @ts-expect-error With twoWay(), a write takes what a read returns.
  await dated.put({ at: '2030-01-01' });
  // @ts-expect-error encode() returns the schema's input.
  twoWay(Reminder, ({ at }) => ({ at: at.getTime() }));
  await store.transact(async (tx) => tx.do(await store.channel('sent').json<Mail>().prepare({ to: '' })));
  await subscription.close();

  const { allowed, retryAfterMs } = await store.rateLimit(`login/${ip}`, { count: 5, perMs: 60_000 });
  const visits: number = await store.kv.increment('visits');
  void store.schedule('clean-up', '0 3 * * *', cleanUp, { timeZone: 'Europe/Berlin' });
  const users = await store.cache({ prefix: 'users/' });
  await users.current();
  show(users.get(id ?? '')?.toString(), allowed, retryAfterMs, visits);

  await store.kv.put('orders/7', order ?? '', { once: requestId ?? '' });
  await store.kv.put('sessions/x', data ?? '', { ttlMs: 1_500 });

  const { keyValues } = await store.kv.range({ prefix: 'a/', limit: 10, sort: { by: 'mod' } });
  for await (const { key } of store.kv.scan({ prefix: 'a/' })) show(key, keyValues.length);
  await store.kv.deleteRange({ prefix: 'a/' });
  for await (const { type } of store.watch({ prefix: 'a/' })) show(type);
  await store.txn().when(when.absent('a')).do(op.put('a', 'b')).commit({ deadlineMs: 500, signal });
  await using lease = await store.leases.grant({ ttlMs: 5_000 });
  await using held = await store.lock('by hand');
  show(lease.id, held.revision);

  await using watch = store.watch({ prefix: 'a/', deadlineMs: 500 });
  show(watch.nextRevision, settings.follow({ deadlineMs: 500 }), await store.kv.increment('hits', { ttlMs: 500 }));
  await store.kv.put('a', 'b', { lease: lease.id, keepLease: false });
  await store.kv.put('a', 'b', { ttlMs: 1000, keepLease: false });

  const either: Store = testStore();
  await either.close();
  // oxlint-disable-next-line no-redundant-type-constituents -- `quorate` resolves only once the test installs it
  const all: readonly (Store & StoreOfClient & StoreOfTesting)[] = [
    either,
    await open({ dir: 'a' }),
    await connect('a:1'),
  ];
  show(all);

  const prefix = undefined as string | undefined;
  // @ts-expect-error: a selection that may be undefined would select every key.
  await store.kv.range({ prefix });
  // @ts-expect-error: two options that exclude each other.
  await store.kv.range({ prefix: 'a', from: 'b' });
  // @ts-expect-error: a put has either a time to live, or a lease.
  await store.kv.put('a', 'b', { ttlMs: 5, lease: 1n });
  // @ts-expect-error: a put either sets a lease or keeps the current one.
  await store.kv.put('a', 'b', { lease: lease.id, keepLease: true });
  // @ts-expect-error: the same holds in a transaction.
  op.put('a', 'b', { lease: lease.id, keepLease: true });
  // @ts-expect-error: an unknown setting.
  op.put('a', 'b', { previous: true, ttl: 5 });
  // @ts-expect-error: a rate limit has either a period, or a time of reset.
  await store.rateLimit('a', { count: 1, perMs: 1, resetAt: 1 });
  // @ts-expect-error: an unknown option.
  await store.kv.put('a', 'b', { ttl: 5 });
}
