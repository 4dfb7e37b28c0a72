<script lang="ts">
  import { SvelteMap } from "svelte/reactivity";
  import { may, listableNames } from "../../api/access.svelte";
  import { api, ApiError, listAll } from "../../api/http";
  import { listOf, noneTitle } from "../../api/lists";
  import { query } from "../../api/query.svelte";
  import type { ListRoutesResponse, ListTrafficResponse, Traffic } from "../../api/types";
  import TrafficCharts from "../../charts/TrafficCharts.svelte";
  import Card from "../../components/Card.svelte";
  import { cli, scopeFlags } from "../../components/cli";
  import Empty from "../../components/Empty.svelte";
  import { count, number } from "../../components/format";
  import Limited from "../../components/Limited.svelte";
  import Load from "../../components/Load.svelte";
  import StaleCopies from "../../editor/StaleCopies.svelte";
  import StaleNote from "../../editor/StaleNote.svelte";
  import { href, inScope, route, scope, setParams } from "../../shell/router.svelte";
  import { changesAddresses, restoreAddresses } from "./addresses";
  import FlowDiagram from "./FlowDiagram.svelte";
  import { buildGraph, type Plan } from "./graph";
  import { contains, pathOfRoute, pathsOfGateway, type Destination, type Path } from "./paths";
  import PlanReader from "./PlanReader.svelte";
  import RouteTable from "./RouteTable.svelte";

  /** The drawing has at most this many nodes in each column. */
  const most = { gateways: 10, paths: 20, services: 40 };

  async function readConfiguration() {
    const where = { ...scope };
    const limited = await listableNames("route", where);
    const [routes, gateways] = await Promise.all([
      limited ? listOf("route", where) : listAll("/routes", where, (page: ListRoutesResponse) => page.routes),
      listOf("gateway", where).catch((error: unknown) =>
        ApiError.from(error).kind === "denied" ? [] : Promise.reject(error),
      ),
    ]);
    await restoreAddresses(routes, where);
    const records = [...gateways.map((gateway) => ({ ...gateway, kind: "gateway" })), ...routes];
    return { records, routes, gateways, paths: [...routes.map(pathOfRoute), ...gateways.flatMap(pathsOfGateway)] };
  }
  const configuration = query(readConfiguration, {
    on: (change): boolean =>
      (inScope(change) && ["route", "gateway"].includes(change.kind)) ||
      changesAddresses(change, configuration.data?.routes),
  });

  const measured = $derived(may("list", "proxy"));
  async function readTraffic(by: string, namespace?: string): Promise<ReadonlyMap<string, Traffic>> {
    const params = { by, tenant: scope.tenant, namespace, limit: 5000 };
    const { traffic } = await api.get<ListTrafficResponse>("/traffic", params);
    return new Map(traffic.map((row) => [`${row.namespace}/${row.name}/${row.port}`, row]));
  }
  const live = { poll: 2500 };
  const byRoute = query(() => (measured ? readTraffic("TRAFFIC_BY_ROUTE", scope.namespace) : undefined), live);
  const byService = query(() => (measured ? readTraffic("TRAFFIC_BY_SERVICE") : undefined), live);
  const routeTraffic = (path: Path) => byRoute.data?.get(`${scope.namespace}/${path.name}/`);
  // Proxies report a service as a whole, so there is no rate for one of its regions.
  const serviceTraffic = (to: Destination) =>
    to.region ? undefined : byService.data?.get(`${to.namespace}/${to.service}/${to.port}`);

  const filter = $derived(route.param("q").trim().toLowerCase());
  const order = $derived(route.param("sort"));
  const charted = $derived(route.param("route"));

  const matching = $derived.by(() => {
    const found = (configuration.data?.paths ?? []).filter((path) => contains(path, filter));
    const field = order === "errors" ? "error_percent" : "requests_per_second";
    return order ? found.sort((a, b) => (routeTraffic(b)?.[field] ?? 0) - (routeTraffic(a)?.[field] ?? 0)) : found;
  });
  const pages = $derived(Math.ceil(matching.length / most.paths));
  const page = $derived(Math.max(1, Math.min(parseInt(route.param("page")) || 1, pages)));
  const paths = $derived(matching.slice((page - 1) * most.paths, page * most.paths));

  const allDestinations = $derived([
    ...new Map(paths.flatMap((p) => p.branches).map(({ to }) => [to.id, to])).values(),
  ]);
  const destinations = $derived(allDestinations.slice(0, most.services));
  const allGateways = $derived(configuration.data?.gateways ?? []);
  const gateways = $derived(
    allGateways.filter(({ name }, i) => i < most.gateways || paths.some((path) => path.gateway === name)),
  );
  const omitted = $derived(
    [
      allGateways.length > gateways.length && count(allGateways.length - gateways.length, "more gateway"),
      allDestinations.length > most.services && count(allDestinations.length - most.services, "more service"),
    ].filter(Boolean),
  );

  const plans = new SvelteMap<string, Plan>();
  const seesGateways = $derived(!!may("list", "gateway"));
  const graph = $derived(
    buildGraph({ gateways, seesGateways, paths, destinations, plans, routeTraffic, serviceTraffic }),
  );
  const otherCopies = $derived(
    [...plans.values()]
      .flatMap((plan) => (typeof plan === "string" ? [] : plan.regions))
      .filter(({ instances }) => instances),
  );
  const example = cli("route", "put", "shop", "--host", "*", "--service", "web", scopeFlags());
</script>

{#if may("list", "route")}
  {#each destinations as to (to.id)}<PlanReader {to} {plans} />{/each}
{/if}

<Limited kind="route" />
<StaleCopies kind="route" rows={configuration.data?.records} />
<StaleNote copies={otherCopies} />

<Card title="Request flow" description="Rates are those of this region's proxies in their last reports." flush>
  {#snippet actions()}
    <input
      type="search"
      aria-label="Filter routes"
      placeholder="Route, host, path or service"
      size="26"
      value={route.param("q")}
      oninput={(event) => setParams({ q: event.currentTarget.value, page: "" })}
    />
    {#if measured}
      <select aria-label="Order" value={order} onchange={(e) => setParams({ sort: e.currentTarget.value, page: "" })}>
        <option value="">By name</option>
        <option value="requests">Most requests</option>
        <option value="errors">Most errors</option>
      </select>
    {/if}
  {/snippet}
  <Load query={configuration}>
    {#if paths.length}
      {#if byRoute.error}
        <p class="note warning">The rates could not be updated: {byRoute.error.message}.</p>
      {:else if byService.data?.size === 0}
        <p class="note">
          No proxy has reported requests. <a href={href(["proxies"])}>Connect a proxy</a> to see rates.
        </p>
      {/if}
      {#if may("list", "gateway") === false}<p class="note">Gateways that you may not list are not shown.</p>{/if}
      {#if may("list", "route") === false}<p class="note">
          Open a service for its health and regions. Drawing them requires all routes.
        </p>{/if}
      {#if omitted.length}<p class="note">The drawing omits {omitted.join(" and ")}.</p>{/if}
      {#if pages > 1}
        <div class="row pager">
          <span class="muted" role="status">
            Routes {number((page - 1) * most.paths + 1)}–{number((page - 1) * most.paths + paths.length)}
            of {number(matching.length)}
          </span>
          <button class="small" disabled={page === 1} onclick={() => setParams({ page: page - 1 })}>Previous</button>
          <button class="small" disabled={page === pages} onclick={() => setParams({ page: page + 1 })}>Next</button>
        </div>
      {/if}
      <FlowDiagram {graph} />
    {:else if filter}
      <Empty title="No route matches">Try a part of a name, a host or a path.</Empty>
    {:else}
      <Empty title={noneTitle("route", "routes")} command={example}>
        A route sends the requests for a host and a path to a service.
      </Empty>
    {/if}
  </Load>
</Card>

{#if paths.length}
  <Card title="Routes" flush><RouteTable {paths} traffic={routeTraffic} measured={!!measured} {charted} /></Card>
{/if}

{#if charted && measured}
  {#key charted}
    <div class="charts" {@attach (card) => card.scrollIntoView({ block: "nearest" })}>
      <Card title="Route {charted}" description="The last 15 minutes.">
        {#snippet actions()}<button class="small" onclick={() => setParams({ route: "" })}>Close</button>{/snippet}
        <TrafficCharts by="route" name={charted} />
      </Card>
    </div>
  {/key}
{/if}

<style>
  .pager {
    justify-content: end;
    padding: 12px 16px 0;
  }
  .charts {
    min-height: 320px;
  }
</style>
