// Derives what a proxy serves from what it has said about itself, and from the records that the user may read.
import { api } from "../../api/http";
import { listOf } from "../../api/lists";
import type { Gateway, GetResourceResponse, Proxy, Route } from "../../api/types";
import { destination, servedBy, servesRoutes, type Destination } from "../traffic/paths";
import { follows } from "./skipped";

export interface Namespace {
  tenant: string;
  namespace: string;
}

export const idOf = ({ tenant, namespace }: Namespace): string => `${tenant}/${namespace}`;

export async function readGateway(where: Namespace, name: string): Promise<Gateway | null> {
  return (await api.get<GetResourceResponse>(`/resources/gateway/${name}`, { ...where })).resource?.gateway ?? null;
}

/** Returns the local ports of a sidecar. */
export const upstreamsOf = ({ upstreams }: Proxy): { address: string; to: Destination }[] =>
  upstreams.map((text) => {
    const [name, address] = text.split("=");
    const [service, namespace, port = ""] = name.split(".");
    return { address, to: destination({ service, namespace, port }, "default") };
  });

/** Reports whether a client without a gateway uses the routes of its namespace. */
export const usesRoutes = ({ role, listen, transparent }: Proxy): boolean =>
  role === "grpc" || (role !== "mesh-gateway" && (!!listen || transparent));

const assignments = (gateway: Gateway) =>
  gateway.serves.map(({ tenant, namespace, hosts }) => ({
    tenant: tenant || gateway.tenant,
    namespace: namespace || "default",
    hosts,
  }));

/** Returns the namespace of a proxy, and the others whose hosts its gateway serves. */
export function namespacesOf({ tenant, namespace }: Namespace, gateway?: Gateway | null): Namespace[] {
  const all = [{ tenant, namespace }, ...(gateway ? assignments(gateway) : [])];
  return [...new Map(all.map((one) => [idOf(one), { tenant: one.tenant, namespace: one.namespace }])).values()];
}

/** Returns the patterns that cover a host or a pattern, the most specific first. */
function covering(host: string): string[] {
  const labels = host.split(".");
  return [host, ...labels.slice(1).map((_, i) => ["*", ...labels.slice(i + 1)].join(".")), "*"];
}

/** Keeps the routes that a gateway serves for a namespace, with those of their hosts that it assigns to it. */
function throughGateway(routes: Route[], gateway: Gateway, id: string): Route[] {
  const owners = new Map(assignments(gateway).flatMap((one) => one.hosts.map((host) => [host, idOf(one)] as const)));
  const owns = (host: string): boolean =>
    (owners.get(covering(host).find((pattern) => owners.has(pattern)) ?? "") ?? idOf(gateway)) === id;
  const assigned = [...owners.keys()].filter((host) => owners.get(host) === id);
  const within = (host: string): string[] =>
    owns(host) ? [host] : host.startsWith("*") ? assigned.filter((one) => covering(one).includes(host)) : [];
  const listeners = gateway.listeners.filter((listener) => servesRoutes(listener));
  return routes
    .filter((route) => listeners.some(({ name }) => servedBy(gateway, name, route.listeners)))
    .map((route) => ({ ...route, hosts: [...new Set(route.hosts.flatMap(within))] }))
    .filter(({ hosts }) => hosts.length);
}

export async function readRoutes(role: string, where: Namespace, gateway?: Gateway | null): Promise<Route[]> {
  const routes = await listOf("route", where);
  return gateway ? throughGateway(routes, gateway, idOf(where)) : routes.filter((route) => follows(role, route));
}
