/**
 * A queue of calls, implemented as a linked list. The links are stored in the calls themselves, so a call can be in
 * only one queue at a time.
 *
 * Removing a call clears its links, so that it cannot keep other calls from being garbage collected. A Set is not used
 * because it would delay the collection of removed calls; call-table.ts explains why.
 */

export interface Queueable<Call> {
  /** Whether the call is in a queue. */
  isReady: boolean;
  readyPrevious: Call | undefined;
  readyNext: Call | undefined;
}

export class CallQueue<Call extends Queueable<Call>> {
  first: Call | undefined = undefined;
  #last: Call | undefined = undefined;

  /** Appends a call that is not in a queue yet. */
  add(call: Call): void {
    if (call.isReady) return;
    call.isReady = true;
    call.readyPrevious = this.#last;
    if (this.#last === undefined) this.first = call;
    else this.#last.readyNext = call;
    this.#last = call;
  }

  delete(call: Call): void {
    if (!call.isReady) return;
    const { readyPrevious, readyNext } = call;
    if (readyPrevious === undefined) this.first = readyNext;
    else readyPrevious.readyNext = readyNext;
    if (readyNext === undefined) this.#last = readyPrevious;
    else readyNext.readyPrevious = readyPrevious;
    call.isReady = false;
    call.readyPrevious = undefined;
    call.readyNext = undefined;
  }
}
