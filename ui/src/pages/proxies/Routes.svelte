<script lang="ts">
  import type { Proxy, Route } from "../../api/types";
  import Card from "../../components/Card.svelte";
  import Empty from "../../components/Empty.svelte";
  import Name from "../../components/Name.svelte";
  import Table from "../../components/Table.svelte";
  import { href, route, setParams } from "../../shell/router.svelte";
  import { contains, pathOfRoute, type Destination } from "../traffic/paths";
  import RouteCells, { routeColumns } from "../traffic/RouteCells.svelte";
  import type { Namespace } from "./served";

  interface Props {
    proxy: Proxy;
    where: Namespace;
    routes: Route[];
    link: (to: Destination) => string;
  }
  let { proxy, where, routes, link }: Props = $props();

  const filter = $derived(route.param("q").trim().toLowerCase());
  const rows = $derived(routes.filter((one) => contains(pathOfRoute(one), filter)));
</script>

<Card title="Routes" description="The stored routes that apply to this proxy, by name." flush>
  {#snippet actions()}
    <input
      type="search"
      aria-label="Filter routes"
      placeholder="Route, host, path or service"
      size="26"
      bind:value={() => route.param("q"), (q) => setParams({ q })}
    />
    <a href={href(["traffic"], { tab: "explain", gateway: proxy.gateway })}>Explain a request</a>
  {/snippet}
  {#if proxy.role !== "edge"}
    <p class="note">
      It also reaches services by their names, without a route.
      {#if proxy.role === "grpc"}
        It receives only the routes of the targets that it calls.
      {:else if proxy.working_set?.mode === "on-demand"}
        It loads hosts on demand, and has {proxy.working_set.hosts} of {proxy.working_set.available_hosts}.
      {/if}
    </p>
  {/if}
  <Table label="Routes" columns={["Route", ...routeColumns]} {rows} key={({ name }) => name}>
    {#snippet cells(row)}
      <td><a href={href(["resources", "route", row.name], { ...where })}><Name value={row.name} /></a></td>
      <RouteCells route={row} {link} />
    {/snippet}
    {#snippet empty()}<Empty title={routes.length ? "No route matches" : "No route applies to this proxy"} />{/snippet}
  </Table>
</Card>
