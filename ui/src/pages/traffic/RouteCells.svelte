<!-- The cells of a table row that summarize a route. -->
<script lang="ts" module>
  export const routeColumns = ["Hosts", "Path", "Destination"];
</script>

<script lang="ts">
  import type { Route } from "../../api/types";
  import Name from "../../components/Name.svelte";
  import Destinations from "./Destinations.svelte";
  import { pathOfRoute, type Destination } from "./paths";

  let { route, link }: { route: Route; link?: (to: Destination) => string } = $props();

  const named = 3;
  const path = $derived(pathOfRoute({ ...route, hosts: ["*"] }));
</script>

<td>
  {#each route.hosts.slice(0, named) as host, i (i)}<div><Name value={host} /></div>{/each}
  {#if route.hosts.length > named}<span class="muted nowrap">and {route.hosts.length - named} more</span>{/if}
</td>
<td class="mono"><Name value={path.matches.trim()} /></td>
<td><Destinations {path} {link} /></td>
