/** Implements etcd's KV service ([E1] to [E16]). */
import { turns } from '@quorate/grpc';
import { nodePlatform } from '@quorate/io/node';
import {
  type CompactionRequest,
  type CompactionResponse,
  type DeleteRangeRequest,
  type DeleteRangeResponse,
  GRPC_CODES,
  type PutRequest,
  type PutResponse,
  type RangeRequest,
  type RangeResponse,
  type RangeStreamResponse,
  type RequestOp,
  type ResponseHeader,
  SERVICES,
  type TxnRequest,
  type TxnResponse,
} from '@quorate/proto';
import { isSerializable as isSerializableTxn } from '@quorate/proto/txn-parts';
import type { ServedStore } from '@quorate/replica';
import { hasCreated, ownStoreOf, withoutPrevious } from '@quorate/replica/serving';
import {
  type Command,
  encodeCommand,
  type Operation,
  type RangeOperation,
  type Response,
  type TxnOperation,
  unreadRange,
} from '@quorate/store';
import { isLookup } from '@quorate/store/read/range';
import { etcdFailure, memberFailure, storeFailure, writeFailure } from '../common/errors.js';
import type { EtcdOwner } from '../common/owner.js';
import {
  type CallContext,
  type DirectCall,
  type Duplex,
  type Reply,
  type Served,
  stream,
  type UnaryMethodHandler,
  unary,
} from '../common/service.js';
import { SortedLists, type SortReservation } from '../common/sorted-lists.js';
import {
  deleteMessage,
  deleteOperation,
  loneRangeOperation,
  putMessage,
  putOperation,
  Refused,
  rangeMessage,
  rangeOperation,
  safeInteger,
  txnMessage,
  txnOperation,
} from '../common/translate.js';
import { executeWrite, ticketFailure } from '../common/writes.js';
import { OpenList } from './list.js';
import { answerPlainGet, plainGet } from './plain-get.js';
import { omitsPrevious, omittingPut, PendingPut, plainPutCommand } from './plain-put.js';
import { streamRange } from './range-stream.js';
import { scannedKeys } from './txn-work.js';

/** A read-only transaction that scans at most this many keys is never throttled. */
const CHEAP_KEYS_MAX = 100;

const NO_BYTES = new Uint8Array(0);
const EMPTY_PAIR = { key: NO_BYTES, value: NO_BYTES, createRevision: 0, modRevision: 0, version: 0, lease: 0n };

/** The kinds of response that the store returns for a write. */
type Changed = Extract<Response, { readonly kind: 'put' | 'delete' | 'txn' }>;

export class KvService {
  readonly #owner: EtcdOwner;
  readonly #sortedLists: SortedLists;

  constructor(owner: EtcdOwner) {
    this.#owner = owner;
    this.#sortedLists = owner.sortedLists ?? new SortedLists();
  }

  methods(): readonly Served[] {
    const methods = SERVICES['etcdserverpb.KV'];
    return [
      unary(
        methods.Range,
        refusing((request, _call, reply) => this.#range(request, reply)),
        (request, call) => this.#getDirectly(request, call),
      ),
      unary(
        methods.Put,
        refusing((request, call, reply) => this.#put(request, call, reply)),
        (request, call) => this.#putDirectly(request, call),
      ),
      unary(
        methods.DeleteRange,
        refusing((request, call, reply) => this.#delete(request, call, reply)),
      ),
      unary(
        methods.Txn,
        refusing((request, call, reply) => this.#txn(request, call, reply)),
      ),
      unary(methods.Compact, (request, call, reply) => this.#compact(request, call, reply)),
      stream(methods.RangeStream, (parts, call) => this.#rangeStream(parts, call)),
    ];
  }

  #range(request: RangeRequest, reply: Reply<RangeResponse>): void {
    const operation = loneRangeOperation(request);
    const answer = (): void => this.#answerRange(operation, reply);
    // Throttle reads of an earlier revision, because counting their keys scans all changes since then.
    this.#readWithBackpressure(
      request.serializable,
      reply,
      operation.revision > 0 ? this.#inTurn(reply, answer) : answer,
    );
  }

  #getDirectly(request: Uint8Array, call: DirectCall): boolean {
    const get = plainGet(request);
    if (get === undefined) return false;
    call.subject = get.operation.key;
    this.#readWithBackpressure(get.isSerializable, call, () => {
      const response = this.#store.range(get.operation);
      if (response.kind === 'error') call.fail(storeFailure(response.code));
      else answerPlainGet(response, this.#owner.headers, call);
    });
    return true;
  }

  #answerRange(operation: RangeOperation, reply: Reply<RangeResponse>): void {
    if (!isLookup(operation)) {
      this.#whenSortable([operation], reply, (reservation) => this.#list(operation, reply, reservation));
      return;
    }
    const response = this.#store.range(operation);
    if (response.kind === 'error') reply.fail(storeFailure(response.code));
    else reply.ok(rangeMessage(response, this.#owner.headers.now()));
  }

  #whenSortable(
    operations: readonly Operation[],
    reply: Pick<Reply<never>, 'fail'>,
    then: (reservation: SortReservation) => void,
  ): void {
    const lists = this.#sortedLists;
    let hasWaited = false;
    const fits = lists.whenCapacity(this.#store, operations, (reservation) => {
      if (!hasWaited) return then(reservation);
      const fail: Reply<never>['fail'] = (failure) => {
        reservation.release();
        reply.fail(failure);
      };
      this.#read(true, { fail }, () => then(reservation));
    });
    hasWaited = true;
    if (fits) return;
    const message = `etcdserver: a request may sort at most ${lists.keysMax} keys with this member's heap: ask for fewer`;
    reply.fail({ code: GRPC_CODES.INVALID_ARGUMENT, refusal: 'Invalid', message });
  }

  #list(operation: RangeOperation, reply: Reply<RangeResponse>, reservation: SortReservation): void {
    const walk = this.#store.walkRange(operation);
    if ('kind' in walk) {
      reservation.release();
      reply.fail(storeFailure(walk.code));
    } else {
      const header = this.#owner.headers.now();
      const response = unreadRange(header.revision);
      reply.list(new OpenList(header, { response, walks: new Map([[response, walk]]) }, reservation));
    }
  }

  #put(request: PutRequest, call: CallContext, reply: Reply<PutResponse>): void {
    const operation = putOperation(request);
    if (!omitsPrevious(request)) {
      this.#execute(operation, 'put', call, reply, putMessage);
      return;
    }
    const { door } = this.#owner;
    this.#execute<Extract<Changed, { kind: 'put' }>, PutResponse>(
      withoutPrevious(door, operation),
      'put',
      call,
      reply,
      ({ revision }, header) => {
        const created = hasCreated(ownStoreOf(door), operation.key, revision);
        if (!created.ok) throw new Refused(writeFailure(created));
        return { header, prevKv: { ...EMPTY_PAIR, version: created.value ? 0 : 1 }, value: NO_BYTES };
      },
    );
  }

  #putDirectly(request: Uint8Array, call: DirectCall): boolean {
    if (request.length > this.#owner.settings.requestBytesMax) return false;
    const { ticket } = call;
    const bare = ticket === undefined ? plainPutCommand(request) : undefined;
    const omitting = bare === undefined ? omittingPut(request) : undefined;
    const operation = omitting && withoutPrevious(this.#owner.door, omitting);
    const command = operation ? encodeCommand(nodePlatform, { operation, limits: undefined, ticket }) : bare;
    if (command === undefined || ticketFailure(this.#owner, call.ticket) !== undefined) return false;
    call.subject = command;
    this.#owner.door.put(command, new PendingPut(call, this.#owner, omitting?.key));
    return true;
  }

  #delete(request: DeleteRangeRequest, call: CallContext, reply: Reply<DeleteRangeResponse>): void {
    const operation = deleteOperation(request);
    this.#execute(operation, 'delete', call, reply, deleteMessage);
  }

  #txn(request: TxnRequest, call: CallContext, reply: Reply<TxnResponse>): void {
    const operation = txnOperation(request, this.#owner.settings.txnOperationsMax);
    const isCostly = scannedKeys(this.#owner.door, operation) > CHEAP_KEYS_MAX;
    if (isReadOnly(request)) {
      this.#readTransaction(request, operation, reply, isCostly);
      return;
    }
    this.#execute(operation, 'txn', call, reply, txnMessage);
  }

  /** Runs a read-only transaction without a log entry. If all its ranges are serializable, no other member is contacted [E14]. */
  #readTransaction(request: TxnRequest, operation: TxnOperation, reply: Reply<TxnResponse>, isCostly: boolean): void {
    const kept = withOwnOperands(operation);
    const query = (): void => {
      const operations = [...kept.success, ...kept.failure];
      this.#whenSortable(operations, reply, (reservation) => this.#query(kept, reply, reservation));
    };
    this.#readWithBackpressure(isSerializableTxn(request), reply, isCostly ? this.#inTurn(reply, query) : query);
  }

  /** Throttles an expensive read, because one read barrier releases all waiting reads together. A deferred read repeats its checks. */
  #inTurn(reply: Pick<Reply<never>, 'fail' | 'whenCapacity'>, read: () => void): () => void {
    const inTurn = (): void => {
      if (turns.isSpent) turns.wait(() => this.#readWithBackpressure(true, reply, inTurn));
      else turns.run(read);
    };
    return inTurn;
  }

  #query(operation: TxnOperation, reply: Reply<TxnResponse>, reservation: SortReservation): void {
    const response = this.#store.longQuery(operation);
    if ('walks' in response) {
      reply.list(new OpenList(this.#owner.headers.now(), response, reservation));
      return;
    }
    reservation.release();
    if (response.kind === 'error') reply.fail(storeFailure(response.code));
    else if (response.kind === 'txn') reply.ok(txnMessage(response, this.#owner.headers.now()));
  }

  get #store(): ServedStore {
    return this.#owner.door.store();
  }

  /**
   * Ignores the request's `physical` flag, which makes etcd wait until its database file is compacted. Quorate responds without waiting,
   * and frees the memory incrementally afterwards.
   */
  #compact(request: CompactionRequest, call: CallContext, reply: Reply<CompactionResponse>): void {
    const operation = { kind: 'compact', revision: safeInteger(request.revision) } as const;
    executeWrite(this.#owner, operation, call, reply, () => reply.ok({ header: this.#owner.headers.now() }));
  }

  #rangeStream(parts: Duplex<RangeRequest, RangeStreamResponse>, call: CallContext): void {
    const failed: Pick<Reply<never>, 'fail'> = { fail: (failure) => parts.end(failure) };
    let hasRequest = false;
    call.onCancel(() => void (hasRequest || parts.end()));
    parts.onMessage((request) => {
      hasRequest = true;
      try {
        const operation = rangeOperation(request);
        checkStreamable(operation);
        this.#read(request.serializable, failed, () => {
          const walk = this.#store.walkRange(operation);
          if ('kind' in walk) parts.end(storeFailure(walk.code));
          else streamRange(walk, parts, call, this.#owner.headers.now());
        });
      } catch (error) {
        refused(error, failed);
      }
    });
  }

  /** Like #read(), with backpressure: also waits until the client has consumed enough of its earlier responses. */
  #readWithBackpressure(
    isSerializable: boolean,
    reply: Pick<Reply<never>, 'fail' | 'whenCapacity'>,
    then: () => void,
  ): void {
    this.#read(isSerializable, reply, () => {
      let hasWaited = false;
      // Check again after a wait: a consistency check may have found meanwhile that the member has diverged.
      reply.whenCapacity(() => (hasWaited ? this.#read(true, reply, then) : then()));
      hasWaited = true;
    });
  }

  #read(isSerializable: boolean, reply: Pick<Reply<never>, 'fail'>, then: () => void): void {
    this.#owner.door.read(isSerializable ? 'serializable' : 'linearizable', (result) => {
      if (!result.ok) reply.fail(memberFailure(result));
      else if (this.#isCorrupt()) reply.fail(etcdFailure('Corrupt'));
      else then();
    });
  }

  #isCorrupt(): boolean {
    return this.#store.alarms().some(({ alarm }) => alarm === 'corrupt');
  }

  #execute<Answer extends Changed, Body extends object>(
    operation: Command['operation'],
    kind: Answer['kind'],
    call: CallContext,
    reply: Reply<Body>,
    translate: (response: Answer, header: ResponseHeader) => Body,
  ): void {
    if (call.requestBytes > this.#owner.settings.requestBytesMax) throw new Refused(etcdFailure('RequestTooLarge'));
    const applied = (response: Response): void => {
      if (response.kind !== kind) return;
      try {
        reply.ok(translate(response as Answer, this.#owner.headers.now((response as Answer).revision)));
      } catch (error) {
        refused(error, reply);
      }
    };
    executeWrite(this.#owner, operation, call, reply, applied, (answer) => {
      const header = this.#owner.headers.now((answer.response as Answer).revision);
      reply.list(new OpenList(header, answer, this.#sortedLists.reserve(0), true));
    });
  }
}

/** Copies the values in a transaction's comparisons, because the request's bytes are valid only during the call. */
function withOwnOperands(operation: TxnOperation): TxnOperation {
  const compares = operation.compares.map((compare) =>
    compare.target === 'value' ? { ...compare, operand: Uint8Array.from(compare.operand) } : compare,
  );
  return { ...operation, compares };
}

function isReadOnly(request: TxnRequest): boolean {
  return request.success.every(isRange) && request.failure.every(isRange);
}

function isRange({ requestRange }: RequestOp): boolean {
  return requestRange !== undefined;
}

function checkStreamable(operation: RangeOperation): void {
  if (operation.sortOrder !== 'none' && (operation.sortTarget !== 'key' || operation.sortOrder !== 'ascending')) {
    throw new Refused(etcdFailure('RangeStreamSortUnsupported'));
  }
  const { minModRevision, maxModRevision, minCreateRevision, maxCreateRevision } = operation;
  if (minModRevision + maxModRevision + minCreateRevision + maxCreateRevision > 0) {
    throw new Refused(etcdFailure('RangeStreamFilterUnsupported'));
  }
}

/** Wraps a handler to catch an InvalidRequestError and send it to the client. */
function refusing<Request, Message>(
  handler: UnaryMethodHandler<Request, Message>,
): UnaryMethodHandler<Request, Message> {
  return (request, call, reply) => {
    try {
      handler(request, call, reply);
    } catch (error) {
      refused(error, reply);
    }
  };
}

function refused(error: unknown, reply: Pick<Reply<never>, 'fail'>): void {
  if (!(error instanceof Refused)) throw error;
  reply.fail(error.failure);
}
