<!-- The conditions that concern the whole region: a fence, isolation and other problems. -->
<script lang="ts">
  import type { GetFederationResponse } from "../../api/types";
  import Name from "../../components/Name.svelte";
  import Message from "../../components/Message.svelte";
  import { count } from "../../components/format";
  import Actions from "./Actions.svelte";

  let { status }: { status: GetFederationResponse } = $props();
</script>

{#if status.fence === "FENCE_CLONE" || status.fence === "FENCE_HEALING"}
  <div class="note bad">
    <p><strong>This region is fenced and exports nothing.</strong> <Message text={status.fence_reason} /></p>
    <p>
      {status.fence === "FENCE_CLONE"
        ? "Stop the other copy of the region, then lift the fence."
        : "It is recovering its records from its peers."}
      See docs/operations/runbook-federation.md.
    </p>
    {#if status.recovery}
      {const { restored, unrecovered, awaited } = $derived(status.recovery)}
      <p>
        {count(Number(restored), "record")} recovered, {unrecovered} not recovered.
        {#if awaited.length}Waiting for <Name value={awaited.join(", ")} />.{/if}
      </p>
    {/if}
  </div>
{/if}
{#if status.reachability?.island}
  <p class="note bad">
    <strong>This region cannot reach any other region.</strong> It keeps serving its copies of their records. Check its network.
  </p>
{/if}
{#if status.problems.length}<Actions problems={status.problems} />{/if}
