<script lang="ts">
  import type { Snippet } from "svelte";
  import type { ExplainedRecord, ExplainRouteResponse } from "../../api/types";
  import Card from "../../components/Card.svelte";
  import Empty from "../../components/Empty.svelte";
  import Message from "../../components/Message.svelte";
  import Name from "../../components/Name.svelte";
  import Table from "../../components/Table.svelte";
  import { href } from "../../shell/router.svelte";

  let { explained, children }: { explained: ExplainRouteResponse; children: Snippet } = $props();

  const { route, others, settings, warnings, tenant, namespace, result } = $derived(explained);

  /** A policy for a gateway is stored beside it, and one for a tenant in the default namespace. */
  function link({ kind, name }: ExplainedRecord, target: string): string {
    const owner = namespace && !/^(gateway|listener)/.test(target) ? { tenant, namespace } : {};
    return href(["resources", kind, name], target === "tenant" ? { ...owner, namespace: "default" } : owner);
  }
</script>

{#snippet record(value: ExplainedRecord | undefined, target: string = "")}
  {#if value}<a href={link(value, target)}><Name value="{value.kind} {value.name}" /></a>{/if}
{/snippet}

<Card title="Result">
  <div class="stack">
    {#each warnings as warning, i (i)}<p class="note warning"><Message text={warning} /></p>{/each}
    {#if namespace}
      <p class="note info">The gateway assigns this host to the namespace {namespace} of the tenant {tenant}.</p>
    {/if}
    {#if route}
      <dl class="facts">
        <dt>Selected</dt>
        <dd>{@render record(route.record)}</dd>
        <dt>Host</dt>
        <dd><Name value={route.host} /></dd>
        <dt>Matches</dt>
        <dd><Name value={route.matches} /></dd>
        <dt>Goes to</dt>
        <dd><Name value={route.goes_to} /></dd>
        {#if result}
          <dt>Continues as</dt>
          <dd class="mono"><Name value={result} /></dd>
        {/if}
      </dl>
    {:else}
      <Empty title="No route matches, so the response is 404">
        Compare the host and the path with the <a href={href(["traffic"])}>routes of this namespace</a>.
      </Empty>
    {/if}
    {@render children()}
  </div>
</Card>

{#if route}
  <Card title="Policy settings" flush>
    <Table label="Policy settings" columns={["Setting", "Value", "Policy", "Target"]} rows={settings} key={(_, i) => i}>
      {#snippet cells(setting)}
        <td class="mono"><Name value={setting.field} /></td>
        <td class="mono"><Name value={setting.value} /></td>
        <td>{@render record(setting.policy, setting.target)}</td>
        <td><Name value={setting.target} /></td>
      {/snippet}
      {#snippet empty()}<Empty title="No policy applies to this request">The defaults are used.</Empty>{/snippet}
    </Table>
  </Card>
{/if}

{#if others.length}
  <Card title="Other matching routes" description="In order of precedence." flush>
    <Table
      label="Other matching routes"
      columns={["Route", "Host", "Matches", "Goes to"]}
      rows={others}
      key={(_, i) => i}
    >
      {#snippet cells(other)}
        <td>{@render record(other.record)}</td>
        <td><Name value={other.host} /></td>
        <td><Name value={other.matches} /></td>
        <td><Name value={other.goes_to} /></td>
      {/snippet}
    </Table>
  </Card>
{/if}
