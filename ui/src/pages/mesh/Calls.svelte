<script lang="ts">
  import { api } from "../../api/http";
  import { query } from "../../api/query.svelte";
  import type { GetServiceGraphResponse } from "../../api/types";
  import { percent, rate } from "../../charts/format";
  import Badge from "../../components/Badge.svelte";
  import Card from "../../components/Card.svelte";
  import Empty from "../../components/Empty.svelte";
  import { duration, enumText, number, seconds } from "../../components/format";
  import Load from "../../components/Load.svelte";
  import Name from "../../components/Name.svelte";
  import Table from "../../components/Table.svelte";
  import Time from "../../components/Time.svelte";
  import { route, scope, setParams } from "../../shell/router.svelte";
  import Diagram from "./Diagram.svelte";
  import { callerOf, destinationOf, errorsUnknown, errorTone, latency, linksOf } from "./edges";

  const windows = { "60s": "Last minute", "300s": "Last 5 minutes", "3600s": "Last hour", "86400s": "Last 24 hours" };
  const period = $derived(route.param("window") || "300s");
  const service = $derived(route.param("service"));
  const everywhere = $derived(route.has("all"));

  function read(): Promise<GetServiceGraphResponse> {
    const where = everywhere ? { tenant: scope.tenant, all_namespaces: true } : { ...scope };
    return api.get("/mesh/graph", { ...where, service, window: period });
  }
  const graph = query(read, { poll: 2500 });
</script>

<div class="row">
  <input
    type="search"
    aria-label="Service"
    placeholder="Name of a service"
    value={service}
    onchange={(event) => setParams({ service: event.currentTarget.value.trim() })}
  />
  <select aria-label="Destinations" bind:value={() => everywhere, (all) => setParams({ all })}>
    <option value={false}>This namespace</option>
    <option value={true}>All namespaces</option>
  </select>
  <select aria-label="Period" bind:value={() => period, (window) => setParams({ window })}>
    {#each Object.entries(windows) as [value, title] (value)}<option {value}>{title}</option>{/each}
  </select>
</div>

<Load query={graph}>
  {#snippet children({ edges, window, missing_nodes, truncated })}
    {#if missing_nodes.length}
      <p class="note warning">The calls that these nodes have seen are missing: {missing_nodes.join(", ")}.</p>
    {/if}
    {#if truncated}<p class="note warning">Some calls are missing because the graph has reached a limit.</p>{/if}
    {#if edges.length}
      <Card><Diagram links={linksOf(edges, scope.namespace)} selected={service} /></Card>
    {/if}
    <Card title="Calls" description="Requests, or connections for TCP, in the last {duration(window)}." flush>
      <Table
        label="Calls"
        columns={[
          "Source",
          "Destination",
          "Encryption",
          ">Rate",
          ">Errors",
          ">p50, p99",
          ">Allowed",
          ">Denied",
          ">Audited",
          "Seen",
        ]}
        rows={edges}
        key={(_, index) => index}
      >
        {#snippet cells(edge)}
          <td title={edge.source_id}>
            <Name value={callerOf(edge, scope.namespace)} />
            <small class="muted">{edge.source_region}</small>
          </td>
          <td>
            <Name value={destinationOf(edge, scope.namespace)} />
            <small class="muted">{enumText(edge.protocol, "PROTOCOL_")}</small>
          </td>
          <td>
            {#if edge.encrypted}<Badge tone="good">mutual TLS</Badge>{:else}<Badge tone="warning">plaintext</Badge>{/if}
          </td>
          <td class="number">{rate(edge.rate)}</td>
          <td class="number">
            {#if edge.responses}
              {const share = $derived(edge.responses.error_percent)}
              {#if errorTone(share)}<Badge tone={errorTone(share)}>{percent(share)}</Badge>{:else}{percent(share)}{/if}
            {:else if errorsUnknown(edge)}<Badge>unknown</Badge>{:else}–{/if}
          </td>
          <td class="number">
            {#if edge.responses?.p50}{latency(seconds(edge.responses.p50))}, {latency(
                seconds(edge.responses.p99),
              )}{:else}–{/if}
          </td>
          <td class="number">{number(edge.allowed)}</td>
          <td class="number">
            {#if Number(edge.denied)}<Badge tone="bad">{number(edge.denied)}</Badge>{:else}0{/if}
          </td>
          <td class="number">
            {#if Number(edge.audited)}<Badge tone="warning">{number(edge.audited)}</Badge>{:else}0{/if}
          </td>
          <td><Time value={edge.last_seen} /></td>
        {/snippet}
        {#snippet empty()}
          <Empty title="No sidecar has reported a call">
            Sidecars report every 5 to 20 seconds. To start one, see <code>supercluster proxy run --help</code>.
          </Empty>
        {/snippet}
      </Table>
    </Card>
  {/snippet}
</Load>
