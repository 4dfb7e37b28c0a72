<script lang="ts">
  import { may } from "../../api/access.svelte";
  import { api } from "../../api/http";
  import type { GetServiceResponse, Instance } from "../../api/types";
  import { act } from "../../components/action.svelte";
  import Badge from "../../components/Badge.svelte";
  import Card from "../../components/Card.svelte";
  import { cli, scopeFlags } from "../../components/cli";
  import Empty from "../../components/Empty.svelte";
  import Field from "../../components/Field.svelte";
  import { duration, number } from "../../components/format";
  import Name from "../../components/Name.svelte";
  import Table from "../../components/Table.svelte";
  import Time from "../../components/Time.svelte";
  import { href, remoteRegion, route, scope, setParams } from "../../shell/router.svelte";
  import { instanceTitle, nodeService } from "./catalog";
  import { hostPort, maintenanceOf, stateOf } from "./health";
  import Health from "./Health.svelte";
  import Maintenance from "./Maintenance.svelte";
  import Tags from "./Tags.svelte";

  let { name, data }: { name: string; data: GetServiceResponse } = $props();

  const ofNodes = $derived(name === nodeService);
  const text = $derived(route.param("instance").trim().toLowerCase());
  const words = (i: Instance): string =>
    [
      i.id,
      instanceTitle(i),
      i.consul?.name,
      i.node,
      hostPort(i),
      i.region,
      i.zone,
      stateOf(i.health),
      maintenanceOf(i) && "maintenance",
      i.origin?.discovery,
      i.backup && "backup",
      ...i.tags,
    ].join(" ");
  const rows = $derived(text ? data.instances.filter((i) => words(i).toLowerCase().includes(text)) : data.instances);
  const zones = $derived(data.summaries.flatMap(({ source, zones }) => zones.map((zone) => ({ ...zone, source }))));
  const isLocal = (instance: Instance): boolean => instance.region === data.header?.region;

  /** Reports whether an instance is less healthy than its own checks, which only its node can cause. */
  const failsWithNode = (i: Instance): boolean =>
    !!i.node && stateOf(i.health) !== "passing" && i.check_status.every(({ health }) => health !== i.health);

  let seconds = $state(30);

  /** Builds the parts of an action that removes an instance, after the period that `drain` returns. */
  function removal({ id }: Instance, drain: () => string = () => "") {
    const path = `/services/${encodeURIComponent(name)}/instances/${encodeURIComponent(id)}`;
    const flags = (): string[] => [...(drain() ? ["--drain", drain()] : []), ...scopeFlags()];
    return {
      destructive: true,
      command: () =>
        cli("service", "deregister", id.startsWith("-") ? [...flags(), "--", name, id] : [name, id, ...flags()]),
      run: () => api.delete(path, { ...scope, drain: drain() }),
    };
  }

  function drain(instance: Instance): void {
    seconds = 30;
    void act({
      title: `Drain ${instanceTitle(instance)}?`,
      text: "It receives no new requests, and is deregistered when the period ends. Registering it again cancels that.",
      confirm: "Drain",
      form,
      done: "The instance is draining.",
      ...removal(instance, () => `${seconds}s`),
    });
  }

  function deregister(instance: Instance): void {
    void act({
      title: `Deregister ${instanceTitle(instance)}?`,
      text: ofNodes
        ? "The node, all instances on it and their checks are removed at once. To keep them, start maintenance instead."
        : "The instance and its checks are removed at once. To let requests in flight finish, drain it instead.",
      confirm: "Deregister",
      done: `The ${ofNodes ? "node" : "instance"} was deregistered.`,
      ...removal(instance),
    });
  }
</script>

{#snippet form()}
  <Field label="Period in seconds"><input required type="number" min="1" max="3600" bind:value={seconds} /></Field>
{/snippet}

<Card
  title={ofNodes ? "Nodes" : "Instances"}
  description={ofNodes
    ? "Hosts that were registered through the Consul API. An instance is never healthier than its node."
    : "An instance can be changed only in its own region."}
  flush
>
  {#snippet actions()}
    <input
      type="search"
      aria-label={ofNodes ? "Filter the nodes" : "Filter the instances"}
      placeholder={ofNodes ? "Name or address" : "ID, node or tag"}
      bind:value={() => route.param("instance"), (instance) => setParams({ instance })}
    />
  {/snippet}
  <Table
    label={ofNodes ? "Nodes" : "Instances"}
    columns={ofNodes
      ? ["Node", "Health", "Address", "Region", "Metadata", "Actions"]
      : ["ID", "Health", "Address", "Region", "Zone", ">Weight", "Tags and metadata", "Actions"]}
    {rows}
    key={(row) => `${row.region}/${row.id}`}
  >
    {#snippet cells(row)}
      {const maintenance = $derived(maintenanceOf(row))}
      <td class="id">
        <strong title={row.id}><Name value={instanceTitle(row)} /></strong>
        {#if row.node}
          <div><small class="muted">Node <Name value={row.node} /></small></div>
        {/if}
        {#if row.origin}
          <div title="{row.origin.provider}: {row.origin.object}">
            <small class="muted">Imported by <Name value={row.origin.discovery} /></small>
          </div>
        {/if}
        {#if row.consul?.name && row.consul.name !== name}
          <div><small class="muted">Consul name <Name value={row.consul.name} /></small></div>
        {/if}
      </td>
      <td class="nowrap">
        <Health value={stateOf(row.health)} copies={[row.source]} />
        {#if maintenance}
          <div class="maintenance">
            <Badge tone="info">Maintenance</Badge>
            {#if maintenance.output}<div><small class="muted"><Name value={maintenance.output} /></small></div>{/if}
          </div>
        {:else if failsWithNode(row)}
          <div>
            <small><a href={href(["services", nodeService], { instance: row.node })}>Caused by its node</a></small>
          </div>
        {/if}
        {#if row.draining}
          <Badge tone="info">Draining</Badge>
          {#if row.drain_until}<div><small class="muted">Removal <Time value={row.drain_until} /></small></div>{/if}
        {/if}
      </td>
      <td class="nowrap">
        <span class={["mono", { host: hostPort(row).length > 24 }]}><Name value={hostPort(row)} /></span>
        {#if row.sidecar_port}<div><small class="muted">Sidecar port {row.sidecar_port}</small></div>{/if}
        {#if row.proxyless}<div><small class="muted">Proxyless mutual TLS</small></div>{/if}
      </td>
      <td class="nowrap">
        {row.region}
        {#if !isLocal(row) && row.source?.age}<small class="muted">{duration(row.source.age)} old</small>{/if}
      </td>
      {#if !ofNodes}
        <td class="nowrap"><Name value={row.zone || "–"} /></td>
        <td class="number">
          {number(row.weight)}
          {#if row.backup}
            <div><small class="muted nowrap">Backup{row.backup_order ? `, order ${row.backup_order}` : ""}</small></div>
          {/if}
        </td>
      {/if}
      <td><Tags instance={row} /></td>
      <td class="actions">
        {#if isLocal(row) && may("put", "instance", `${name}/${row.id}`)}
          <div class="toggle"><Maintenance instance={row} /></div>
        {/if}
        <!-- A provider would undo the removal of an imported instance. -->
        {#if isLocal(row) && !row.origin && may("delete", "instance", `${name}/${row.id}`)}
          {#if !row.draining && !ofNodes}
            <button class="small" aria-label="Drain {row.id}" onclick={() => drain(row)}>Drain</button>
          {/if}
          <button class="small" aria-label="Deregister {row.id}" onclick={() => deregister(row)}>Deregister</button>
        {/if}
      </td>
    {/snippet}
    {#snippet empty()}
      {#if data.instances.length}
        <Empty title="No {ofNodes ? 'node' : 'instance'} matches the filter">Change or clear the filter.</Empty>
      {:else if remoteRegion()}<Empty title="The copy has no instances of this service" />
      {:else}
        <Empty
          title="This service has no instances"
          command={cli("service", "register", name, "--address", "10.0.0.1", "--port", "8080", scopeFlags())}
        >
          Register one to give clients an endpoint.
        </Empty>
      {/if}
    {/snippet}
  </Table>
</Card>

{#if zones.length}
  <Card title="Summaries" description="Other regions report these numbers. Lookups and proxies do not use them." flush>
    <Table
      label="Summaries"
      columns={["Region", "Zone", ">Instances", ">Serving", ">Age"]}
      rows={zones}
      key={(_, i) => i}
    >
      {#snippet cells(row)}
        <td>{row.source?.region}</td>
        <td><Name value={row.zone || "–"} /></td>
        <td class="number">{number(row.instances)}</td>
        <td class="number">{number(row.serving)}</td>
        <td class="number">{duration(row.source?.age)}</td>
      {/snippet}
    </Table>
  </Card>
{/if}

<style>
  .id :global(bdi) {
    max-width: 22ch;
  }
  .id {
    min-width: 130px;
  }
  .toggle {
    margin-bottom: 4px;
  }
  .maintenance {
    margin-top: 4px;
  }
  .maintenance :global(bdi),
  .host :global(bdi) {
    width: max-content;
    max-width: 17ch;
    white-space: normal;
  }
</style>
