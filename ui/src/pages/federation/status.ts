import { api, ApiError } from "../../api/http";
import type { GetFederationResponse } from "../../api/types";

/** Returns the federation status, or null if the region has no identity. A group is no region, so `peers` omits it. */
export async function getFederation(): Promise<GetFederationResponse | null> {
  try {
    const status = await api.get<GetFederationResponse>("/federation");
    return { ...status, peers: status.peers.filter(({ region }) => !region?.group) };
  } catch (error) {
    if (ApiError.from(error).kind === "unsupported") return null;
    throw error;
  }
}
