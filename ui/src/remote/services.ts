// Reads the part of a service list that belongs to one region.
import type { Where } from "../api/access.svelte";
import { api, ApiError, listAll } from "../api/http";
import { allowedOnly } from "../api/lists";
import type { GetServiceResponse, ListServicesResponse, ServiceSummary, Source } from "../api/types";
import { stateOf, stateOfAll, type State } from "../pages/services/health";

export interface RemoteService {
  name: string;
  source?: Source;
  /** Absent if the region exports only a summary, or if the user may not read the instances. */
  health?: { state: State; instances: number; passing: number };
}

/** The counts of a list cover all regions, so a service that runs in several takes a request of its own. */
async function healthIn(region: string, service: ServiceSummary, where: Where): Promise<RemoteService["health"]> {
  if (!service.regions.includes(region)) {
    return service.summary_regions.includes(region) ? undefined : { state: "empty", instances: 0, passing: 0 };
  }
  if (service.regions.length === 1) return { ...service, state: stateOf(service.health) };
  try {
    const own = await listAll(
      `/services/${encodeURIComponent(service.name)}`,
      { ...where },
      (page: GetServiceResponse) => page.instances.filter((instance) => instance.region === region),
    );
    const passing = own.filter(({ health }) => stateOf(health) === "passing").length;
    return { state: stateOfAll(own), instances: own.length, passing };
  } catch (error) {
    if (["denied", "not-found"].includes(ApiError.from(error).kind)) return undefined;
    throw error;
  }
}

/** Returns the first services of a region whose names contain a text. */
export async function readServices(region: string, where: Where, text: string, limit: number) {
  const params = await allowedOnly("service", { ...where, name_contains: text });
  const rows: RemoteService[] = [];
  let page_token = "";
  do {
    const page = await api.get<ListServicesResponse>("/services", { ...params, page_token });
    for (const service of page.services) {
      const source = service.sources.find((source) => source.region === region);
      if (!source) continue;
      if (rows.length === limit) return { rows, more: true };
      rows.push({ name: service.name, source, health: await healthIn(region, service, where) });
    }
    page_token = page.next_page_token;
  } while (page_token);
  return { rows, more: false };
}
