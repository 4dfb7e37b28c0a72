<script lang="ts">
  import { may } from "../../api/access.svelte";
  import { request, segment } from "../../api/http";
  import type { DiscoveryStatus } from "../../api/types";
  import { act } from "../../components/action.svelte";
  import Badge, { type Tone } from "../../components/Badge.svelte";
  import Card from "../../components/Card.svelte";
  import { cli, scopeFlags } from "../../components/cli";
  import { count, duration, number, seconds } from "../../components/format";
  import Message from "../../components/Message.svelte";
  import Name from "../../components/Name.svelte";
  import Table from "../../components/Table.svelte";
  import Time from "../../components/Time.svelte";
  import { href, scope } from "../../shell/router.svelte";

  let { provider }: { provider: DiscoveryStatus } = $props();

  const tones: Record<string, Tone> = { following: "good", failing: "bad", holding: "warning", starting: "info" };
  const sources: Record<string, string> = { kubernetes: "Kubernetes", consul: "Consul", etcd: "etcd", dns: "DNS" };
  const mayWrite = $derived(may("put", "discovery", provider.name));

  function confirmRemovals(): void {
    const { name, held } = provider;
    const body = { ...scope };
    void act({
      title: `Remove ${count(held, "instance")}?`,
      text: `The source of ${name} no longer has them. Check first that the source is right.`,
      confirm: "Remove",
      destructive: true,
      command: () => cli("discovery", "confirm", name, scopeFlags(body)),
      run: () => request("POST", `/discovery-confirm/${segment(name)}`, { body }),
      done: "The held instances were removed.",
    });
  }
</script>

<Card title={provider.name}>
  {#snippet actions()}
    <Badge tone={tones[provider.state]}>{provider.state}</Badge>
    {#if mayWrite && provider.state === "holding"}
      <button class="small" aria-label="Confirm removals of {provider.name}" onclick={confirmRemovals}>
        Confirm removals
      </button>
    {/if}
    {#if may("get", "discovery", provider.name)}
      {const verb = $derived(mayWrite ? "Edit" : "View")}
      <a
        class="button small"
        aria-label="{verb} {provider.name}"
        href={href(["resources", "discovery", provider.name])}
      >
        {verb}
      </a>
    {/if}
  {/snippet}
  <div class="stack">
    {#if provider.error}<p class="note bad"><Message text={provider.error} /></p>{/if}
    {#if provider.held}
      <p class="note warning">
        The guard keeps {count(provider.held, "instance")} that the source no longer has, with their last health.
      </p>
    {/if}
    <div class="grid wide">
      <dl class="facts">
        <dt>Source</dt>
        <dd>{sources[provider.provider] ?? provider.provider}</dd>
        <dt>Imported</dt>
        <dd>{count(provider.instances, "instance")} of {count(provider.services, "service")}</dd>
        {#if provider.registered}
          <dt>Registered</dt>
          <dd>{count(provider.registered, "instance")} in the source</dd>
        {/if}
        <dt>Errors</dt>
        <dd>{number(provider.errors)}</dd>
      </dl>
      <dl class="facts">
        <dt>Lag</dt>
        <dd>
          {#if seconds(provider.lag)}{duration(provider.lag)}{:else if provider.last_contact}Up to date{:else}–{/if}
        </dd>
        <dt>Last contact</dt>
        <dd><Time value={provider.last_contact} absent="None" /></dd>
        <dt>Last change</dt>
        <dd><Time value={provider.last_change} absent="None under this leader" /></dd>
      </dl>
    </div>
    {#if provider.problem_count}
      <Table
        label="Problems of {provider.name}"
        columns={["Object", "Problem"]}
        rows={provider.problems}
        key={(_, i) => i}
      >
        {#snippet cells(row)}
          <td class="mono"><Name value={row.object} /></td>
          <td><Message text={row.reason} /></td>
        {/snippet}
      </Table>
      {#if provider.problem_count > provider.problems.length}
        <p class="muted">Showing {provider.problems.length} of {count(provider.problem_count, "problem")}.</p>
      {/if}
    {/if}
  </div>
</Card>

<style>
  dl {
    grid-template-columns: 96px minmax(0, 1fr);
    align-content: start;
    align-items: baseline;
  }
</style>
