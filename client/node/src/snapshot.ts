// An immutable map that is cheap to change.

export const REMOVED = Symbol("removed");

export type Changes<T> = ReadonlyMap<string, T | typeof REMOVED>;

/**
 * Consecutive snapshots share a large map, and each has its own small map of later changes. Copying
 * a Map of 10,000 entries for each revision would block the event loop during a burst of writes.
 */
export class Snapshot<T> implements ReadonlyMap<string, T> {
  readonly size: number;
  readonly #base: ReadonlyMap<string, T>;
  readonly #changes: Changes<T>;

  constructor(base: ReadonlyMap<string, T> = new Map(), changes: Changes<T> = new Map(), size = base.size) {
    this.#base = base;
    this.#changes = changes;
    this.size = size;
    Object.freeze(this);
  }

  /** Returns a snapshot with the changes, in amortized time proportional to the square root of the size. */
  static change<T>(from: Snapshot<T>, changes: Changes<T>): Snapshot<T> {
    const all = new Map(from.#changes);
    let { size } = from;
    for (const [name, value] of changes) {
      size += Number(value !== REMOVED) - Number(from.has(name));
      all.set(name, value);
    }
    const next = new Snapshot(from.#base, all, size);
    return all.size ** 2 > size ? new Snapshot(new Map(next)) : next;
  }

  get(name: string): T | undefined {
    if (!this.#changes.has(name)) return this.#base.get(name);
    const value = this.#changes.get(name);
    return value === REMOVED ? undefined : value;
  }

  has(name: string): boolean {
    return this.#changes.has(name) ? this.#changes.get(name) !== REMOVED : this.#base.has(name);
  }

  *entries(): MapIterator<[string, T]> {
    for (const entry of this.#base) {
      if (!this.#changes.has(entry[0])) yield entry;
      else if (this.has(entry[0])) yield [entry[0], this.get(entry[0]) as T];
    }
    for (const [name, value] of this.#changes) if (value !== REMOVED && !this.#base.has(name)) yield [name, value];
  }

  *keys(): MapIterator<string> {
    for (const [name] of this.entries()) yield name;
  }

  *values(): MapIterator<T> {
    for (const [, value] of this.entries()) yield value;
  }

  forEach(callback: (value: T, name: string, map: ReadonlyMap<string, T>) => void, self?: unknown): void {
    for (const [name, value] of this.entries()) callback.call(self, value, name, this);
  }

  [Symbol.iterator](): MapIterator<[string, T]> {
    return this.entries();
  }

  toJSON(): Record<string, T> {
    return Object.fromEntries(this);
  }

  [Symbol.for("nodejs.util.inspect.custom")](): Map<string, T> {
    return new Map(this);
  }
}
