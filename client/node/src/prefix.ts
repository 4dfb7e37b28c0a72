// Handles of all entries under a prefix.
import type { Binding, Projection } from "./binding.js";
import { decodeError, type Decoder } from "./decode.js";
import type { Report, SuperClusterError } from "./errors.js";
import { Handle } from "./handle.js";
import { freezeMap } from "./json.js";
import type { Entry } from "./protocol.js";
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
  value: ReadonlyMap<string, T> = freezeMap(new Map());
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
    let next: Map<string, T> | undefined;
    for (const name of names) {
      const entry = target.entries.get(name);
      const source = this.#sources.get(name);
      try {
        if (entry && !(source && sameContent(source, entry))) {
          const value = this.#decode(entry);
          (next ??= new Map(this.value)).set(name, value);
          this.#sources.set(name, entry);
        } else if (!entry && this.#sources.delete(name)) {
          (next ??= new Map(this.value)).delete(name);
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
    if (next) this.value = freezeMap(next);
    return next !== undefined;
  }

  rejects(name: string): boolean {
    return this.#errors.has(name);
  }
}
