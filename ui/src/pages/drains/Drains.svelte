<script lang="ts">
  import { route } from "../../shell/router.svelte";
  import DrainDialog, { type Order } from "./DrainDialog.svelte";
  import DrainList from "./DrainList.svelte";
  import Report from "./Report.svelte";

  let dialog = $state<DrainDialog>();
  const id = $derived(route.rest.join("/"));
  const order: Order = async (verb, place) => dialog?.open(verb, place);
</script>

<DrainDialog bind:this={dialog} />
{#if id}<Report {id} {order} />{:else}<DrainList {order} />{/if}
