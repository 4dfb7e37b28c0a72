<script lang="ts">
  import { query, type Query } from "../../api/query.svelte";
  import Badge from "../../components/Badge.svelte";
  import Card from "../../components/Card.svelte";
  import { duration } from "../../components/format";
  import Load from "../../components/Load.svelte";
  import Name from "../../components/Name.svelte";
  import Table from "../../components/Table.svelte";
  import { href, route, setParams } from "../../shell/router.svelte";
  import RegionMap from "./RegionMap.svelte";
  import RegionTraffic from "./RegionTraffic.svelte";
  import Survival from "./Survival.svelte";
  import { linkTones, type Topology } from "./topology";
  import { readTraffic } from "./traffic";

  let { regions }: { regions: Query<Topology> } = $props();

  const asTable = $derived(route.param("links") === "table" && !!regions.data?.links.length);
  const named = 3;
  const measured = query(readTraffic, { poll: 3000 });
  const traffic = $derived(measured.error ? undefined : measured.data);
</script>

<Card title="Regions" description="Round trips, the lag of imported data, and requests per second." flush={asTable}>
  {#snippet actions()}
    {#if regions.data?.links.length}
      <button class="small" onclick={() => setParams({ links: asTable ? "" : "table" })}>
        Show as {asTable ? "map" : "table"}
      </button>
    {/if}
  {/snippet}
  <Load query={regions}>
    {#snippet children(topology)}
      {const cut = $derived(topology.links.filter(({ state }) => state === "cut"))}
      {#if asTable}
        <Table
          label="Links"
          columns={["From", "To", "State", ">Round trip", ">Lag"]}
          rows={topology.links}
          key={({ from, to }) => from.id + to.id}
        >
          {#snippet cells({ from, to, state, roundTrip })}
            <td><Name value={from.name} /></td>
            <td><Name value={to.name} /></td>
            <td><Badge tone={linkTones[state]}>{state}</Badge></td>
            <td class="number">{duration(roundTrip)}</td>
            <td class="number">{duration(from.self ? to.lag : undefined)}</td>
          {/snippet}
        </Table>
      {:else}
        <div class="stack">
          <RegionMap {topology} {traffic} />
          {#if topology.group}<Survival group={topology.group} />{/if}
          {#if cut.length}
            <p class="note bad">
              <strong>Cut:</strong>
              <Name
                value={cut
                  .slice(0, named)
                  .map(({ from, to }) => `${from.name} to ${to.name}`)
                  .join(", ")}
              />{cut.length > named ? `, and ${cut.length - named} more` : ""}.
              <a href={href(["federation"])}>See the peers</a>
            </p>
          {:else if !topology.links.length}
            <p class="muted alone">
              This region has no peers. <a href={href(["federation"])}>Federate it with another</a>
            </p>
          {/if}
          {#if traffic}<RegionTraffic {traffic} />{/if}
        </div>
      {/if}
    {/snippet}
  </Load>
</Card>

<style>
  .alone {
    text-align: center;
  }
</style>
