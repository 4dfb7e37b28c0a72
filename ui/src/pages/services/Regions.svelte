<script lang="ts">
  import { session } from "../../api/session.svelte";
  import type { ExplainedRegion } from "../../api/types";
  import Badge, { type Tone } from "../../components/Badge.svelte";
  import Card from "../../components/Card.svelte";
  import Empty from "../../components/Empty.svelte";
  import { duration, number, sentence } from "../../components/format";
  import Name from "../../components/Name.svelte";
  import Table from "../../components/Table.svelte";
  import { hostPort } from "./health";
  import type { Plan } from "./reach";

  /** With `past`, the plan comes from the timeline, which does not keep the ages of records. `note` replaces the regions. */
  let { plan, past = false, note }: { plan: Plan; past?: boolean; note?: string } = $props();

  const reachability: Record<string, [Tone, string]> = {
    REGION_STATE_UNSPECIFIED: ["neutral", "Unknown"],
    REGION_STATE_UP: ["good", "Up"],
    REGION_STATE_SUSPECT: ["warning", "Suspect"],
    REGION_STATE_AWAY: ["bad", "Away"],
  };

  const tierName = (priority: number): string => (priority ? `Failover ${priority}` : "Primary");
  const tierOf = ({ region }: ExplainedRegion) => plan.tiers.find((tier) => tier.region === region);
  const orderReason = (row: ExplainedRegion): string =>
    tierOf(row) || row.serving ? row.why : `${row.why}, but none of its instances is serving`;
</script>

{#if plan.last_known}
  <p class="note bad">No instance is healthy in any region, so clients receive the last known endpoints.</p>
{/if}
{#if plan.island}<p class="note warning">This region cannot reach any other region.</p>{/if}

<Card
  title="Order of regions for clients in {plan.header?.region || session.user?.region}"
  description={sentence(plan.rule)}
  flush
>
  {#if note}
    <p class="note">{note}</p>
  {:else if plan.limited}
    <p class="note">
      The tiers below show the order. The state and cost of each region require <code>list</code> on all routes.
    </p>
  {:else}
    <Table
      label="Order of regions"
      columns={["Region", "Role", "State", ">Share", ">Serving", ">Cost", ...(past ? [] : [">Age of data"]), "Reason"]}
      rows={plan.regions}
      key={(row) => row.region}
    >
      {#snippet cells(row)}
        {const tier = $derived(tierOf(row))}
        {const [tone, state] = $derived(reachability[row.state] ?? reachability.REGION_STATE_UNSPECIFIED)}
        <td class="nowrap"><strong>{row.region}</strong></td>
        <td>
          <Badge tone={tier?.priority === 0 ? "info" : "neutral"}>{tier ? tierName(tier.priority) : "Not used"}</Badge>
        </td>
        <td><Badge {tone}>{state}</Badge></td>
        <td class="number">{number(row.share * 100)}%</td>
        <td class="number">{number(row.serving)} of {number(row.instances)}</td>
        <td class="number">{duration(row.cost)}</td>
        {#if !past}<td class="number">{duration(row.age)}</td>{/if}
        <td class="reason">{sentence(row.share_reason || orderReason(row))}</td>
      {/snippet}
    </Table>
  {/if}
</Card>

<Card
  title="Endpoints"
  description="A failover tier receives requests when those before it have no healthy endpoint."
  flush
>
  <Table
    label="Endpoints"
    columns={["Instance", "Address", "Region", "Zone", "Tier", ">Share of tier"]}
    rows={plan.endpoints}
    key={(_, index) => index}
  >
    {#snippet cells({ endpoint, share, excluded })}
      <td><strong><Name value={endpoint?.instance ?? ""} /></strong></td>
      <td class="mono nowrap">
        {endpoint && hostPort(endpoint)}
        {#if endpoint?.sidecar_port}<div class="muted">sidecar :{endpoint.sidecar_port}</div>{/if}
      </td>
      <td class="nowrap">{endpoint?.region}</td>
      <td class="nowrap"><Name value={endpoint?.zone || "–"} /></td>
      {#if excluded}
        <td class="reason muted"><Name value="Excluded: {excluded}" /></td>
        <td class="number muted">–</td>
      {:else}
        <td class="nowrap">{tierName(endpoint?.priority ?? 0)}</td>
        <td class="number">{number(share * 100)}%</td>
      {/if}
    {/snippet}
    {#snippet empty()}{#if past}<Empty title="There were no endpoints" />{:else}<Empty title="There are no endpoints">
          Register an instance of this service.
        </Empty>{/if}{/snippet}
  </Table>
  {#if plan.endpoints_left_out}
    <p class="note">{number(plan.endpoints_left_out)} more are not shown. The Instances tab lists all instances.</p>
  {/if}
</Card>

<style>
  .reason {
    min-width: 240px;
  }
</style>
