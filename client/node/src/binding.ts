// The link between a target and the value of one handle.
import type { Queue } from "./callbacks.js";
import { closed, type Report, type SuperClusterError } from "./errors.js";
import type { Observer, Target } from "./target.js";

/** The state of a handle. */
export interface Status {
  /** The revision of the value. */
  readonly revision: number;
  /** The time since a server last confirmed the value. It is normally below 5 s. */
  readonly ageMs: number;
  /** Whether the handle receives changes. */
  readonly connected: boolean;
  /** Whether the entry exists; for other handles, whether any entry or endpoint does. */
  readonly exists: boolean;
  /** Whether the value comes from the cache file and no server has confirmed it. */
  readonly fromCache: boolean;
  /** Why the value may not be current. */
  readonly error: SuperClusterError | undefined;
}

/** Derives a value from the entries of a target. */
export interface Projection<T> {
  readonly value: T;
  readonly revision: number;
  readonly exists: boolean;
  readonly error: SuperClusterError | undefined;
  /** Derives the first value, or throws. */
  start(target: Target): void;
  /** Returns whether the value has changed. It never throws. */
  update(target: Target, names: ReadonlySet<string>): boolean;
  rejects(name: string): boolean;
  /** Whether errors must not repeat what a callback says, because it may quote the value. */
  readonly sensitive?: boolean;
  /** Whether a value has expired while it was queued for a listener. */
  readonly expired?: (value: T) => boolean;
  /** Since when the value has failed to follow the target, on the clock of `performance.now`. */
  readonly behindSince?: number;
  /** Receives each result of the stream. `rejected` means that the error is about this target alone. */
  connection?(error: SuperClusterError | undefined, rejected: boolean): void;
  close?(): void;
}

export class Binding<T> implements Observer {
  readonly projection: Projection<T>;
  readonly report: Report;
  readonly values = new Set<Queue<T>>();
  readonly connections = new Set<Queue<Status>>();
  readonly #target: Target;
  readonly #release: () => void;
  #publish: ((value: T) => void) | undefined;
  /** Set when the handle closes, after which its value is no longer confirmed. */
  #final: { confirmedAt: number; fromCache: boolean } | undefined;

  constructor(target: Target, projection: Projection<T>, report: Report, release: () => void) {
    projection.start(target);
    this.projection = projection;
    this.report = report;
    this.#target = target;
    this.#release = release;
    target.observers.add(this);
  }

  get closed(): boolean {
    return this.#final !== undefined;
  }

  /** Passes every later value to `publish`, and returns the current one. */
  follow(publish: (value: T) => void): T {
    this.#publish = publish;
    return this.projection.value;
  }

  status(): Status {
    const { revision, exists, error, behindSince = Infinity } = this.projection;
    const { confirmedAt, fromCache } = this.#final ?? this.#target;
    return {
      revision,
      ageMs: Math.max(0, performance.now() - Math.min(confirmedAt, behindSince)),
      connected: !this.closed && this.#target.connected,
      exists,
      fromCache,
      error: this.closed ? closed() : (this.#target.error ?? error),
    };
  }

  overrides(): string[] {
    return [...this.#target.entries.values()].flatMap((entry) => (entry.override ? [entry.name] : [])).sort();
  }

  changed(names: ReadonlySet<string>): void {
    if (this.projection.update(this.#target, names)) this.publish(true);
  }

  /** Passes the value of the projection to the handle and, if it has changed, to the listeners. */
  publish(changed: boolean): void {
    const { value } = this.projection;
    this.#publish?.(value);
    if (changed) for (const queue of this.values) queue.push(value);
  }

  connection(changed: boolean, rejected: boolean): void {
    this.projection.connection?.(this.#target.error, rejected);
    if (changed) for (const queue of this.connections) queue.push(this.status());
  }

  rejects(name: string): boolean {
    return this.projection.rejects(name);
  }

  close(): void {
    if (this.closed) return;
    this.#final = { confirmedAt: this.#target.confirmedAt, fromCache: this.#target.fromCache };
    for (const queue of [...this.values, ...this.connections]) queue.end();
    this.projection.close?.();
    this.#target.observers.delete(this);
    this.#release();
  }
}
