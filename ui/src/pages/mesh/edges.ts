// Describes the edges of the service graph.
import type { GraphEdge } from "../../api/types";
import { milliseconds, percent } from "../../charts/format";
import { seconds } from "../../components/format";

export const anonymous = "No certificate";

/** A pair of services in the diagram, with the calls of all regions and protocols added up. */
export interface Link {
  from: string;
  to: string;
  rate: number;
  denied: number;
  audited: number;
  /** False if any of the calls was not encrypted. */
  encrypted: boolean;
  /** The highest error percentage and the highest 99th percentile, in seconds, of its edges. */
  errors?: number;
  p99?: number;
  /** True if the errors of any of its edges are unknown. */
  unknown?: boolean;
}

export const errorsUnknown = (edge: GraphEdge): boolean => !edge.responses && Number(edge.allowed) > 0;

export const errorTone = (share = 0): "bad" | "warning" | undefined =>
  share >= 5 ? "bad" : share >= 1 ? "warning" : undefined;

/** Formats seconds. Envoy measures whole milliseconds. */
export const latency = (s?: number): string => (s === undefined ? "–" : s < 0.001 ? "<1 ms" : milliseconds(1000 * s));

/** The colours of links, from the least urgent. */
export const tones = ["good", "neutral", "warning", "bad"];

export function toneOf({ denied, audited, errors, unknown }: Link): string {
  if (denied) return "bad";
  return errorTone(errors) ?? (audited ? "warning" : unknown ? "neutral" : "good");
}

export function labelOf({ errors, p99, unknown }: Link): string {
  if (unknown && !errorTone(errors)) return "errors unknown";
  if (errors === undefined) return "denied";
  return `${percent(errors)} · ${latency(p99)}`;
}

/** Names the destination as seen from a namespace. */
export const destinationOf = (edge: GraphEdge, namespace: string): string =>
  edge.namespace === namespace ? edge.destination : `${edge.namespace}/${edge.destination}`;

/** Names the caller as seen from a namespace. The API names it as seen from that of the destination. */
export function callerOf({ source, source_namespace }: GraphEdge, namespace: string): string {
  const parts = source.split("/");
  if (!source || parts.length > 2) return source || anonymous;
  const name = parts[parts.length - 1];
  return source_namespace === namespace ? name : `${source_namespace}/${name}`;
}

/** Returns the links with problems first, then the busiest. */
export function linksOf(edges: GraphEdge[], namespace: string): Link[] {
  const links = new Map<string, Link>();
  for (const edge of edges) {
    const [from, to] = [callerOf(edge, namespace), destinationOf(edge, namespace)];
    const link = links.get(`${from} ${to}`) ?? { from, to, rate: 0, denied: 0, audited: 0, encrypted: true };
    link.rate += edge.rate;
    link.denied += Number(edge.denied);
    link.audited += Number(edge.audited);
    link.encrypted &&= edge.encrypted;
    link.unknown ||= errorsUnknown(edge);
    if (edge.responses) link.errors = Math.max(link.errors ?? 0, edge.responses.error_percent);
    if (edge.responses?.p99) link.p99 = Math.max(link.p99 ?? 0, seconds(edge.responses.p99)!);
    links.set(`${from} ${to}`, link);
  }
  const urgency = (link: Link): number => Math.max(tones.indexOf("neutral"), tones.indexOf(toneOf(link)));
  return [...links.values()].sort((a, b) => urgency(b) - urgency(a) || b.rate - a.rate);
}
