// Handles of one entry.
import type { Binding, Projection } from "./binding.js";
import { decodeError, type Decoder } from "./decode.js";
import { ErrorSlot, SuperClusterError, type Report } from "./errors.js";
import { Handle } from "./handle.js";
import type { Entry } from "./protocol.js";
import { sameContent, type Target } from "./target.js";

/** The value of a config entry. */
export class EntryHandle<T> extends Handle<T> {
  #value: T;

  /** @internal */
  constructor(binding: Binding<T>) {
    super(binding);
    this.#value = binding.follow((value) => (this.#value = value));
  }

  get(): T {
    return this.#value;
  }
}

export class EntryProjection<T> implements Projection<T> {
  value!: T;
  revision = 0;
  exists = false;
  readonly #name: string;
  readonly #decode: Decoder<T>;
  readonly #default: T | undefined;
  readonly #failure: ErrorSlot;
  /** The entry that `value` was decoded from. */
  #source: Entry | undefined;

  constructor(name: string, decode: Decoder<T>, fallback: T | undefined, report: Report) {
    this.#name = name;
    this.#decode = decode;
    this.#default = fallback;
    this.#failure = new ErrorSlot(report);
  }

  get error(): SuperClusterError | undefined {
    return this.#failure.error;
  }

  start(target: Target): void {
    const error = this.#read(target);
    if (error) throw error;
  }

  update(target: Target): boolean {
    const previous = this.value;
    this.#failure.set(this.#read(target));
    return !Object.is(previous, this.value);
  }

  rejects(): boolean {
    return this.error?.kind === "decode";
  }

  #read(target: Target): SuperClusterError | undefined {
    const entry = target.entries.get(this.#name);
    this.exists = entry !== undefined;
    if (!entry) {
      if (this.#default === undefined) {
        const hint = "create the entry, or set the option default";
        return new SuperClusterError("not-found", `the entry "${this.#name}" does not exist`, { hint });
      }
      if (this.#source) this.revision = target.revision;
      this.value = this.#default;
    } else {
      try {
        if (!this.#source || !sameContent(this.#source, entry)) this.value = this.#decode(entry);
      } catch (cause) {
        return decodeError(`"${this.#name}"`, cause);
      }
      this.revision = entry.revision;
    }
    this.#source = entry;
    return undefined;
  }
}
