// Derives the regions and links that this region knows of from its federation status.
import type { GetFederationResponse, GroupMember, GroupStatus, Peer, ReachRow, RegionReach } from "../../api/types";
import type { Tone } from "../../components/Badge.svelte";
import { seconds } from "../../components/format";

export type LinkState = "up" | "silent" | "cut" | "unknown";

export const linkTones: Record<LinkState, Tone> = { up: "good", silent: "warning", cut: "bad", unknown: "neutral" };

export interface MapRegion {
  id: string;
  name: string;
  self: boolean;
  /** The state of the link from this region. */
  state: LinkState;
  /** The round trip from this region, in seconds. */
  roundTrip?: number;
  /** The age of this region's copy of its records, in seconds. */
  lag?: number;
  /** Its part of the group that stores the surviving namespaces. */
  member?: GroupMember;
}

export interface MapLink {
  from: MapRegion;
  to: MapRegion;
  state: LinkState;
  roundTrip?: number;
}

/** This region comes first in `regions`, and is the `from` of its links. */
export interface Topology {
  regions: MapRegion[];
  links: MapLink[];
  /** The number of states that need an operator. */
  problems?: number;
  group?: GroupStatus;
}

// In seconds. The first two are the server's thresholds for "suspect" and "away".
const silentAfter = 2;
const cutAfter = 5;
/** Older reports of other regions say nothing about the present. */
const reportLifetime = 5;
/** The age of a copy at which `doctor` fails. */
export const maxLag = 30;

/** A connection stays "up" for a while after its packets stop, so silence counts as well. */
export function linkState(peer: Peer, reach?: RegionReach): LinkState {
  if (peer.link !== "up") return "cut";
  const quiet = seconds(reach?.heard) ?? 0;
  return quiet >= cutAfter ? "cut" : quiet >= silentAfter ? "silent" : "up";
}

export const reachOf = (status: GetFederationResponse, peer: Peer): RegionReach | undefined =>
  status.reachability?.regions.find(({ region_id }) => region_id === peer.region?.id);

export const alone = (name: string): Topology => ({ regions: [{ id: "", name, self: true, state: "up" }], links: [] });

export function topologyOf(status: GetFederationResponse): Topology {
  const { group } = status;
  const memberWith = (id?: string) => group?.members.find(({ region_id }) => region_id === id);
  const self = { ...alone(status.region?.name ?? "").regions[0], member: memberWith(status.region?.id) };
  const peers = status.peers
    .map((peer): MapRegion => {
      const reach = reachOf(status, peer);
      const state = linkState(peer, reach);
      const { id = "", name = "" } = peer.region ?? {};
      const roundTrip = state === "up" ? seconds(reach?.round_trip) : undefined;
      return { id, name, self: false, state, roundTrip, lag: seconds(peer.age), member: memberWith(id) };
    })
    .sort((a, b) => a.name.localeCompare(b.name, "en", { numeric: true }));
  const own = peers.map((to) => ({ from: self, to, state: to.state, roundTrip: to.roundTrip }));
  const rows = new Map(status.reachability?.rows.map((row) => [row.region_id, row]));
  const others = peers.flatMap((from, i) => peers.slice(i + 1).flatMap((to) => reported(rows, from, to)));
  return { regions: [self, ...peers], links: [...own, ...others], group };
}

/** Returns the link between two other regions, if one of them has reported it. */
function reported(rows: Map<string, ReachRow>, from: MapRegion, to: MapRegion): MapLink[] {
  const reports = [
    [from, to],
    [to, from],
  ].flatMap(([a, b]) => {
    const row = rows.get(a.id);
    const seen = row?.seen.find(({ region_id }) => region_id === b.id);
    return seen ? [{ ...seen, age: seconds(row?.age) ?? Infinity }] : [];
  });
  if (!reports.length) return [];
  const recent = reports.filter(({ age }) => age < reportLifetime);
  if (!recent.length) return [{ from, to, state: "unknown" }];
  if (recent.some(({ reached }) => !reached)) return [{ from, to, state: "cut" }];
  return [{ from, to, state: "up", roundTrip: seconds(recent[0].round_trip) }];
}
