<!-- The changes that the user may make to a drain. -->
<script lang="ts">
  import { may } from "../../api/access.svelte";
  import type { Drain } from "../../api/types";
  import { inForce } from "./drain";
  import type { Order } from "./DrainDialog.svelte";

  let { drain, order, small = false }: { drain: Drain; order: Order; small?: boolean } = $props();
</script>

{#if inForce(drain) && may("admin", "region", drain.region)}
  {#if drain.state === "paused"}<button class={{ small }} onclick={() => order("drain", drain)}>Continue</button>{/if}
  <button class={{ small }} onclick={() => order("undrain", drain)}>End drain</button>
{/if}
