<script lang="ts">
  import { may } from "../../api/access.svelte";
  import { leaseHex } from "./bytes";
  import { leaseHref } from "./change";

  let { id }: { id: string } = $props();
</script>

{#if id === "0"}
  –
{:else if may("get", "lease")}
  <a class="mono" href={leaseHref(id)}>{leaseHex(id)}</a>
{:else}
  <span class="mono">{leaseHex(id)}</span>
{/if}

<style>
  .mono {
    white-space: nowrap;
  }
</style>
