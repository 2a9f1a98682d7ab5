/**
 * A TCP relay in front of a member's peer port. The caller (the playground's network, or a benchmark) decides when each
 * chunk is forwarded.
 */
import { once } from 'node:events';
import { type AddressInfo, connect, createServer, type Socket } from 'node:net';

export const HOST = '127.0.0.1';
/** The relay pauses a connection while more than this many of its bytes are buffered. */
const BUFFERED_BYTES_MAX = 1024 * 1024;

/** When to forward a chunk: once `due` has resolved, and after all earlier chunks. */
export interface ForwardingPlan {
  readonly due: Promise<unknown> | undefined;
  readonly onWritten?: () => void;
}

/** Callbacks that decide when to forward one connection's data. */
export interface RelayRules {
  /** Schedules a chunk that travels to the member. Throwing ends the connection. */
  toMember(chunk: Buffer): ForwardingPlan;
  fromMember(): ForwardingPlan;
  /** Returns a promise to wait for before one side's close is passed on to the other. */
  closing?(): Promise<unknown> | undefined;
}

export class TcpRelay<Rules extends RelayRules = RelayRules> {
  readonly #server = createServer({ noDelay: true });
  readonly #disconnectors = new Map<Rules, () => void>();
  #address = '';

  /**
   * `port` returns the member's own peer port while it has a process. `cut` ends the new connection, and drops the
   * bytes in flight.
   */
  static async open<Rules extends RelayRules>(
    port: () => number | undefined,
    routeOf: (cut: () => void) => Rules,
  ): Promise<TcpRelay<Rules>> {
    const relay = new TcpRelay<Rules>();
    const server = relay.#server.on('connection', (socket) => relay.#accept(socket, port(), routeOf));
    await once(server.listen(0, HOST), 'listening');
    relay.#address = `${HOST}:${(server.address() as AddressInfo).port}`;
    return relay;
  }

  get address(): string {
    return this.#address;
  }

  cut(matches: (route: Rules) => boolean): void {
    for (const [route, cut] of this.#disconnectors) if (matches(route)) cut();
  }

  close(): void {
    this.#server.close();
    this.cut(() => true);
  }

  #accept(socket: Socket, port: number | undefined, routeOf: (cut: () => void) => Rules): void {
    socket.on('error', () => {});
    if (port === undefined) {
      socket.destroy();
      return;
    }

    const member = connect({ host: HOST, port, noDelay: true });
    const cut = (): void => {
      socket.destroy();
      member.destroy();
    };

    const route = routeOf(cut);
    this.#disconnectors.set(route, cut);
    const forget = (): void => void (socket.closed && member.closed && this.#disconnectors.delete(route));
    socket.on('close', forget);
    member.on('error', () => {}).on('close', forget);

    forward(member, socket, route, () => route.fromMember());
    forward(socket, member, route, (chunk) => route.toMember(chunk));
  }
}

/** Copies chunks in order. The target closes after the source's last chunk. */
function forward(source: Socket, target: Socket, route: RelayRules, plan: (chunk: Buffer) => ForwardingPlan): void {
  let bufferedBytes = 0;
  let previous: Promise<unknown> = Promise.resolve();

  source.on('data', (chunk: Buffer) => {
    let planned: ForwardingPlan;
    try {
      planned = plan(chunk);
    } catch {
      // The bytes are not valid peer protocol. The member would close the connection too.
      source.destroy();
      return;
    }

    bufferedBytes += chunk.length;
    if (bufferedBytes > BUFFERED_BYTES_MAX) source.pause();
    previous = Promise.all([previous, planned.due]).then(() => {
      if (!target.writable) return;
      planned.onWritten?.();
      target.write(chunk, () => {
        bufferedBytes -= chunk.length;
        if (bufferedBytes <= BUFFERED_BYTES_MAX) source.resume();
      });
    });
  });

  source.on('close', () => void Promise.all([previous, route.closing?.()]).then(() => target.destroySoon()));
}
