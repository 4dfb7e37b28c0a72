// The critical services of all tenants that the user may read.
import { maySome } from "../../api/access.svelte";
import { api, ApiError } from "../../api/http";
import { query } from "../../api/query.svelte";
import { session } from "../../api/session.svelte";
import type { ListServicesResponse, ListTenantsResponse } from "../../api/types";
import { count } from "../../components/format";
import { href, scope } from "../../shell/router.svelte";
import { listed, named, type Finding } from "./findings";

/** Each tenant takes one request. These limit the tenants besides the selected one, and the concurrent requests. */
const [maxTenants, atOnce] = [100, 3];

async function readTenant(tenant: string): Promise<Finding[]> {
  const params = { all_namespaces: true, allowed_only: true, health: "SERVICE_HEALTH_CRITICAL", page_size: named };
  const data = await api.get<ListServicesResponse>("/services", { tenant, ...params }).catch((error: unknown) => {
    if (ApiError.from(error).kind !== "not-found") throw error; // otherwise, the tenant has just been deleted
  });
  const total = data?.counts?.critical;
  if (!total) return [];
  const names = data.services.map(({ namespace, name }) => `${namespace}/${name}`);
  const detail = `${count(total, "service is", "services are")} critical in tenant ${tenant}: ${listed(names, total)}`;
  const where = tenant === scope.tenant ? {} : { tenant, namespace: "" };
  const link = {
    text: "List the critical services",
    href: href(["services"], { ...where, all: true, health: "critical" }),
  };
  return [{ check: "services", result: "failed", detail, link }];
}

async function readTenants(tenants: string[]): Promise<Finding[]> {
  const found: Finding[] = [];
  for (let i = 0; i < tenants.length; i += atOnce) {
    found.push(...(await Promise.all(tenants.slice(i, i + atOnce).map(readTenant))).flat());
  }
  return found;
}

/** Reports whether the user may list services in the default namespace of a tenant, or in one that a binding names. */
function mayRead(tenant: string): boolean | undefined {
  const bound = (session.user?.roles ?? []).flatMap((role) => (role.tenant === tenant ? role.namespaces : []));
  const namespaces = [tenant === scope.tenant ? scope.namespace : "default", ...bound];
  const results = namespaces.map((namespace) => maySome("list", "service", { tenant, namespace }));
  return results.includes(true) || (results.includes(undefined) ? undefined : false);
}

/** Follows them while `wanted` returns true. Call it while a component initializes. */
export function followCritical(wanted: () => boolean) {
  const active = $derived(wanted());
  const tenants = query(
    () => (active ? api.get<ListTenantsResponse>("/tenants", { page_size: maxTenants }) : undefined),
    { on: ["tenant", "role", "binding"] },
  );
  // This is text, so that the answers to other access checks do not repeat the query.
  const readable = $derived.by(() => {
    if (!tenants.data) return undefined;
    const names = [scope.tenant, ...tenants.data.tenants.flatMap(({ name }) => (name === scope.tenant ? [] : name))];
    return names.map(mayRead).includes(undefined) ? undefined : names.filter(mayRead).join();
  });
  const critical = query(() => (readable ? Promise.resolve(readable.split(",")).then(readTenants) : undefined), {
    poll: 5000,
  });
  return {
    get allowed(): boolean | undefined {
      return active && (readable === undefined ? undefined : readable !== "");
    },
    get read() {
      return tenants.error ? tenants : critical;
    },
    get findings(): Finding[] {
      return critical.data ?? [];
    },
    get limit(): string {
      const which = tenants.data?.next_page_token ? `tenant ${scope.tenant} and the first ${maxTenants}` : "all";
      return `Services: those that you may list in ${which} tenants.`;
    },
  };
}
