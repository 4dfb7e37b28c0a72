import type { Where } from "../../api/access.svelte";
import { listAll, segment } from "../../api/http";
import type { GetServiceResponse, Instance, Service } from "../../api/types";

/** Reads the definition of a service and its instances in all regions. */
export async function readService(name: string, where: Where): Promise<{ service?: Service; instances: Instance[] }> {
  const pages = await listAll(`/services/${segment(name)}`, { ...where }, (page: GetServiceResponse) => [page]);
  return { service: pages[0].service, instances: pages.flatMap(({ instances }) => instances) };
}
