<script lang="ts">
  import { route } from "../../shell/router.svelte";
  import Service from "./Service.svelte";
  import ServiceList from "./ServiceList.svelte";

  const name = $derived(route.rest.join("/"));
  const allNamespaces = $derived(route.has("all"));
</script>

{#if name}
  {#key name}<Service {name} />{/key}
{:else}
  {#key allNamespaces}<ServiceList {allNamespaces} />{/key}
{/if}
