// The problems that make requests fail although the servers and the links are healthy.
import { may, maySome } from "../../api/access.svelte";
import { api, ApiError } from "../../api/http";
import { listOf } from "../../api/lists";
import { query, type Query } from "../../api/query.svelte";
import type {
  Gateway,
  ListDrainsResponse,
  ListProxiesResponse,
  ListServicesResponse,
  LookupResponse,
  ServiceSummary,
} from "../../api/types";
import { count, number } from "../../components/format";
import { href, inScope, scope } from "../../shell/router.svelte";
import { inForce, placeOf } from "../drains/drain";
import { proxyState } from "../proxies/proxy";
import { destinationName, pathOfRoute, pathsOfGateway, type Destination } from "../traffic/paths";
import { followCritical } from "./critical.svelte";
import { listed, unread, type Finding } from "./findings";
import { followSilent, gatewayFindings } from "./gateways.svelte";

/** The most services of routes that are checked, and the most names that a request can have. */
const [maxRouted, maxNames] = [1000, 200];

/** The most ports and regions of destinations that are checked. Each takes a request. */
const maxNarrowed = 20;

/** The most namespaces whose routes are checked because a gateway serves them. */
const maxServed = 20;

type Place = Pick<Gateway, "tenant" | "namespace">;
type Routed = Destination & Place;

/** Names a service, with its tenant unless that is the selected one. */
const idOf = ({ tenant, namespace }: Place, name: string): string =>
  `${tenant === scope.tenant ? "" : `${tenant}/`}${namespace}/${name}`;

const distinct = <T>(all: T[], key: (one: T) => string): T[] => [
  ...new Map(all.map((one) => [key(one), one])).values(),
];

/** Returns the other namespaces to which gateways assign hosts. */
const servedBy = (gateways: Gateway[]): Place[] =>
  distinct(
    gateways.flatMap(({ tenant, serves }) =>
      serves.map((entry) => ({ tenant: entry.tenant || tenant, namespace: entry.namespace || "default" })),
    ),
    (place) => idOf(place, ""),
  ).filter((place) => idOf(place, "") !== idOf(scope, ""));

/** Returns the services that get a share of the traffic of a listener, or of a route in some namespaces. */
async function readRouted(places: Place[], gateways: Gateway[]): Promise<Routed[]> {
  const paths = [];
  for (const place of places) {
    paths.push({ tenant: place.tenant, all: (await listOf("route", place)).map(pathOfRoute) });
  }
  paths.push(...gateways.map((gateway) => ({ tenant: gateway.tenant, all: pathsOfGateway(gateway) })));
  const used = paths.flatMap(({ tenant, all }) =>
    all
      .flatMap(({ branches }) => branches)
      .flatMap(({ to, share, mirror }) => (share > 0 && !mirror ? { ...to, tenant } : [])),
  );
  return distinct(used, (to) => idOf(to, to.id));
}

const isNarrowed = ({ port, region }: Routed): boolean => !!(port || region);

/** Reports whether a service lacks the port of a destination, or instances in its region. The server knows the aliases. */
async function lacksTarget({ tenant, namespace, service, port, region }: Routed, row: ServiceSummary) {
  try {
    const params = { tenant, namespace, port, region };
    const { endpoints } = await api.get<LookupResponse>(`/lookup/${encodeURIComponent(service)}`, params);
    return !!region && !endpoints.length && !row.summary_regions.length;
  } catch (error) {
    const { kind } = ApiError.from(error);
    if (kind !== "not-found" && kind !== "denied") throw error;
    return kind === "not-found";
  }
}

/** Returns the destinations that no instance serves, and those whose service is not in the list. */
async function readUnserved(routed: Routed[]): Promise<{ to: Routed; exists: boolean }[]> {
  const found: Record<string, ServiceSummary | undefined> = {};
  for (const { tenant } of distinct(routed, (to) => to.tenant)) {
    const all = routed.filter((to) => to.tenant === tenant).map(({ service }) => service);
    for (let i = 0; i < all.length; i += maxNames) {
      const names = all.slice(i, i + maxNames);
      const params = { tenant, all_namespaces: true, allowed_only: true, names, page_size: 5000 };
      const { services, next_page_token } = await api.get<ListServicesResponse>("/services", params);
      if (next_page_token) throw new Error("too many namespaces have services with these names");
      for (const row of services) found[idOf({ tenant, namespace: row.namespace }, row.name)] = row;
    }
  }
  const narrowed = routed.filter(isNarrowed).slice(0, maxNarrowed);
  const unserved = [];
  for (const to of routed) {
    const row = found[idOf(to, to.service)];
    const served = row && (row.instances > row.draining || row.summary_regions.length);
    if (!served || (narrowed.includes(to) && (await lacksTarget(to, row)))) unserved.push({ to, exists: !!row });
  }
  return unserved;
}

function routeFindings(unserved: { to: Routed; exists: boolean }[] = []): Finding[] {
  // A service that is not in the list may only be hidden from the user.
  const names = unserved
    .filter(({ to: { tenant, namespace }, exists }) => exists || may("list", "service", "", { tenant, namespace }))
    .map(({ to }) => idOf(to, destinationName(to, to.namespace)));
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

  const critical = followCritical(wanted);
  const silent = followSilent(proxies);
  const gateways = query(
    () => (mayGateways ? listOf("gateway", { ...scope }) : mayGateways === false ? Promise.resolve([]) : undefined),
    { on: (change) => change.kind === "gateway" && inScope(change) },
  );
  const served = $derived(servedBy(gateways.data ?? []));
  const mayServed = (place: Place) => maySome("list", "route", place) && maySome("list", "service", place);
  // This is text, so that the answers to other access checks do not repeat the query.
  const readable = $derived.by(() => {
    const places = served.slice(0, maxServed);
    return places.map(mayServed).includes(undefined) ? undefined : JSON.stringify(places.filter(mayServed));
  });
  const routed = query(
    () =>
      mayRoutes && gateways.data && readable
        ? readRouted([{ ...scope }, ...(JSON.parse(readable) as Place[])], gateways.data)
        : undefined,
    {
      on: (change) =>
        change.kind === "route" && (inScope(change) || served.some((place) => idOf(place, "") === idOf(change, ""))),
    },
  );
  const unserved = query(() => routed.data && readUnserved(routed.data.slice(0, maxRouted)), {
    poll: 5000,
    keep: true,
  });
  const drains = query(() => (mayDrains ? api.get<ListDrainsResponse>("/drains") : undefined), { poll: 3000 });

  const checks = $derived<[string, boolean | undefined, Query<unknown>][]>([
    ["services", critical.allowed, critical.read],
    ["routes", mayRoutes, [gateways, routed].find(({ error }) => error) ?? unserved],
    ["proxies", mayProxies, proxies],
    ["drains", mayDrains, drains],
  ]);
  return {
    get findings(): Finding[] {
      return [
        ...checks.flatMap(([check, , read]) => unread(check, read)),
        ...critical.findings,
        ...routeFindings(unserved.data),
        ...proxyFindings(proxies),
        ...gatewayFindings(gateways.data, proxies.data),
        ...silent.findings,
        ...drainFindings(drains),
      ];
    },
    get loading(): boolean {
      return proxies.late || drains.late || checks.some(([, allowed, read]) => allowed !== false && !read.data);
    },
    /** Says what the findings do not cover. */
    get limits(): string[] {
      const denied = checks.flatMap(([check, allowed]) => (allowed === false ? check : []));
      return [
        critical.allowed && critical.limit,
        mayRoutes &&
          `Routes: those of namespace ${scope.namespace}${served.length ? " and of the namespaces that its gateways serve" : ""} that you may list.`,
        served.length > maxServed && `Served namespaces: the first ${maxServed}.`,
        (routed.data?.length ?? 0) > maxRouted && `Routed services: the first ${number(maxRouted)}.`,
        (routed.data?.filter(isNarrowed).length ?? 0) > maxNarrowed &&
          `Routed ports and regions: the first ${maxNarrowed}.`,
        proxies.data?.next_page_token && `Proxies: the first ${number(proxies.data.proxies.length)}.`,
        denied.length > 0 && `Not checked, because of your permissions: ${denied.join(", ")}.`,
      ].flatMap((text) => text || []);
    },
  };
}
