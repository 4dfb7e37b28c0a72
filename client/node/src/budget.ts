// Keeps a set of targets within the limits of one request.
import type { Target } from "./target.js";

// A target has at most three names, so the limit on all names of a request cannot be reached.
const MAX_TARGETS = 10_000;
const MAX_BYTES = 3 << 20;
const MAX_SAME_NAME = 256;
const MAX_SAME_SERVICE = 32;
const MAX_OVERLAP = 16;

/** Beyond the limits, a server rejects the request, or a target that it has served so far. */
export class Budget {
  #targets = 0;
  #bytes = 0;
  /** The numbers of targets, by kind and name or prefix. */
  readonly #names = new Map<string, number>();
  readonly #prefixes = new Map<string, number>();

  /** Counts a target, unless that would exceed a limit. A target alone is left to the server to judge. */
  add(target: Target): boolean {
    this.#count(target, 1);
    if (this.#targets === 1 || this.#fits(target)) return true;
    this.remove(target);
    return false;
  }

  remove(target: Target): void {
    this.#count(target, -1);
  }

  #count(target: Target, step: number): void {
    this.#targets += step;
    this.#bytes += step * target.size;
    const counts = target.selector.names?.length ? this.#names : this.#prefixes;
    for (const key of keys(target)) {
      const count = (counts.get(key) ?? 0) + step;
      if (count > 0) counts.set(key, count);
      else counts.delete(key);
    }
  }

  #fits(target: Target): boolean {
    if (this.#targets > MAX_TARGETS || this.#bytes > MAX_BYTES) return false;
    const limit = target.selector.kind === "service" ? MAX_SAME_SERVICE : MAX_SAME_NAME;
    if (target.selector.names?.length) return keys(target).every((key) => (this.#names.get(key) ?? 0) <= limit);
    const [added] = keys(target) as [string];
    for (const prefix of this.#prefixes.keys()) {
      if (!prefix.startsWith(added)) continue;
      let covering = 0;
      for (let end = 0; end <= prefix.length; end++) covering += this.#prefixes.get(prefix.slice(0, end)) ?? 0;
      if (covering > MAX_OVERLAP) return false;
    }
    return true;
  }
}

function keys({ selector: { kind, names, prefix = "" } }: Target): string[] {
  return (names?.length ? names : [prefix]).map((name) => `${kind} ${name}`);
}
