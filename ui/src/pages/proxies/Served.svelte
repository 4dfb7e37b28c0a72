<!-- Shows the listeners, the routes or the endpoints of a proxy. -->
<script lang="ts">
  import { maySome } from "../../api/access.svelte";
  import { query } from "../../api/query.svelte";
  import type { Proxy, Route } from "../../api/types";
  import Field from "../../components/Field.svelte";
  import Limited from "../../components/Limited.svelte";
  import Load from "../../components/Load.svelte";
  import StaleCopies from "../../editor/StaleCopies.svelte";
  import { route, setParams, withParams } from "../../shell/router.svelte";
  import { changesAddresses, restoreAddresses } from "../traffic/addresses";
  import type { Destination } from "../traffic/paths";
  import Endpoints from "./Endpoints.svelte";
  import Listeners from "./Listeners.svelte";
  import { proxyState } from "./proxy";
  import Routes from "./Routes.svelte";
  import { idOf, namespacesOf, readGateway, readRoutes, usesRoutes, type Namespace } from "./served";

  let { proxy, tab }: { proxy: Proxy; tab: string } = $props();

  // The proxy is a new object after each poll, which must not repeat the reads.
  const { tenant, namespace, role, gateway: name } = $derived(proxy);
  const status = $derived(proxyState(proxy));
  const gateway = query(() => (name ? readGateway({ tenant, namespace }, name) : Promise.resolve(null)), {
    on: (change) => change.kind === "gateway" && change.name === name,
  });

  const namespaces = $derived(namespacesOf({ tenant, namespace }, gateway.data));
  const where = $derived(namespaces.find((one) => idOf(one) === route.param("of")) ?? namespaces[0]);
  const routed = $derived(!!name || usesRoutes(proxy));
  const mayList = $derived(maySome("list", "route", where));
  const withAddresses = $derived(maySome("list", "service", where));
  const wanted = $derived(
    tab !== "listeners" && gateway.data !== undefined && mayList !== undefined && withAddresses !== undefined,
  );
  async function read(where: Namespace): Promise<Route[]> {
    const all = await readRoutes(role, where, gateway.data);
    if (withAddresses) await restoreAddresses(all, where);
    return all;
  }
  const routes = query(() => (!wanted ? undefined : routed && mayList ? read(where) : Promise.resolve([])), {
    on: (change): boolean =>
      (change.kind === "route" && idOf(change) === idOf(where)) || changesAddresses(change, routes.data),
  });

  const link = (to: Destination): string =>
    withParams({ tab: "endpoints", to: to.id, q: "", of: tab === "routes" && route.param("of") });
</script>

{#if status !== "acknowledged"}
  <p class="note warning">
    <strong>The proxy has not applied its latest configuration ({status}).</strong>
    It may still use an earlier one. <a href={withParams({ tab: "" })}>See its status</a>
  </p>
{/if}
{#if gateway.error?.kind === "not-found"}
  <p class="note warning">The proxy serves the gateway {name}, which does not exist.</p>
{:else}
  <Load query={gateway}>
    {#if tab === "listeners"}
      <Listeners {proxy} gateway={gateway.data} {link} />
    {:else}
      {#if namespaces.length > 1}
        <div class="row">
          <Field label="Served namespace">
            <select bind:value={() => idOf(where), (of) => setParams({ of, to: "" })}>
              {#each namespaces.map(idOf) as id (id)}<option>{id}</option>{/each}
            </select>
          </Field>
        </div>
      {/if}
      {#if routed && mayList === false}
        <p class="note">You may not list the routes of {idOf(where)}.</p>
      {:else if routed}
        <Limited kind="route" {where} />
        <StaleCopies kind="route" rows={where.tenant === tenant ? routes.data : []} />
      {/if}
      <Load query={routes}>
        {#snippet children(all)}
          {#if tab === "endpoints"}
            <Endpoints {proxy} gateway={gateway.data} {where} routes={all} />
          {:else if !routed}
            <p class="note">This proxy only forwards connections, so it has no routes.</p>
          {:else if mayList}
            <Routes {proxy} {where} routes={all} {link} />
          {/if}
        {/snippet}
      </Load>
    {/if}
  </Load>
{/if}
