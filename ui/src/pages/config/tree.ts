// Arranges names with slashes as a tree.

export interface Node {
  /** The last segment of the path. */
  label: string;
  /** The name of an entry, or the prefix of a folder with its final slash. */
  path: string;
  /** The number of entries below a folder. It is 0 for an entry. */
  entries: number;
}

/** Returns the folders and then the entries directly below a prefix, in the order of `names`. */
export function childrenOf(names: readonly string[], prefix: string): Node[] {
  const folders = new Map<string, Node>();
  const entries: Node[] = [];
  for (const name of names) {
    if (!name.startsWith(prefix)) continue;
    const slash = name.indexOf("/", prefix.length);
    if (slash < 0) {
      entries.push({ label: name.slice(prefix.length), path: name, entries: 0 });
      continue;
    }
    const path = name.slice(0, slash + 1);
    const folder = folders.get(path) ?? { label: name.slice(prefix.length, slash), path, entries: 0 };
    folder.entries++;
    folders.set(path, folder);
  }
  return [...folders.values(), ...entries];
}

/** Returns the entries whose names contain every word of a search, ignoring case. */
export function search(names: readonly string[], text: string): Node[] {
  const words = text.toLowerCase().split(/\s+/);
  return names
    .filter((name) => words.every((word) => name.toLowerCase().includes(word)))
    .map((name) => ({ label: name, path: name, entries: 0 }));
}
