// Reduces routes and forwarding listeners to one form: what they match, and where that goes.
import type { Gateway, Redirect, Route } from "../../api/types";
import { percent } from "../../charts/format";
import { enumText } from "../../components/format";

/** A service that receives requests. With `region`, only the instances in that region do. */
export interface Destination {
  id: string;
  service: string;
  namespace: string;
  port: string;
  region: string;
}

export interface Branch {
  to: Destination;
  /** The share of the requests, from 0 to 1. */
  share: number;
  /** The destination receives copies, and its responses are discarded. */
  mirror: boolean;
  /** The backends of a route that was written with `to`, for which the service stands. */
  addresses?: string[];
}

export interface Path {
  id: string;
  name: string;
  /** Set for a listener that forwards connections. */
  gateway?: string;
  /** The listeners that a route names. */
  listeners?: string[];
  matches: string;
  branches: Branch[];
  /** Describes a response that the proxy sends itself. */
  answer: string;
  hosts: string[];
}

type Target = { service: string; namespace?: string; port: string; region?: string };

export function destination({ service, namespace: other, port, region = "" }: Target, own: string): Destination {
  const namespace = other || own;
  return { id: ["service", namespace, service, port, region].join("/"), service, namespace, port, region };
}

export const destinationName = ({ service, namespace, port, region }: Destination, own: string): string =>
  `${service}${namespace === own ? "" : `.${namespace}`}${port && `:${port}`}${region && ` in ${region}`}`;

function sharesOf(backends: (Target & { weight?: number })[], namespace: string): Branch[] {
  // The API omits optional fields that are not set.
  const total = backends.reduce((sum, { weight = 1 }) => sum + weight, 0);
  const branches: Branch[] = [];
  for (const { weight = 1, ...target } of backends) {
    if (!target.service) continue; // the proxy responds with a status
    const to = destination(target, namespace);
    const same = branches.find((branch) => branch.to.id === to.id);
    if (same) same.share += weight / total;
    else branches.push({ to, share: weight / total, mirror: false });
  }
  return branches;
}

function branchesOf(route: Route): Branch[] {
  const branches = sharesOf(route.service ? [route] : route.backends, route.namespace);
  if (route.to.length) branches[0].addresses = route.to;
  for (const mirror of route.mirror ? [route.mirror, ...route.mirrors] : route.mirrors) {
    branches.push({ to: destination(mirror, route.namespace), share: (mirror.percent ?? 100) / 100, mirror: true });
  }
  return branches;
}

/** Joins alternatives, of which it names the first few. */
export const anyOf = (values: string[]): string =>
  values.slice(0, 3).join(", ") + (values.length > 3 ? ` (+${values.length - 3})` : "");
const labelled = (label: string, values: string[] = []): string[] =>
  values.length ? [`${label} ${anyOf(values)}`] : [];
const compared = (what: string, sign: string, values: Record<string, string> = {}): string[] =>
  Object.entries(values).map(([name, value]) => `${what} ${name} ${sign} ${value}`);

function matchesOf({ hosts, prefix, match, listeners, priority, order }: Route): string {
  const path =
    match?.path ||
    (match?.regex && ` ~ ${match.regex}`) ||
    (match?.starts_with && `${match.starts_with}*`) ||
    match?.prefix ||
    prefix ||
    "/";
  const host = hosts.includes("*") ? "" : hosts[0] + (hosts.length > 1 ? ` (+${hosts.length - 1}) ` : "");
  const conditions = [
    ...compared("header", "=", match?.headers),
    ...compared("header", "~", match?.header_patterns),
    ...compared("query", "=", match?.query),
    ...compared("query", "~", match?.query_patterns),
    ...labelled("host ~", match?.host_pattern ? [match.host_pattern] : []),
    ...labelled("client in", match?.clients),
  ];
  const exceptions = [
    ...labelled("method", match?.except?.methods),
    ...labelled("path ~", match?.except?.paths),
    ...compared("header", "~", match?.except?.header_patterns),
    ...labelled("host ~", match?.except?.host_patterns),
    ...labelled("client in", match?.except?.clients),
  ];
  return [
    match?.methods.join(","),
    host + path,
    conditions.length && `if ${conditions.join(" and ")}`,
    exceptions.length && `unless ${exceptions.join(" or ")}`,
    listeners.length && `on ${listeners.join(", ")}`,
    priority && `(priority ${priority})`,
    order && `(order ${order})`,
  ]
    .filter(Boolean)
    .join(" ");
}

/** Describes the target of a redirect. An ellipsis stands for a part of the request's URL. */
function targetOf({ url, scheme, host, port, path, prefix, regex, substitution, drop_query }: Redirect): string {
  const origin = scheme || host || port ? `${scheme && `${scheme}://`}${host || "…"}${port ? `:${port}` : ""}` : "";
  const target = url || origin + (path || (prefix && `${prefix}…`)) || "the same URL";
  return target + (regex && `, replacing ${regex} with "${substitution}"`) + (drop_query ? ", without the query" : "");
}

/** Returns the share of the backends that respond with a status, and their statuses. */
function refusalsOf(backends: Route["backends"]): { share: number; statuses: number[] } {
  const weigh = (some: Route["backends"]): number => some.reduce((sum, { weight = 1 }) => sum + weight, 0);
  const refusing = backends.filter(({ status, weight }) => status && weight !== 0);
  return { share: weigh(refusing) / (weigh(backends) || 1), statuses: refusing.map(({ status }) => status) };
}

function answerOf({ redirect, answer, files, service, backends }: Route): string {
  if (files) return `serves files from ${files.root}${service && " first"}`;
  if (redirect) return `redirects with ${redirect.status || 302} to ${targetOf(redirect)}`;
  const { share, statuses } = refusalsOf(backends);
  if (share)
    return `responds with ${statuses.join(", ")}${share < 1 ? ` to ${shareText({ share })} of the requests` : ""}`;
  return answer ? `responds with ${answer.status || 200}` : "";
}

function closesOf(backends: Route["backends"]): string {
  const { share } = refusalsOf(backends);
  return !share ? "" : share < 1 ? `closes ${shareText({ share })} of the connections` : "closes connections";
}

export const pathOfRoute = (route: Route): Path => ({
  id: `route/${route.name}`,
  name: route.name,
  matches: matchesOf(route),
  branches: branchesOf(route),
  answer: answerOf(route),
  hosts: route.hosts,
  listeners: route.listeners,
});

export const servesRoutes = (listener: Gateway["listeners"][number]): boolean =>
  !listener.forward.length && !listener.redirect_https;

/** Reports whether an HTTP listener of a gateway serves a route that names some listeners, or none. */
export const servedBy = ({ explicit_routes }: Gateway, listener: string, named: string[] = []): boolean =>
  named.length ? named.includes(listener) : !explicit_routes;

export const pathsOfGateway = (gateway: Gateway): Path[] =>
  gateway.listeners.flatMap(({ name, port, protocol, forward }) =>
    forward.map((target, i) => ({
      id: `listener/${gateway.name}/${name}/${i}`,
      name: `listener ${name}`,
      gateway: gateway.name,
      matches: `${enumText(String(protocol), "LISTENER_PROTOCOL_")} ${target.hosts.join(", ")}:${port}`,
      branches: sharesOf(target.service ? [target] : target.backends, gateway.namespace),
      answer: closesOf(target.backends),
      hosts: target.hosts,
    })),
  );

/** Formats a share. One that is almost everything is not rounded up to 100%. */
export function shareText({ share, mirror }: { share: number; mirror?: boolean }): string {
  const text =
    share > 0.1 ? `${Math.min(Math.round(share * 1000) / 10, share < 1 ? 99.9 : 100)}%` : percent(100 * share);
  return mirror ? `copy ${text}` : text;
}

/** Reports whether the name, a host, the path or a destination contains a lowercase text. */
export const contains = (path: Path, text: string): boolean =>
  [
    path.name,
    path.matches,
    path.answer,
    ...path.hosts,
    ...path.branches.flatMap(({ to, addresses = [] }) => [to.service, ...addresses]),
  ].some((part) => part.toLowerCase().includes(text));
