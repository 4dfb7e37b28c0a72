// The routes and instances that a proxy skips, by the rules of xds/ir, xds/internal/callmatch and registry/plan.
import type { ExplainedEndpoint, Instance, Proxy, Route } from "../../api/types";
import type { Plan } from "../services/reach";

const hiddenHeader = /^(user-agent|te|grpc-.*|.*-bin)$/;

function followedByGRPC({ match, answer, backends }: Route): boolean {
  if (!match) return true;
  const { methods, except } = match;
  if ((methods.length && !methods.includes("POST")) || except?.methods.includes("POST")) return false;
  if (Object.keys({ ...match.query, ...match.query_patterns }).length) return false;
  const headers = Object.keys({ ...match.headers, ...match.header_patterns, ...except?.header_patterns });
  const refuses =
    (answer?.status ?? 0) >= 400 ||
    (backends.length > 0 && backends.every(({ status, weight }) => status || weight === 0));
  return refuses || !(except?.paths.length || headers.some((name) => hiddenHeader.test(name)));
}

/** Reports whether a proxy without a gateway uses a route. */
export function follows(role: string, route: Route): boolean {
  if (route.listeners.length) return false;
  if (role === "edge") return true;
  if (route.match?.clients.length || route.match?.except?.clients.length) return false;
  return role !== "grpc" || followedByGRPC(route);
}

/** The API reports these two facts only in its explanations. */
const isStrict = (plan: Plan): boolean => plan.rule.includes("the service requires mutual TLS");
const isBehindGateways = (plan: Plan, name: string): boolean =>
  plan.regions.some(({ region, why }) => region === name && why.includes("only through its mesh gateways"));

type Caller = Pick<Proxy, "role" | "identity">;

function reasonToSkip(
  { role, identity }: Caller,
  plan: Plan,
  region: string,
  sidecar: boolean,
  proxyless: boolean,
): string {
  const [strict, behind] = [isStrict(plan), isBehindGateways(plan, region)];
  const outside = !sidecar && !proxyless;
  if (role === "mesh-gateway") return outside ? "the instance has no sidecar" : "";
  const lack = !identity ? "the proxy has no workload identity" : outside ? "the instance has no sidecar" : "";
  if (lack && (strict || proxyless)) return `mutual TLS is required, and ${lack}`;
  return lack && behind ? `${region} is behind a mesh gateway, and ${lack}` : "";
}

/**
 * Converts the plan for clients that connect directly into that of a proxy. The instances that it skips leave their
 * shares to their region, or else to their tier. It returns undefined if the proxy skips none.
 */
export function planOfProxy(proxy: Caller, plan: Plan, instances: Instance[]): Plan | undefined {
  const proxyless = new Set(instances.flatMap(({ region, id, proxyless }) => (proxyless ? `${region}/${id}` : [])));
  const before = plan.endpoints.filter(({ excluded }) => !excluded);
  const after = before.map((row) => {
    const { region, instance, sidecar_port } = row.endpoint!;
    return {
      ...row,
      excluded: reasonToSkip(proxy, plan, region, !!sidecar_port, proxyless.has(`${region}/${instance}`)),
    };
  });
  const used = after.filter(({ excluded }) => !excluded);
  if (used.length === before.length) return undefined;

  const tierOf = ({ endpoint }: ExplainedEndpoint): number => endpoint!.priority;
  const sum = (rows: ExplainedEndpoint[], like: ExplainedEndpoint, inRegion: boolean): number =>
    rows
      .filter((row) => tierOf(row) === tierOf(like) && (!inRegion || row.endpoint!.region === like.endpoint!.region))
      .reduce((total, { share }) => total + share, 0);
  const scaled = used.map((row) => ({
    ...row,
    share: (row.share * sum(before, row, true)) / sum(used, row, true) || 0,
  }));
  const tiers = [...new Set(used.map(tierOf))];
  const endpoints = scaled.map((row) => ({
    ...row,
    share: row.share / sum(scaled, row, false) || 0,
    endpoint: { ...row.endpoint!, priority: tiers.indexOf(tierOf(row)) },
  }));
  return { ...plan, endpoints: [...endpoints, ...[...after, ...plan.endpoints].filter(({ excluded }) => excluded)] };
}
