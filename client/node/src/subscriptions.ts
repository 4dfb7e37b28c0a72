// The targets of a client, from their first load until their last handle closes.
import { abortError, onAbort } from "./abort.js";
import { checkDuration } from "./arguments.js";
import { Binding, type Projection } from "./binding.js";
import type { CacheFile } from "./cache.js";
import type { CallOptions, Calls } from "./calls.js";
import { closed, type Report } from "./errors.js";
import { Loader } from "./loader.js";
import { selectorKey, type Selector } from "./protocol.js";
import { Stream } from "./stream.js";
import { Target } from "./target.js";

interface Subscription {
  readonly target: Target;
  readonly loaded: Promise<void>;
  /** The handles, and the calls that wait for one. */
  users: number;
  stream?: Stream;
}

export class Subscriptions {
  readonly #calls: Calls;
  readonly #cache: CacheFile | undefined;
  readonly #report: Report;
  readonly #loader: Loader;
  readonly #byKey = new Map<string, Subscription>();
  /** There is one stream, unless the targets exceed the limits of a request. */
  readonly #streams: Stream[] = [];
  readonly #closed = new AbortController();

  constructor(calls: Calls, cache: CacheFile | undefined, report: Report) {
    this.#calls = calls;
    this.#cache = cache;
    this.#report = report;
    this.#loader = new Loader(calls, cache);
  }

  /** Loads a target unless the client has it already, and keeps the projection current. */
  async bind<T>(selector: Selector, projection: Projection<T>, options: CallOptions): Promise<Binding<T>> {
    const timeoutMs = checkDuration("timeoutMs", options.timeoutMs ?? this.#calls.timeoutMs);
    if (this.#closed.signal.aborted) throw closed();
    const subscription = this.#acquire(selector);
    const { target } = subscription;
    try {
      await this.#wait(subscription, timeoutMs, options.signal);
      if (this.#closed.signal.aborted) throw closed();
      if (target.error?.kind === "denied" || target.error?.kind === "unauthenticated") throw target.error;
      const binding = new Binding(target, projection, this.#report, () => this.#release(subscription));
      if (!subscription.stream) {
        subscription.stream = this.#join(target);
        this.#cache?.track(target);
      }
      return binding;
    } catch (error) {
      this.#release(subscription);
      throw error;
    }
  }

  /** Binds a projection that depends on no entry. */
  constant<T>(projection: Projection<T>): Binding<T> {
    if (this.#closed.signal.aborted) throw closed();
    const target = new Target({ kind: "config" }, "");
    target.confirmedAt = Infinity;
    target.connected = true;
    const binding = new Binding(target, projection, this.#report, () => stop());
    const stop = onAbort(this.#closed.signal, () => binding.close());
    return binding;
  }

  close(): void {
    this.#closed.abort(closed());
    for (const { target } of this.#byKey.values()) for (const observer of target.observers) observer.close();
  }

  #acquire(selector: Selector): Subscription {
    const key = selectorKey(selector);
    let subscription = this.#byKey.get(key);
    if (!subscription) {
      const target = new Target(selector, key);
      subscription = { target, loaded: this.#loader.load(target), users: 0 };
      this.#byKey.set(key, subscription);
    }
    subscription.users++;
    return subscription;
  }

  #release(subscription: Subscription): void {
    if (--subscription.users > 0) return;
    const { target, stream } = subscription;
    this.#byKey.delete(target.key);
    this.#loader.cancel(target);
    stream?.remove(target);
    this.#cache?.untrack(target);
  }

  /** Waits for the first load. The timer keeps the process alive. */
  async #wait({ target, loaded }: Subscription, timeoutMs: number, signal: AbortSignal | undefined): Promise<void> {
    let timer: NodeJS.Timeout | undefined;
    const stops: (() => void)[] = [];
    try {
      await new Promise<void>((resolve, reject) => {
        loaded.then(resolve, reject);
        timer = setTimeout(() => {
          const error = this.#loader.expire(target, timeoutMs);
          if (error) reject(error);
        }, timeoutMs);
        for (const source of [signal, this.#closed.signal]) {
          stops.push(onAbort(source, () => reject(abortError(source as AbortSignal))));
        }
      });
    } finally {
      clearTimeout(timer);
      for (const stop of stops) stop();
    }
  }

  #join(target: Target): Stream {
    for (const stream of this.#streams) if (stream.add(target)) return stream;
    const stream = new Stream(this.#calls, this.#report);
    this.#streams.push(stream);
    stream.add(target);
    return stream;
  }
}
