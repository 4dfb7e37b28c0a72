// The delivery of values to callbacks and iterators, apart from the reader of the stream.
import { holdProcess, onAbort } from "./abort.js";
import { checkFunction, checkOptions } from "./arguments.js";
import { ErrorSlot, wrap, type Report } from "./errors.js";

const MAX_QUEUED = 1024;

export interface ListenOptions {
  /** Stops the delivery. */
  signal?: AbortSignal;
  /** Whether the listener keeps the process alive. Default: true. */
  ref?: boolean;
}

/** The values that one listener has not received yet. If it falls behind, the oldest are dropped. */
export class Queue<T> implements AsyncIterableIterator<T> {
  readonly #values: T[] = [];
  readonly #readers: ((result: IteratorResult<T, undefined>) => void)[] = [];
  readonly #cleanups: (() => unknown)[] = [];
  ended = false;

  /** Adds the queue to `queues` until it ends. */
  constructor(queues: Set<Queue<T>>, options: ListenOptions) {
    checkOptions(options, ["signal", "ref"]);
    const stop = onAbort(options.signal, () => this.end());
    if (this.ended) return;
    queues.add(this);
    this.#cleanups.push(stop, () => queues.delete(this));
    if (options.ref !== false) this.#cleanups.push(holdProcess());
  }

  push(value: T): void {
    if (this.ended) return;
    const reader = this.#readers.shift();
    if (reader) reader({ value, done: false });
    else if (this.#values.push(value) > MAX_QUEUED) this.#values.shift();
  }

  end(): void {
    this.ended = true;
    this.#values.length = 0;
    for (const cleanup of this.#cleanups.splice(0)) cleanup();
    for (const reader of this.#readers.splice(0)) reader({ value: undefined, done: true });
  }

  next(): Promise<IteratorResult<T, undefined>> {
    if (this.#values.length > 0) return Promise.resolve({ value: this.#values.shift() as T, done: false });
    if (this.ended) return Promise.resolve({ value: undefined, done: true });
    return new Promise((resolve) => this.#readers.push(resolve));
  }

  return(): Promise<IteratorResult<T, undefined>> {
    this.end();
    return this.next();
  }

  [Symbol.asyncIterator](): this {
    return this;
  }
}

/** Calls `callback` with each value of a new queue, one at a time. */
export function listen<T>(
  queues: Set<Queue<T>>,
  callback: (value: T) => unknown,
  options: ListenOptions,
  report: Report,
): Queue<T> {
  checkFunction("the callback", callback);
  const queue = new Queue(queues, options);
  void deliver(queue, callback, new ErrorSlot(report));
  return queue;
}

async function deliver<T>(queue: Queue<T>, callback: (value: T) => unknown, failure: ErrorSlot): Promise<void> {
  for await (const value of queue) {
    if (queue.ended) return;
    try {
      await callback(value);
      failure.set(undefined);
    } catch (cause) {
      failure.set(wrap(cause, "callback", "a callback failed"));
    }
  }
}
