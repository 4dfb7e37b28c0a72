<!-- Shows the endpoints of one of the services that a proxy can call, in the order for its zone. -->
<script lang="ts">
  import { may, maySome } from "../../api/access.svelte";
  import { api, listAll } from "../../api/http";
  import { allowedOnly } from "../../api/lists";
  import { query } from "../../api/query.svelte";
  import { session } from "../../api/session.svelte";
  import type { Gateway, ListServicesResponse, LookupResponse, Proxy, Route } from "../../api/types";
  import Card from "../../components/Card.svelte";
  import Empty from "../../components/Empty.svelte";
  import Field from "../../components/Field.svelte";
  import Load from "../../components/Load.svelte";
  import StaleNote from "../../editor/StaleNote.svelte";
  import { href, route, setParams } from "../../shell/router.svelte";
  import { nodeService } from "../services/catalog";
  import { readService } from "../services/instances";
  import { planOfLookup, type Plan } from "../services/reach";
  import Regions from "../services/Regions.svelte";
  import { destination, destinationName, pathOfRoute, pathsOfGateway, type Destination } from "../traffic/paths";
  import { idOf, upstreamsOf, usesRoutes, type Namespace } from "./served";
  import { planOfProxy } from "./skipped";

  interface Props {
    proxy: Proxy;
    gateway?: Gateway | null;
    where: Namespace;
    routes: Route[];
  }
  let { proxy, gateway, where, routes }: Props = $props();

  const { role, zone } = $derived(proxy);
  const byName = $derived(role === "mesh-gateway" || (role !== "edge" && usesRoutes(proxy)));
  const listed = $derived(byName && maySome("list", "service", where));
  async function readServices(where: Namespace): Promise<Destination[]> {
    const params = await allowedOnly("service", { ...where });
    const all = await listAll("/services", params, (page: ListServicesResponse) => page.services);
    return all.flatMap(({ name }) =>
      name === nodeService ? [] : destination({ service: name, port: "" }, where.namespace),
    );
  }
  const services = query(() => (listed === undefined ? undefined : listed ? readServices(where) : Promise.resolve([])));

  const destinations = $derived.by(() => {
    const forwards = gateway && idOf(gateway) === idOf(where) ? pathsOfGateway(gateway) : [];
    const named = [...routes.map(pathOfRoute), ...forwards].flatMap(({ branches }) => branches);
    const all = [...[...named, ...upstreamsOf(proxy)].map(({ to }) => to), ...(services.data ?? [])];
    return [...new Map(all.map((to) => [to.id, to])).values()].sort((a, b) => a.id.localeCompare(b.id));
  });
  const selected = $derived(destinations.find(({ id }) => id === route.param("to")) ?? destinations.at(0));

  const service = $derived(services.data && selected?.service);
  const namespace = $derived(selected?.namespace);
  const port = $derived(selected?.port);
  // A mesh gateway passes calls only to the instances of its own region.
  const region = $derived(role === "mesh-gateway" ? session.user?.region : selected?.region);
  const explains = $derived(may("list", "route", "", { ...where, namespace }));
  function readPlan(name: string): Promise<Plan> {
    const params = { tenant: where.tenant, namespace, port, region, zone };
    return explains
      ? api.get(`/explain/${name}`, params)
      : api.get<LookupResponse>(`/lookup/${name}`, params).then(planOfLookup);
  }
  const plan = query(() => (service && explains !== undefined ? readPlan(service) : undefined), { poll: 2000 });

  // A plan does not say which instances are in the mesh without a sidecar.
  const tenant = $derived(where.tenant);
  const mayGet = $derived(!!service && may("get", "service", service, { tenant, namespace }));
  const stored = query(() => (service && mayGet ? readService(service, { tenant, namespace }) : undefined), {
    poll: 5000,
  });
  const estimate = $derived(
    "This proxy skips instances that other clients use, so its tiers and shares are estimated from theirs." +
      (stored.data ? "" : " The instances could not be read, so a proxyless one counts as having no sidecar."),
  );
</script>

<Load query={services}>
  {#if selected}
    <div class="row">
      <Field
        label="Service"
        hint="The endpoints that are planned for clients {zone ? `in zone ${zone}` : 'without a zone'}."
      >
        <select bind:value={() => selected.id, (to) => setParams({ to })}>
          {#each destinations as to (to.id)}<option value={to.id}>{destinationName(to, where.namespace)}</option>{/each}
        </select>
      </Field>
      <a href={href(["services", selected.service], { ...where, namespace })}>Open the service</a>
    </div>
    <Load query={plan}>
      {#snippet children(planned)}
        <StaleNote copies={planned.endpoints.map(({ endpoint }) => endpoint?.source)} />
        {#if mayGet === false || stored.data || stored.error}
          {const own = $derived(planOfProxy(proxy, planned, stored.data?.instances ?? []))}
          <Regions plan={own ?? planned} note={own && estimate} />
        {/if}
      {/snippet}
    </Load>
  {:else}
    <Card flush><Empty title="No route or listener of this proxy leads to a service" /></Card>
  {/if}
</Load>
