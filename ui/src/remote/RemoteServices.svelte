<script lang="ts">
  import Service from "../pages/services/Service.svelte";
  import { route } from "../shell/router.svelte";
  import RemoteServiceList from "./RemoteServiceList.svelte";

  let { region }: { region: string } = $props();

  const name = $derived(route.rest.join("/"));
</script>

{#if name}
  {#key name}<Service {name} {region} />{/key}
{:else}
  <RemoteServiceList {region} />
{/if}
