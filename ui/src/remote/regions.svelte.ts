// The other regions that the user can select.
import { may, maySome } from "../api/access.svelte";
import { api, ApiError } from "../api/http";
import { allowedOnly } from "../api/lists";
import { query } from "../api/query.svelte";
import type { ListPlacementsResponse, ListServicesResponse } from "../api/types";
import { oldCopies, type Copy } from "../editor/stale.svelte";
import { getFederation } from "../pages/federation/status";
import { linkState, reachOf } from "../pages/overview/topology";
import { isLocal, scope } from "../shell/router.svelte";

export interface OtherRegion extends Copy {
  /** The state of the link, or else of the copy. It is empty if the user may see neither. */
  state: string;
}

class Regions {
  others = $state.raw<OtherRegion[]>([]);
  /** True if `others` has every peer. */
  complete = $state(false);
}

export const regions = new Regions();

export async function listPlacements(tenant?: string): Promise<ListPlacementsResponse> {
  try {
    return await api.get<ListPlacementsResponse>("/federation/placements", { tenant });
  } catch (error) {
    if (ApiError.from(error).kind === "unsupported") return { placements: [], changes: [] }; // no identity
    throw error;
  }
}

async function readPeers(): Promise<OtherRegion[]> {
  const status = await getFederation();
  if (!status) return [];
  return status.peers.map((peer) => ({
    region: peer.region?.name ?? "",
    age: peer.age,
    state: linkState(peer, reachOf(status, peer)),
  }));
}

/** Without a permission on the federation, a user learns of regions from instances and placements. */
async function readVisible(services?: boolean, homes?: boolean): Promise<OtherRegion[]> {
  const where = { ...scope };
  const found: Record<string, OtherRegion> = {};
  for (const { home } of homes ? (await listPlacements(where.tenant)).placements : []) {
    if (!isLocal(home)) found[home] = { region: home, state: "" };
  }
  if (services) {
    const params = await allowedOnly("service", { ...where, page_size: 1 });
    for (const copy of (await api.get<ListServicesResponse>("/services", params)).copies ?? []) {
      found[copy.region] = { ...copy, state: oldCopies([copy]).length ? "old copy" : "current" };
    }
  }
  return Object.values(found);
}

/** Keeps `regions` current while the calling component is mounted. It polls only if there are other regions. */
export function followRegions(): void {
  const all = $derived(may("get", "federation"));
  const services = $derived(maySome("list", "service"));
  const homes = $derived(maySome("list", "placement"));
  const list = query(() => (all ? readPeers() : all === false ? readVisible(services, homes) : undefined), {
    on: ["region", "placement"],
    poll: 2000,
    pollIf: () => regions.others.length > 0,
  });
  $effect(() => {
    // After a failed read, the earlier states and ages no longer hold.
    const known = (list.data ?? []).map((one) => (list.error ? { region: one.region, state: "unknown" } : one));
    regions.others = known.sort((a, b) => a.region.localeCompare(b.region, "en", { numeric: true }));
    regions.complete = !!all && !!list.data;
  });
}
