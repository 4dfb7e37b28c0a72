import { api, ApiError } from "../../api/http";
import type { GetFederationResponse } from "../../api/types";

/** Returns the federation status, or null if the region has no identity. */
export async function getFederation(): Promise<GetFederationResponse | null> {
  try {
    return await api.get<GetFederationResponse>("/federation");
  } catch (error) {
    if (ApiError.from(error).kind === "unsupported") return null;
    throw error;
  }
}
