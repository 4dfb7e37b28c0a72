<!-- The traffic and the remaining capacity of each region, and the drains. -->
<script lang="ts">
  import Badge from "../../components/Badge.svelte";
  import { sentence } from "../../components/format";
  import Name from "../../components/Name.svelte";
  import Table from "../../components/Table.svelte";
  import { href } from "../../shell/router.svelte";
  import { rate, type Traffic } from "./traffic";

  let { traffic }: { traffic: Traffic } = $props();

  const names = $derived(
    [...traffic.flows.flatMap(({ from, to }) => [from, to]), ...traffic.capacities.map(({ region }) => region)]
      .filter((name, i, all) => all.indexOf(name) === i)
      .sort(),
  );
  const served = (name: string) => traffic.flows.reduce((sum, flow) => sum + (flow.to === name ? flow.rate : 0), 0);
  const sent = (name: string) =>
    traffic.flows
      .filter(({ from, to }) => from === name && to !== name)
      .map((flow) => `${rate(flow.rate)} to ${flow.to}`)
      .join(", ");
</script>

{#each traffic.drains as drain (drain.id)}
  <p class="note warning">
    <strong>
      <Name value={drain.zone ? `Zone ${drain.zone} of ${drain.region}` : drain.region} /> is {drain.percent}% drained.
    </strong>
    {#if drain.paused_by}Errors rose, so it is paused at its last good step.{:else if drain.ends}This is a rehearsal.{/if}
    <a href={href(["drains", drain.id])}>Open the drain</a>
  </p>
{/each}
{#if names.length}
  <Table
    label="Traffic of the regions"
    columns={["Region", ">Serves", "Sends", ">Capacity left", "Fullest service"]}
    rows={names}
    key={(name) => name}
  >
    {#snippet cells(name)}
      {const capacity = $derived(traffic.capacities.find(({ region }) => region === name))}
      <td><Name value={name} /></td>
      <td class="number">{rate(served(name))}</td>
      <td><Name value={sent(name) || "–"} /></td>
      <td class="number">{capacity ? `${rate(capacity.remaining)} of ${rate(capacity.capacity)}` : "not set"}</td>
      <td>
        {#if capacity?.fullest}
          <Badge tone={capacity.utilization > 1 ? "bad" : capacity.utilization > 0.9 ? "warning" : "good"}>
            {Math.round(100 * capacity.utilization)}%
          </Badge>
          <Name value={capacity.fullest} />
        {:else}–{/if}
      </td>
    {/snippet}
  </Table>
  {#each traffic.warnings.slice(0, 3) as warning (warning)}<p class="muted">
      <Name value={sentence(warning)} />
    </p>{/each}
{/if}
