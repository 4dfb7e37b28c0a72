// A route that is written with `to` is stored with a service of its own name, whose instances are the backends.
import type { Where } from "../../api/access.svelte";
import type { Change } from "../../api/changes.svelte";
import { listOf } from "../../api/lists";
import type { Route } from "../../api/types";
import { hostPort } from "../services/health";
import { readService } from "../services/instances";

const mark = "created-for-route";
/** Each route costs a request, so only this many are read, and so many at a time. */
const [maxRoutes, parallel] = [500, 4];

/** Restores `to` in the routes that had it. A route whose backends cannot be read keeps only its service. */
export async function restoreAddresses(routes: Route[], where: Where): Promise<void> {
  const candidates = routes.filter(({ name, service }) => name === service);
  const services = candidates.length ? await listOf("service", where).catch(() => []) : [];
  const marked = new Set(services.flatMap(({ name, metadata }) => (metadata[mark] === name ? name : [])));
  const waiting = candidates.filter(({ name }) => marked.has(name)).slice(0, maxRoutes);
  async function work(): Promise<void> {
    for (let route; (route = waiting.pop());) {
      const stored = await readService(route.name, where).catch(() => undefined);
      const scheme = stored?.service?.tls ? "https://" : "";
      route.to = [...new Set(stored?.instances.map((instance) => scheme + hostPort(instance)))];
    }
  }
  await Promise.all(Array.from({ length: parallel }, work));
}

/** Reports whether a change may alter the restored `to` of one of some routes. */
export const changesAddresses = ({ kind, tenant, namespace, name }: Change, routes: Route[] = []): boolean =>
  kind === "instance" &&
  routes.some((r) => r.to.length && r.tenant === tenant && r.namespace === namespace && name.startsWith(`${r.name}/`));
