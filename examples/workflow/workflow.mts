// The general part of a workflow. Copy this file as it is, and write a program like orders.mts.
import { once } from 'node:events';
import type { JobWithParts, JsonOutput as Json, QueueOptions, Store, WorkOptions } from 'quorate';
import { JobError } from 'quorate';

/** A step throws this if it has done nothing, and never will. Any other error is retried. */
export class Refusal extends Error {}

/** `key` is the idempotency key. It stays the same when a step runs again. */
export type Call = { key: string; signal: AbortSignal };
type Work<Result> = (call: Call) => Result | PromiseLike<Result>;
type StepOptions<Result> = {
  /** Time limit of each attempt at the step or at its undo. Default: none. */
  timeoutMs?: number;
  /** `result` is undefined if cancel() has aborted the step, which may have had its effect. */
  undo?: (call: Call & { stepKey: string; result: Json<Result> | undefined }) => unknown;
};
type Name<Events> = keyof Events & string;
/** An event's value, or undefined if its wait has expired. */
type Received<Value> = Promise<Json<Value> | undefined>;
export type Steps<Events> = {
  step: <R>(name: string, work: Work<R>, options?: StepOptions<R>) => Promise<Json<R>>;
  waitFor: <N extends Name<Events>>(name: N, timeoutMs: number) => Received<Events[N]>;
};

type Entry = { state: 'begun' | 'done' | 'refused' | 'aborted'; value?: unknown; reason?: string };
type State = 'open' | 'done' | 'stopped' | 'failed';
type Status = { state: State; reason?: string | undefined; jobId?: string };
type Entries = Record<string, Entry>;
/** Once a run has a `stopReason`, no further step begins. */
type Run = { input: unknown; status: Status; stopReason?: string; steps: Entries; events: Entries };
type Task = { id: string; kind: 'advance' | 'cancel' | 'report' | 'expire'; event?: string };
type Job = JobWithParts<Task>;

export function workflowOf<Input, Events = {}>(
  store: Store,
  prefix: string,
  program: (input: Json<Input>, steps: Steps<Events>) => Promise<unknown>,
  options?: QueueOptions<Task>,
) {
  const queue = store.queue<Task>(`${prefix}/queue`, options);
  const keyOf = (...names: string[]) => `${prefix}/runs/${names.map(encodeURIComponent).join('/')}`;
  const recordOf = (id: string) => store.value(keyOf(id)).json<Run>();

  /** Changes a run, and adds the job that advances it, unless `edit` returns the old record. */
  const wake = (id: string, kind: Task['kind'], edit: (old?: Run) => Run | undefined) =>
    store.transact(async (tx) => {
      const old = await tx.get(recordOf(id));
      const run = edit(old);
      if (run === undefined) throw new Error(`${prefix} has no run ${id}`);
      if (run === old) return run;
      tx.put(recordOf(id), run);
      // The group gives a run one job at a time. The second job reports the first one's failure.
      const parts = [await queue.prepare({ id, kind }, { group: id })];
      tx.do(await queue.prepare({ id, kind: 'report' }, { group: id, parts }));
      return run;
    });

  /** Does nothing if a run has this id. */
  async function start(id: string, input: Input) {
    const run: Run = { input, status: { state: 'open' }, steps: {}, events: {} };
    await wake(id, 'advance', (old) => old ?? run);
  }

  /** An event's first value counts, and is returned. */
  async function send<N extends Name<Events>>(id: string, name: N, value: Events[N]) {
    const { events } = await wake(id, 'advance', (old) => {
      if (old === undefined || old.events[name]?.state) return old;
      return { ...old, events: { ...old.events, [name]: { state: 'done', value } } };
    });
    return events[name]?.value as Received<Events[N]>;
  }

  async function cancel(id: string) {
    await wake(id, 'cancel', (old) => old && { stopReason: 'cancelled', ...old });
  }

  async function handle(job: Job, { signal }: { signal: AbortSignal }) {
    const [{ id, kind, event }, [part]] = [job.value, job.parts];
    if (kind === 'expire') await send(id, event as Name<Events>, undefined as never);
    if (part?.state === 'failed') {
      await change(job, () => ({
        status: { state: 'failed', reason: part.error, jobId: part.id },
      }));
    }
    if (kind === 'expire' || kind === 'report') return;

    const run = await recordOf(id).get();
    if (run === undefined || run.status.state === 'stopped') return;
    // Only its dead letter continues a failed run. A cancellation also undoes a run that is done.
    if (run.status.state !== 'open' && run.status.jobId !== job.id && kind !== 'cancel') return;

    const [stop, end] = [new AbortController(), new AbortController()];
    async function watchForStop() {
      for await (const now of recordOf(id).follow({ signal: end.signal })) {
        if (now?.stopReason) stop.abort();
      }
    }
    if (run.stopReason) stop.abort();
    else watchForStop().catch(console.error); // a cancellation then waits for the running steps
    const status = await advance(job, run, signal, stop.signal).finally(() => end.abort());
    await change(job, () => ({ status }));
  }

  const change = (job: Job, edit: (old: Run) => Partial<Run>) =>
    recordOf(job.value.id).update((old) => ({ ...old, ...edit(old) }), { fence: job });

  /** Runs the program from its start, until it ends or can only wait. */
  async function advance(job: Job, run: Run, jobSignal: AbortSignal, stop: AbortSignal) {
    const [{ id }, names, timers] = [job.value, new Set<string>(), new Set<string>()];
    const running: unknown[] = [];
    const errors: unknown[] = [];
    const undos: (() => Promise<Entry | undefined>)[] = [];
    let end: { refusal?: string; error?: unknown } | undefined;

    /** Returns the kept outcome of a step or an undo, or undefined if it may not begin. */
    async function perform(name: string, work: Work<unknown>, timeoutMs?: number, isUndo = false) {
      if (run.steps[name]?.state && run.steps[name].state !== 'begun') return run.steps[name];
      const keep = (old: Run, entry: Entry) => ({ steps: { ...old.steps, [name]: entry } });
      const mayBegin = (old: Run) => isUndo || (old.stopReason ?? end?.refusal) === undefined;
      const now = await change(job, (old) => (mayBegin(old) ? keep(old, { state: 'begun' }) : {}));
      if (!now.steps[name]?.state) return undefined;

      const limit = new AbortController();
      const signal = AbortSignal.any([jobSignal, limit.signal, ...(isUndo ? [] : [stop])]);
      const expire = () => limit.abort(new Error(`the step ${name} took over ${timeoutMs} ms`));
      const stopTimer = timeoutMs === undefined ? undefined : store.clock.after(timeoutMs, expire);
      const expired = once(limit.signal, 'abort').then(() => limit.signal.throwIfAborted());
      let entry: Entry;
      try {
        if (!isUndo) stop.throwIfAborted(); // a step that has failed is not tried again
        const value = await Promise.race([work({ key: keyOf(id, name), signal }), expired]);
        entry = JSON.parse(JSON.stringify({ state: 'done', value })); // as later jobs will read it
      } catch (error) {
        if (error instanceof Refusal) entry = { state: 'refused', reason: error.message };
        else if (stop.aborted && !isUndo) entry = { state: 'aborted' };
        else throw error;
      } finally {
        stopTimer?.();
      }
      await change(job, (old) => keep(old, entry));
      return entry;
    }

    // The program sees only what the record keeps, so each job takes the same path through it.
    // After an error, or without its event, the promise stays pending, and a later job goes on.
    function track<Result>(name: string, act: () => Promise<Entry | undefined>) {
      const outcome = new Promise<Result>((resolve, reject) => {
        const settle = (entry?: Entry) => {
          if (entry?.state === 'done') resolve(entry.value as Result);
          if (entry?.state === 'refused') reject(new Refusal(entry.reason));
        };
        if (names.has(name)) end ??= { error: mistake(`uses the name ${name} twice`) };
        else running.push(act().then(settle, (error) => errors.push(error)));
        names.add(name);
      });
      outcome.catch(() => {}); // the program may await another step first
      return outcome;
    }

    const step: Steps<Events>['step'] = (name, work, { timeoutMs, undo } = {}) =>
      track(name, async () => {
        const [entry, stepKey] = [await perform(name, work, timeoutMs), keyOf(id, name)];
        if (undo && entry && entry.state !== 'refused') {
          const revert = (call: Call) => undo({ ...call, stepKey, result: entry.value as never });
          undos.unshift(() => perform(`${name} (undo)`, revert, timeoutMs, true));
        }
        return entry;
      });

    const waitFor: Steps<Events>['waitFor'] = (event, delayMs) =>
      track(event, async () => {
        const [timer, entry] = [keyOf(id, event), run.events[event]];
        if (entry?.state) return await queue.remove(timer).then(() => entry);
        timers.add(timer);
        await queue.add({ id, kind: 'expire', event }, { id: timer, delayMs }); // adds it only once
        return undefined;
      });

    program(run.input as Json<Input>, { step, waitFor }).then(
      () => (end ??= {}),
      (error) => (end ??= error instanceof Refusal ? { refusal: error.message } : { error }),
    );
    do {
      await Promise.all(running.splice(0));
      await new Promise<void>((next) => store.clock.after(0, next)); // further steps begin meanwhile
    } while (running.length > 0);
    if (errors.length > 0) throw errors[0];

    const refused = end?.refusal === undefined ? {} : { stopReason: end.refusal || 'refused' };
    const { stopReason } = await change(job, (old) => ({ ...refused, ...old }));
    if (!stopReason && end && 'error' in end) throw end.error;
    if (!stopReason && !end) {
      if (timers.size === 0) throw mistake('awaits something that is neither a step nor a wait');
      return { state: 'open' } as const;
    }

    for (const timer of timers) await queue.remove(timer);
    if (!stopReason) return { state: 'done' } as const;
    for (const undo of undos) {
      const entry = await undo();
      if (entry?.state === 'refused') return { state: 'stopped', reason: entry.reason } as const;
    }
    return { state: 'stopped', reason: stopReason } as const;
  }

  const work = (options?: WorkOptions) =>
    queue.work(handle, { parallel: 8, ...options, allowFailedParts: true });
  return { start, send, cancel, recordOf, work, queue };
}

const mistake = (what: string) => new JobError(`the program ${what}`, { retry: false });
