<!-- Lists the resources that configure proxies, with the number of proxies that have applied each. -->
<script lang="ts">
  import { api } from "../../api/http";
  import { policyKinds } from "../../api/policies";
  import { query } from "../../api/query.svelte";
  import type { ListTrafficStatusResponse, TrafficStatus } from "../../api/types";
  import Badge, { type Tone } from "../../components/Badge.svelte";
  import Card from "../../components/Card.svelte";
  import Empty from "../../components/Empty.svelte";
  import { count, enumText, number } from "../../components/format";
  import Load from "../../components/Load.svelte";
  import Message from "../../components/Message.svelte";
  import Name from "../../components/Name.svelte";
  import Table from "../../components/Table.svelte";
  import StaleHome from "../../editor/StaleHome.svelte";
  import { href, route, scope, setParams, withParams } from "../../shell/router.svelte";
  import { proxyHref } from "./proxy";

  const page_token = $derived(route.param("after"));
  const delivery = query(
    () => api.get<ListTrafficStatusResponse>("/traffic/status", { ...scope, page_size: 1000, page_token }),
    { poll: 2000 },
  );

  /** The tone of each state, with the most urgent first. */
  const tones: Record<string, Tone> = {
    rejected: "bad",
    "rolled back": "warning",
    conflict: "warning",
    "target missing": "warning",
    pending: "info",
    "rolling out": "info",
    applied: "good",
    accepted: "neutral",
    ended: "neutral",
  };
  const stateOf = (status: TrafficStatus): string => enumText(String(status.state), "TRAFFIC_STATE_");
  const urgency = (status: TrafficStatus): number => Object.keys(tones).indexOf(stateOf(status));

  const filter = $derived(route.param("q").trim().toLowerCase());
  const rows = $derived(
    (delivery.data?.statuses ?? [])
      .filter(({ kind, name }) => `${kind} ${name}`.includes(filter))
      .sort((a, b) => urgency(a) - urgency(b)),
  );

  const notes = ({ rollout, conflicts, unconfirmed, warnings }: TrafficStatus): string[] =>
    [
      rollout,
      conflicts.length ? `conflicts with ${conflicts.join(", ")}` : "",
      unconfirmed?.length ? `not confirmed by ${unconfirmed.join(", ")}: no sidecar or gRPC server is connected` : "",
      ...warnings,
    ].filter(Boolean);
</script>

<StaleHome kinds={["route", "gateway", "intention", ...policyKinds]} />

<Card
  title="Resources"
  description="Whether the proxies have the routes, gateways and policies of this namespace."
  flush
>
  {#snippet actions()}
    <input
      type="search"
      aria-label="Filter resources"
      placeholder="Kind or name"
      value={route.param("q")}
      oninput={(event) => setParams({ q: event.currentTarget.value })}
    />
  {/snippet}
  <Load query={delivery}>
    {#snippet children({ silent_nodes, next_page_token })}
      {#if silent_nodes.length}
        <p class="note warning">The proxies of {silent_nodes.join(", ")} are not counted: no response.</p>
      {/if}
      {#if next_page_token || page_token}
        <p class="note">
          The list and its filter cover 1,000 resources at a time.
          {#if page_token}<a href={withParams({ after: "" })}>First page</a>{/if}
          {#if next_page_token}<a href={withParams({ after: next_page_token })}>Next page</a>{/if}
        </p>
      {/if}
      <Table
        label="Delivery"
        columns={["Name", "Kind", "State", ">Applied", "Details"]}
        {rows}
        key={(s) => `${s.kind}/${s.name}`}
      >
        {#snippet cells(status)}
          {const { kind, name, clients, applied, rejections } = $derived(status)}
          <td><a href={href(["resources", kind, name])}><Name value={name} /></a></td>
          <td>{kind}</td>
          <td><Badge tone={tones[stateOf(status)]}>{stateOf(status)}</Badge></td>
          <td class="number">{clients ? `${number(applied)} of ${number(clients)}` : "no proxies"}</td>
          <td class="details">
            {#each rejections.slice(0, 3) as { proxy, type, resource, reason }, i (i)}
              <p>
                {#if proxy === "(hidden)"}A proxy{:else}<a href={proxyHref(proxy)}><Name value={proxy} /></a>{/if}
                rejected the {type}
                <Name value={resource} />:
              </p>
              <pre class="muted"><Name value={reason} /></pre>
            {/each}
            {#if rejections.length > 3}<p>At least {count(rejections.length - 3, "more rejection")}.</p>{/if}
            {#each notes(status) as note, i (i)}<p class="muted"><Message text={note} /></p>{/each}
          </td>
        {/snippet}
        {#snippet empty()}
          {#if filter}
            <Empty title="No resource matches">Try a part of a kind or a name.</Empty>
          {:else}
            <Empty title="Nothing in this namespace configures proxies">
              <a href={href(["traffic"])}>Add a route</a> to begin.
            </Empty>
          {/if}
        {/snippet}
      </Table>
    {/snippet}
  </Load>
</Card>

<style>
  .details {
    width: 50%;
    min-width: 280px;
  }
  .details :global(bdi) {
    max-width: 72ch;
  }
</style>
