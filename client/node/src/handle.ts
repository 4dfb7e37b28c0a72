import type { Binding, Status } from "./binding.js";
import { Queue, listen, type ListenOptions } from "./callbacks.js";
import { closed } from "./errors.js";

/** A value that the client keeps current. */
export abstract class Handle<T> implements AsyncIterable<T> {
  readonly #binding: Binding<T>;

  /** @internal */
  constructor(binding: Binding<T>) {
    this.#binding = binding;
  }

  // Each subclass implements `get` with a field of its own. A shared method would see objects of
  // many shapes, and V8 would no longer compile it to a single load.

  /** Returns the current value from memory. It never throws, and the value is frozen. */
  abstract get(): T;

  status(): Status {
    return this.#binding.status();
  }

  /** Returns the sorted names of the entries or flags for which the region serves a temporary override. */
  overrides(): string[] {
    return this.#binding.overrides();
  }

  /**
   * Calls `callback` with each new value, in order. If it returns a promise, the next call waits
   * for that. Returns a function that removes the callback; until then, the process stays alive.
   */
  onChange(callback: (value: T) => unknown, options: ListenOptions = {}): () => void {
    const { values, report, projection } = this.#open();
    const queue = listen(values, callback, options, report, projection.sensitive);
    queue.expired = projection.expired;
    return () => queue.end();
  }

  /** Like `onChange`, but calls `callback` when the handle loses or regains its connection. */
  onConnectionChange(callback: (status: Status) => unknown, options: ListenOptions = {}): () => void {
    const queue = listen(this.#open().connections, callback, options, this.#binding.report);
    return () => queue.end();
  }

  /** Yields the current value and then each new one, until the handle closes or the signal aborts. */
  values(options: ListenOptions = {}): AsyncIterableIterator<T> {
    const queue = new Queue(this.#open().values, options);
    queue.expired = this.#binding.projection.expired;
    queue.push(this.get());
    return queue;
  }

  [Symbol.asyncIterator](): AsyncIterableIterator<T> {
    return this.values();
  }

  /** Stops updates, callbacks and iterators. `get` keeps returning the last value. */
  close(): void {
    this.#binding.close();
  }

  [Symbol.dispose](): void {
    this.close();
  }

  #open(): Binding<T> {
    if (this.#binding.closed) throw closed();
    return this.#binding;
  }
}
