// Finds how requests reach a service, from the records that the user may read.
import type { Where } from "../../api/access.svelte";
import { api } from "../../api/http";
import { listOf } from "../../api/lists";
import type { ExplainedRoute, ExplainResponse, Gateway, LookupResponse, Route } from "../../api/types";
import { pathOfRoute, pathsOfGateway, servedBy, servesRoutes, type Path } from "../traffic/paths";

export type RouteRow = Omit<ExplainedRoute, "cluster">;
export type Plan = Omit<ExplainResponse, "routes"> & { routes: RouteRow[]; limited?: boolean };

const leadsTo = ({ branches }: Path, service: string, namespace?: string): boolean =>
  branches.some(({ to, mirror }) => !mirror && to.service === service && to.namespace === namespace);

export async function routesTo(service: string, where: Where): Promise<Route[]> {
  return (await listOf("route", where)).filter((route) => leadsTo(pathOfRoute(route), service, where.namespace));
}

/** Returns the names of the listeners that forward to a service, or serve one of its routes. */
export const listenersTo = (service: string, routes: Route[], gateway: Gateway): string[] =>
  gateway.listeners
    .filter((listener) =>
      servesRoutes(listener)
        ? routes.some(({ listeners }) => servedBy(gateway, listener.name, listeners))
        : pathsOfGateway({ ...gateway, listeners: [listener] }).some((path) =>
            leadsTo(path, service, gateway.namespace),
          ),
    )
    .map(({ name }) => name);

/** Converts a current or a past lookup. The result has no details of regions, and no routes. */
export function planOfLookup(lookup: LookupResponse): Plan {
  const totals: Record<number, number> = {};
  for (const { priority, weight } of lookup.endpoints) totals[priority] = (totals[priority] ?? 0) + weight;
  return {
    ...lookup,
    limited: true,
    island: false,
    regions: [],
    tiers: [],
    endpoints_left_out: 0,
    endpoints: [
      ...lookup.endpoints.map((e) => ({
        endpoint: e,
        share: e.weight / totals[e.priority],
        excluded: "",
        records: [],
      })),
      ...lookup.excluded.map(({ endpoint, reason }) => ({ endpoint, share: 0, excluded: reason, records: [] })),
    ],
    routes: [],
  };
}

/** Replaces the explain API, which requires all routes. The result has no details of regions or route warnings. */
export async function readLimitedPlan(service: string, where: Where, withRoutes: boolean): Promise<Plan> {
  const [lookup, routes] = await Promise.all([
    api.get<LookupResponse>(`/lookup/${encodeURIComponent(service)}`, { ...where }),
    withRoutes ? routesTo(service, where) : [],
  ]);
  return {
    ...planOfLookup(lookup),
    routes: routes.map((route) => ({
      ...route,
      matches: pathOfRoute({ ...route, hosts: ["*"] }).matches,
      hidden: [],
      warnings: [],
      record: { kind: "route", name: route.name, says: "", source: route.source },
    })),
  };
}
