// The problems that make requests fail although the servers and the links are healthy.
import { may, maySome } from "../../api/access.svelte";
import { api } from "../../api/http";
import { listOf } from "../../api/lists";
import { query, type Query } from "../../api/query.svelte";
import type { ListDrainsResponse, ListProxiesResponse, ListServicesResponse, ServiceSummary } from "../../api/types";
import { count, number } from "../../components/format";
import { href, inScope, scope } from "../../shell/router.svelte";
import { inForce, placeOf } from "../drains/drain";
import { proxyState } from "../proxies/proxy";
import { pathOfRoute, pathsOfGateway, type Destination } from "../traffic/paths";
import { listed, named, unread, type Finding } from "./findings";

/** The most services of routes that are checked, and the most names that a request can have. */
const [maxRouted, maxNames] = [1000, 200];

const idOf = (namespace: string, name: string): string => `${namespace}/${name}`;

const listServices = (params: { health?: string; names?: string[]; page_size: number }) =>
  api.get<ListServicesResponse>("/services", {
    tenant: scope.tenant,
    all_namespaces: true,
    allowed_only: true,
    ...params,
  });

/** Returns the services that get a share of the traffic of a route or a listener. */
async function readRouted(withGateways: boolean): Promise<Destination[]> {
  const where = { ...scope };
  const [routes, gateways] = await Promise.all([listOf("route", where), withGateways ? listOf("gateway", where) : []]);
  const used = [...routes.map(pathOfRoute), ...gateways.flatMap(pathsOfGateway)]
    .flatMap(({ branches }) => branches)
    .filter(({ share, mirror }) => share > 0 && !mirror);
  return [...new Map(used.map(({ to }) => [idOf(to.namespace, to.service), to])).values()];
}

/** Returns the services that have no instances, and those that are not in the list. */
async function readUnserved(routed: Destination[]): Promise<{ to: Destination; exists: boolean }[]> {
  const found: Record<string, ServiceSummary | undefined> = {};
  for (let i = 0; i < routed.length; i += maxNames) {
    const names = routed.slice(i, i + maxNames).map(({ service }) => service);
    const { services, next_page_token } = await listServices({ names, page_size: 5000 });
    if (next_page_token) throw new Error("too many namespaces have services with these names");
    for (const row of services) found[idOf(row.namespace, row.name)] = row;
  }
  return routed.flatMap((to) => {
    const row = found[idOf(to.namespace, to.service)];
    return row?.instances || row?.summary_regions.length ? [] : { to, exists: !!row };
  });
}

function criticalFindings({ data }: Query<ListServicesResponse>): Finding[] {
  const total = data?.counts?.critical;
  if (!total) return [];
  const names = listed(
    data.services.map(({ namespace, name }) => idOf(namespace, name)),
    total,
  );
  const detail = `${count(total, "service is", "services are")} critical in tenant ${scope.tenant}: ${names}`;
  const link = { text: "List the critical services", href: href(["services"], { all: true, health: "critical" }) };
  return [{ check: "services", result: "failed", detail, link }];
}

function routeFindings(unserved: { to: Destination; exists: boolean }[] = []): Finding[] {
  // A service that is not in the list may only be hidden from the user.
  const names = unserved
    .filter(({ to: { namespace }, exists }) => exists || may("list", "service", "", { namespace }))
    .map(({ to }) => idOf(to.namespace, to.service));
  if (!names.length) return [];
  const detail = `${count(names.length, "routed service has", "routed services have")} no instance: ${listed(names)}`;
  return [{ check: "routes", result: "failed", detail, link: { text: "Open Traffic", href: href(["traffic"]) } }];
}

const proxyFindings = ({ data }: Query<ListProxiesResponse>): Finding[] =>
  [
    ["rejected", "failed", "rejected configuration"],
    ["held back", "warning", "configuration that is held back"],
  ].flatMap(([state, result, what]) => {
    const ids = data?.proxies.filter((proxy) => proxyState(proxy) === state).map(({ id }) => id) ?? [];
    const detail = `${count(ids.length, "proxy has", "proxies have")} ${what}: ${listed(ids)}`;
    const link = { text: "List these proxies", href: href(["proxies"], { state }) };
    return ids.length ? { check: "proxies", result, detail, link } : [];
  });

const drainFindings = ({ data }: Query<ListDrainsResponse>): Finding[] =>
  (data?.drains ?? [])
    .filter((drain) => drain.state === "paused" && inForce(drain))
    .map((drain) => ({
      check: "drains",
      result: "warning",
      detail: `the drain of ${placeOf(drain)} has paused, because errors rose for the callers in ${drain.paused_by}`,
      link: { text: "Open its report", href: href(["drains", drain.id]) },
    }));

/** Follows these problems while `wanted` returns true. Call it while a component initializes. */
export function followTrafficFindings(wanted: () => boolean, proxies: Query<ListProxiesResponse>) {
  const mayServices = $derived(wanted() && maySome("list", "service"));
  const mayRoutes = $derived(mayServices && maySome("list", "route"));
  const mayGateways = $derived(mayRoutes && maySome("list", "gateway"));
  const mayDrains = $derived(wanted() && may("get", "federation"));
  const mayProxies = $derived(may("list", "proxy"));

  const critical = query(
    () => (mayServices ? listServices({ health: "SERVICE_HEALTH_CRITICAL", page_size: named }) : undefined),
    { poll: 2500 },
  );
  const routed = query(() => (mayRoutes && mayGateways !== undefined ? readRouted(mayGateways) : undefined), {
    on: (change) => ["route", "gateway"].includes(change.kind) && inScope(change),
  });
  const unserved = query(() => routed.data && readUnserved(routed.data.slice(0, maxRouted)), {
    poll: 5000,
    keep: true,
  });
  const drains = query(() => (mayDrains ? api.get<ListDrainsResponse>("/drains") : undefined), { poll: 3000 });

  const checks = $derived<[string, boolean | undefined, Query<unknown>][]>([
    ["services", mayServices, critical],
    ["routes", mayRoutes, routed.error ? routed : unserved],
    ["proxies", mayProxies, proxies],
    ["drains", mayDrains, drains],
  ]);
  return {
    get findings(): Finding[] {
      return [
        ...checks.flatMap(([check, , read]) => unread(check, read)),
        ...criticalFindings(critical),
        ...routeFindings(unserved.data),
        ...proxyFindings(proxies),
        ...drainFindings(drains),
      ];
    },
    get loading(): boolean {
      return checks.some(([, allowed, read]) => allowed !== false && !read.data);
    },
    /** Says what the findings do not cover. */
    get limits(): string[] {
      const denied = checks.flatMap(([check, allowed]) => (allowed === false ? check : []));
      return [
        mayServices && `Services: those of tenant ${scope.tenant} that you may list.`,
        mayRoutes && `Routes: those of namespace ${scope.namespace} that you may list.`,
        (routed.data?.length ?? 0) > maxRouted && `Routed services: the first ${number(maxRouted)}.`,
        proxies.data?.next_page_token && `Proxies: the first ${number(proxies.data.proxies.length)}.`,
        denied.length > 0 && `Not checked, because of your permissions: ${denied.join(", ")}.`,
      ].flatMap((text) => text || []);
    },
  };
}
