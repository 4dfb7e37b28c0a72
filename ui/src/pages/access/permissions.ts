// Decides which parts of the page the user is offered.
import { may, maySome } from "../../api/access.svelte";
import { session } from "../../api/session.svelte";
import { scope } from "../../shell/router.svelte";

/** The tenant of region-wide roles, bindings and tokens. */
export const wholeRegion = "*";

/** Returns those of the selected tenant and the whole region in which the user may use a verb. */
export const tenantsFor = (verb: string, kind: string): string[] =>
  [scope.tenant, wholeRegion].filter((tenant) => maySome(verb, kind, { tenant }));

/** Reports whether the server has responded to the checks for listing these kinds. */
export const isDecided = (kinds: string[]): boolean =>
  !kinds.flatMap((kind) => [may("list", kind), may("list", kind, "", { tenant: wholeRegion })]).includes(undefined);

export type AuditScope = "region" | "tenant" | "namespace";

/** Returns the parts of the audit log that the user may read, widest first. */
export function auditScopes(): AuditScope[] {
  if (may("list", "audit", "", { tenant: wholeRegion })) return ["region", "tenant", "namespace"];
  if (may("list", "audit")) return ["tenant", "namespace"];
  // An access check for the audit log always covers the whole tenant.
  const administers = session.user?.roles.some(
    ({ role, tenant, namespaces }) =>
      role === "admin" && tenant === scope.tenant && namespaces.includes(scope.namespace),
  );
  return administers ? ["namespace"] : [];
}
