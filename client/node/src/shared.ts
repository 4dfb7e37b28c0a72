// Handles that all callers of a client share, such as those of lookups.
import type { Binding } from "./binding.js";

/** Names can come from URLs, so the number of handles is limited. */
const MAX_HANDLES = 4096;

export class SharedHandles<T, H> {
  /** In order of last use. */
  readonly #handles = new Map<string, { binding: Binding<T>; handle: H }>();
  readonly #create: (binding: Binding<T>) => H;

  constructor(create: (binding: Binding<T>) => H) {
    this.#create = create;
  }

  /** Returns the open handle with the key, or creates it. Each caller waits within its own limits. */
  async get(key: string, bind: () => Promise<Binding<T>>): Promise<H> {
    const known = this.#find(key);
    if (known) return known;
    const binding = await bind();
    const concurrent = this.#find(key);
    if (concurrent) {
      binding.close();
      return concurrent;
    }
    const handle = this.#create(binding);
    this.#handles.set(key, { binding, handle });
    for (const [oldest, evicted] of this.#handles) {
      if (this.#handles.size <= MAX_HANDLES) break;
      this.#handles.delete(oldest);
      evicted.binding.close();
    }
    return handle;
  }

  #find(key: string): H | undefined {
    const found = this.#handles.get(key);
    this.#handles.delete(key);
    if (!found || found.binding.closed) return undefined;
    this.#handles.set(key, found);
    return found.handle;
  }
}
