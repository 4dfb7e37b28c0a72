<!-- Says whether the surviving namespaces can lose another region, and where the voters of their group are. -->
<script lang="ts">
  import type { GroupStatus } from "../../api/types";
  import { count } from "../../components/format";
  import Message from "../../components/Message.svelte";
  import Name from "../../components/Name.svelte";
  import { votersText } from "./group";

  let { group }: { group: GroupStatus } = $props();

  const named = 5;
  const namespaces = $derived(
    group.namespaces.map(
      ({ tenant, namespace, state }) => `${tenant}/${namespace}${state === "surviving" ? "" : ` (${state})`}`,
    ),
  );
</script>

<p class={["note", { bad: !group.available, warning: group.available && !group.survives_loss }]}>
  {#if !group.available}
    <strong>This region cannot write to the surviving namespaces.</strong>
    <Message text={group.replica_error || "No majority of the voters responds."} />
  {:else if group.survives_loss}
    <strong>The loss of any one region can be survived.</strong>
  {:else}
    <strong>The loss of another region cannot be survived.</strong>
  {/if}
  {#if namespaces.length}
    <span>
      Surviving: <Name value={namespaces.slice(0, named).join(", ")} />{namespaces.length > named
        ? `, and ${count(namespaces.length - named, "other")}`
        : ""}.
    </span>
  {/if}
  {#each group.members as member (member.region_id)}
    <span><Name value={member.region} />: {votersText(member)}.</span>
  {/each}
</p>

<style>
  span {
    margin-inline-end: 0.3em;
  }
</style>
