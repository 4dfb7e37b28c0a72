<!-- The conditions that concern the whole region: a fence, isolation and disagreements. -->
<script lang="ts">
  import type { GetFederationResponse } from "../../api/types";
  import Name from "../../components/Name.svelte";
  import Message from "../../components/Message.svelte";
  import { count } from "../../components/format";
  import Actions from "./Actions.svelte";

  let { status }: { status: GetFederationResponse } = $props();

  // Servers up to release 0.3.0 list only disagreements.
  const problems = $derived(status.problems ?? []);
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
{#if problems.length}<Actions {problems} />{/if}
{#each problems.length ? [] : status.disagreements as { region, about, problem }, i (i)}
  <p class="note warning">
    <strong><Name value={region} /> disagrees about <Name value={about} />.</strong>
    <Message text={problem} />
  </p>
{/each}
