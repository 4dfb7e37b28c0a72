// Reads roles and bindings, and describes them in words.
import { api } from "../../api/http";
import { listResources } from "../../api/lists";
import type { Binding, ListKindsResponse, Resource, Subject } from "../../api/types";
import { scopeFlags } from "../../components/cli";
import { href } from "../../shell/router.svelte";
// `go test ./registry/access -update` generates this file.
import builtIn from "./built-in.json";
import { tenantsFor, wholeRegion } from "./permissions";

export interface Rule {
  verbs: string[];
  kinds: string[];
  /** The kinds that `*` does not cover. Only built-in roles have it. */
  except?: string[];
  names?: string[];
  regions?: string[];
}

export interface Role {
  /** Absent for a built-in role. */
  tenant?: string;
  name: string;
  description: string;
  rules: Rule[];
}

export const builtInRoles: Role[] = builtIn.roles.map((role) => ({
  ...role,
  description: role.description.replaceAll("`", ""),
}));
export const verbs: string[] = builtIn.verbs;

async function listVisible(kind: string): Promise<Resource[]> {
  const lists = tenantsFor("list", kind).map((tenant) => listResources(kind, { tenant }));
  return (await Promise.all(lists)).flat();
}

/** Returns the roles that the user may see, of those that a binding of the tenant can grant. */
export const listRoles = async (): Promise<Role[]> => [
  ...(await listVisible("role")).flatMap(({ role }) => role ?? []),
  ...builtInRoles,
];

/** Returns the bindings that the user may see, of those that apply in the tenant. */
export const listBindings = async (): Promise<Binding[]> =>
  (await listVisible("binding")).flatMap(({ binding }) => binding ?? []);

/** Returns the kinds that a rule can name. */
export async function listKinds(): Promise<string[]> {
  const { kinds } = await api.get<ListKindsResponse>("/kinds");
  return [...new Set([...kinds.map(({ name }) => name), ...builtIn.systemKinds, "instance", "kv"])].sort();
}

/** Returns the URL of a role or a binding in the generic editor. */
export const resourceHref = (kind: string, tenant: string, name: string): string =>
  href(["resources", kind, name], tenant === wholeRegion ? { "region-wide": true } : { tenant });

/** Describes where a binding applies. */
export function reach({ tenant, namespaces = [] }: { tenant: string; namespaces?: string[] }): string {
  if (tenant === wholeRegion) return "Whole region";
  if (!namespaces.length) return `Tenant ${tenant}`;
  return `${namespaces.length === 1 ? "Namespace" : "Namespaces"} ${namespaces.join(", ")} of ${tenant}`;
}

/** Returns the type and the name of a subject. */
export function subjectWords({ token, oidc, kubernetes, region, certificate }: Subject): [string, string] {
  if (certificate) return ["Certificate", certificate];
  if (oidc) return [oidc.group ? "Group" : "User", `${oidc.issuer}/${oidc.group || oidc.user}`];
  if (kubernetes) return ["Service account", `${kubernetes.cluster}/${kubernetes.account}`];
  if (region)
    return [region.group ? "Remote group" : "Remote caller", `${region.name}/${region.group || region.caller}`];
  return ["Token", token];
}

/** Replaces a pasted token with its public part, so that its secret never reaches the URL. */
export const withoutSecret = (text: string): string => text.trim().replace(/sct_([a-z0-9]+)_\S*/g, "$1");

/** Returns the flags that select a tenant or the whole region. */
export const tenantFlags = (tenant: string): string[] =>
  tenant === wholeRegion ? ["--region-wide"] : scopeFlags({ tenant });
