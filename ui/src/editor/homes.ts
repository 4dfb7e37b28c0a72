// Finds old copies without a record that has their age. A bounded read fails if the copy from a home
// of the requested names is too old, and it requires no permission on the federation.
import { listableNames, type Where } from "../api/access.svelte";
import { api, ApiError, segment, type Params } from "../api/http";
import type { KindInfo } from "../api/types";
import { findKind } from "./kinds";
import { oldAge, type Copy } from "./stale.svelte";

/** The kinds in a namespace that placements do not apply to. */
const regional = ["certificate", "discovery", "frontend", "placement", "secret", "webhook"];

export const hasHome = (kind: KindInfo | null): boolean => kind?.scope === "namespace" && !regional.includes(kind.name);

/** A role can have thousands of prefixes and names, and each takes a request. */
const mostProbes = 10;

async function probe(path: string, params: Params): Promise<Copy | undefined> {
  try {
    await api.get(path, { ...params, "read.consistency": "CONSISTENCY_BOUNDED", "read.max_age": `${oldAge}s` });
  } catch (error) {
    const { kind, reason, details } = ApiError.from(error);
    if (["not-found", "invalid", "denied"].includes(kind)) return undefined;
    if (reason !== "copy-too-old") throw error;
    return { region: details.region, age: details.age && `${details.age}s` };
  }
}

/** Returns the old copy from the home of a name, or one for each part of a list that the user may read. */
export async function readOldHomes(kind: string, where: Where, name?: string): Promise<(Copy | undefined)[]> {
  if (!hasHome(await findKind(kind))) return [];
  const limit = name ? { prefixes: [], names: [name] } : await listableNames(kind, where);
  const { prefixes, names } = limit ?? { prefixes: [""], names: [] };
  const copies = [];
  for (const prefix of prefixes.slice(0, mostProbes))
    copies.push(await probe(`/resources/${kind}`, { ...where, prefix, page_size: 1 }));
  for (const one of names.slice(0, mostProbes))
    copies.push(await probe(`/resources/${kind}/${segment(one)}`, { ...where }));
  return copies;
}
