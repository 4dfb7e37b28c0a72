// The server's table of kinds.
import { may } from "../api/access.svelte";
import { api } from "../api/http";
import type { KindInfo, ListKindsResponse } from "../api/types";
import { href, route, scope } from "../shell/router.svelte";
import type { Target } from "./types";

let known: KindInfo[] | undefined;

export async function listKinds(): Promise<KindInfo[]> {
  return (known ??= (await api.get<ListKindsResponse>("/kinds")).kinds);
}

export async function findKind(name: string): Promise<KindInfo | null> {
  return (await listKinds()).find((kind) => kind.name === name) ?? null;
}

/** Returns the title for the middle of a sentence. An acronym keeps its capitals. */
export const noun = (kind: KindInfo): string => kind.title.replace(/^[A-Z](?=[a-z])/, (first) => first.toLowerCase());

export const pluralTitle = (kind: KindInfo): string => kind.plural[0].toUpperCase() + kind.plural.slice(1);

/** Returns the resource of a name in the tenant and namespace that the URL selects. */
export function targetOf(kind: KindInfo, name = ""): Target {
  const tenant = kind.region_wide && route.has("region-wide") ? "*" : scope.tenant;
  return {
    kind: kind.name,
    tenant: kind.scope === "region" ? "" : tenant,
    namespace: kind.scope === "namespace" ? scope.namespace : "",
    name,
  };
}

export const placeOf = ({ tenant, namespace }: Target) => ({ tenant, namespace });

export const allowed = (verb: string, target: Target): boolean | undefined =>
  may(verb, target.kind, target.name, placeOf(target));

/** Reports whether a change is about a target, or about any resource beside it if it has no name. */
export const concerns = (target: Target, change: Target): boolean =>
  (change.kind === "rollout"
    ? change.name === `${target.kind}/${target.name}`
    : change.kind === target.kind && (!target.name || change.name === target.name)) &&
  (!target.tenant || change.tenant === target.tenant) &&
  (!target.namespace || change.namespace === target.namespace);

/** Returns the URL of the generic page of a resource, or of its list if it has no name. */
export function resourceHref({ kind, tenant, namespace, name }: Target, create = false): string {
  const regionWide = tenant === "*";
  return href(name ? ["resources", kind, name] : ["resources", kind], {
    tenant: (!regionWide && tenant) || scope.tenant,
    namespace: namespace || scope.namespace,
    "region-wide": regionWide,
    new: create,
  });
}
