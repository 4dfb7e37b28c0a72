// Handles of all entries under a prefix.
import type { Binding, Projection } from "./binding.js";
import { decodeError, type Decoder } from "./decode.js";
import type { Report, SuperClusterError } from "./errors.js";
import { Handle } from "./handle.js";
import type { Entry } from "./protocol.js";
import { REMOVED, Snapshot } from "./snapshot.js";
import { sameContent, type Target } from "./target.js";

/** The values under a prefix, by full entry name. The map is replaced once per revision. */
export class PrefixHandle<T> extends Handle<ReadonlyMap<string, T>> {
  #value: ReadonlyMap<string, T>;

  /** @internal */
  constructor(binding: Binding<ReadonlyMap<string, T>>) {
    super(binding);
    this.#value = binding.follow((value) => (this.#value = value));
  }

  get(): ReadonlyMap<string, T> {
    return this.#value;
  }
}

export class PrefixProjection<T> implements Projection<ReadonlyMap<string, T>> {
  value: ReadonlyMap<string, T> = new Snapshot();
  revision = 0;
  exists = false;
  readonly #decode: Decoder<T>;
  readonly #report: Report;
  /** The entries that the values were decoded from. */
  readonly #sources = new Map<string, Entry>();
  readonly #errors = new Map<string, SuperClusterError>();

  constructor(decode: Decoder<T>, report: Report) {
    this.#decode = decode;
    this.#report = report;
  }

  get error(): SuperClusterError | undefined {
    return this.#errors.values().next().value;
  }

  start(target: Target): void {
    this.update(target, target.entries.keys());
  }

  update(target: Target, names: Iterable<string>): boolean {
    const changes = new Map<string, T | typeof REMOVED>();
    for (const name of names) {
      const entry = target.entries.get(name);
      const source = this.#sources.get(name);
      try {
        if (entry && !(source && sameContent(source, entry))) {
          changes.set(name, this.#decode(entry));
          this.#sources.set(name, entry);
        } else if (!entry && this.#sources.delete(name)) {
          changes.set(name, REMOVED);
        }
        this.#errors.delete(name);
      } catch (cause) {
        const error = decodeError(`"${name}"`, cause);
        if (this.#errors.get(name)?.message !== error.message) this.#report(error);
        this.#errors.set(name, error);
      }
    }
    this.revision = target.revision;
    this.exists = target.entries.size > 0;
    if (changes.size > 0) this.value = Snapshot.change(this.value as Snapshot<T>, changes);
    return changes.size > 0;
  }

  rejects(name: string): boolean {
    return this.#errors.has(name);
  }
}
