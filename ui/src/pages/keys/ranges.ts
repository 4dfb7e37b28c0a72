// Divides a list of keys into the parts that the user's roles cover.
import { listableNames, type Where } from "../../api/access.svelte";
import { fromText, toHex } from "./bytes";

/** One key, or the keys with a prefix. Hex sorts as the bytes do. */
export interface Part {
  hex: string;
  exact: boolean;
}

/** Returns the parts of a prefix in hex that the user may list, in order. */
export async function partsOf(prefix: string, where: Where): Promise<Part[]> {
  const limit = await listableNames("kv", where);
  const parts = (names: string[] = [], exact = false) => names.map((name) => ({ hex: toHex(fromText(name)), exact }));
  const within = [...parts(limit?.prefixes), ...parts(limit?.names, true)].filter(({ hex }) => hex.startsWith(prefix));
  // Otherwise the prefix is allowed as a whole, or the server explains why it is not.
  return within.length ? within.sort((a, b) => (a.hex < b.hex ? -1 : 1)) : [{ hex: prefix, exact: false }];
}
