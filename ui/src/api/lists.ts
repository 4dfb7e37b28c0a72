// Reads lists for users whose roles may cover only some names.
import { limitOf, listableNames, type Where } from "./access.svelte";
import { api, ApiError, listAll, segment, type Params } from "./http";
import type { GetResourceResponse, ListResourcesResponse, Resource } from "./types";

/** Adds `allowed_only` to the parameters of a list if the user needs it. */
export async function allowedOnly(kind: string, params: Where & Params): Promise<Params> {
  return { ...params, allowed_only: !!(await listableNames(kind, params)) };
}

async function readOne(kind: string, where: Where, name: string): Promise<Resource[]> {
  try {
    const { resource } = await api.get<GetResourceResponse>(`/resources/${kind}/${segment(name)}`, { ...where });
    return resource ? [resource] : [];
  } catch (error) {
    // A rule can cover several kinds, so its names need not be valid for this one.
    if (["not-found", "invalid", "denied"].includes(ApiError.from(error).kind)) return [];
    throw error;
  }
}

/** Reads the resources of a kind that the user may list, by name. `withPrefix` reads one part. */
export async function listResources(
  kind: string,
  where: Where,
  withPrefix = (prefix: string): Promise<Resource[]> =>
    listAll(`/resources/${kind}`, { ...where, prefix }, (page: ListResourcesResponse) => page.resources),
): Promise<Resource[]> {
  const { prefixes, names } = (await listableNames(kind, where)) ?? { prefixes: [""], names: [] };
  const parts = [];
  for (const name of [...prefixes, ...names].sort()) {
    parts.push(await (prefixes.includes(name) ? withPrefix(name) : readOne(kind, where, name)));
  }
  return parts.flat();
}

/** Like `listResources`, for a kind whose name is also its field in a resource. */
export async function listOf<K extends keyof Resource>(kind: K, where: Where): Promise<NonNullable<Resource[K]>[]> {
  return (await listResources(kind, where)).map((resource) => resource[kind]!);
}

/** Returns the title of an empty list, which must not deny what the user cannot see. */
export const noneTitle = (kind: string, plural: string): string =>
  limitOf(kind) ? `There are no ${plural} that you may list` : `This namespace has no ${plural}`;
