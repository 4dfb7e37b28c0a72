<!-- Links to the current view in the UI of another region, if its address is known. -->
<script lang="ts">
  import { addressOf } from "../api/servers.svelte";
  import { href, route } from "../shell/router.svelte";

  let { region }: { region: string } = $props();

  const address = $derived(addressOf(region));
  // Only these parameters leave this origin, whatever else the URL contains.
  const kept = ["tab", "name", "q", "instance", "prefix", "all", "new", "region-wide"];
  const view = $derived(
    href([route.page, ...route.rest], {
      ...Object.fromEntries(kept.map((name) => [name, route.param(name) || route.has(name)])),
      region: "",
    }),
  );
</script>

{#if address}<a class="button small" href={address + view} rel="noreferrer">Open in the UI of {region}</a>{/if}
