<!-- The health of a namespace's services, with the first of those that need attention. -->
<script lang="ts">
  import type { Query } from "../../api/query.svelte";
  import type { ServiceCounts, ServiceSummary } from "../../api/types";
  import Badge from "../../components/Badge.svelte";
  import Card from "../../components/Card.svelte";
  import { number } from "../../components/format";
  import Limited from "../../components/Limited.svelte";
  import Load from "../../components/Load.svelte";
  import Name from "../../components/Name.svelte";
  import Table from "../../components/Table.svelte";
  import { href, scope } from "../../shell/router.svelte";
  import { serviceTitle } from "../services/catalog";

  let { services }: { services: Query<{ counts?: ServiceCounts; unhealthy: ServiceSummary[] }> } = $props();

  const states = [
    ["passing", "good"],
    ["warning", "warning"],
    ["critical", "bad"],
    ["empty", "neutral"],
  ] as const;
</script>

<Card title="Service health" description="In {scope.tenant}/{scope.namespace}, across all regions." flush>
  <Limited kind="service" />
  <Load query={services}>
    {#snippet children({ counts, unhealthy })}
      {#if counts}
        <div class="summary">
          <div class="bar">
            {#each states.filter(([state]) => counts[state]) as [state, tone] (state)}
              <i class={tone} style:flex-grow={counts[state]}></i>
            {/each}
          </div>
          <div class="row">
            {#each states as [state, tone] (state)}
              <a class={tone} href={href(["services"], { health: state })}>
                <strong>{number(counts[state])}</strong>
                {state}
              </a>
            {/each}
          </div>
        </div>
      {/if}
      {#if unhealthy.length}
        <Table
          label="Services that need attention"
          columns={["Needs attention", "Health", ">Instances passing"]}
          rows={unhealthy}
          key={({ name }) => name}
        >
          {#snippet cells(row)}
            {const critical = $derived(row.health === "SERVICE_HEALTH_CRITICAL")}
            <td><a href={href(["services", row.name])}><Name value={serviceTitle(row.name)} /></a></td>
            <td><Badge tone={critical ? "bad" : "warning"}>{critical ? "critical" : "warning"}</Badge></td>
            <td class="number">{row.passing} of {row.instances}</td>
          {/snippet}
        </Table>
      {/if}
    {/snippet}
  </Load>
</Card>

<style>
  .summary {
    display: grid;
    gap: 10px;
    padding: 16px;
  }
  /* The text colours of the tones are too dark to tell apart as areas. */
  .good {
    --tone: light-dark(#24a05c, var(--good));
  }
  .warning {
    --tone: light-dark(#e5a11c, var(--warning));
  }
  .bad {
    --tone: light-dark(#dc3b31, var(--bad));
  }
  .bar {
    display: flex;
    gap: 3px;
  }
  i {
    min-width: 8px;
    height: 8px;
    border-radius: 4px;
    background: var(--tone);
  }
  .row {
    gap: 4px 20px;
  }
  .row a {
    color: var(--muted);
  }
  .row a::before {
    display: inline-block;
    width: 8px;
    height: 8px;
    margin-right: 6px;
    border-radius: 50%;
    background: var(--tone);
    content: "";
  }
  strong {
    color: var(--text);
  }
</style>
