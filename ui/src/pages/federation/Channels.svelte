<script lang="ts">
  import { api } from "../../api/http";
  import { query } from "../../api/query.svelte";
  import type { ChannelStatus, ListChannelsResponse, Term } from "../../api/types";
  import Badge, { type Tone } from "../../components/Badge.svelte";
  import Card from "../../components/Card.svelte";
  import Empty from "../../components/Empty.svelte";
  import { bytes, duration, number, seconds } from "../../components/format";
  import Load from "../../components/Load.svelte";
  import Name from "../../components/Name.svelte";
  import Table from "../../components/Table.svelte";
  import { maxLag } from "../overview/topology";

  const list = query(() => api.get<ListChannelsResponse>("/federation/channels"), { poll: 1000 });
  const key = ({ region_id, channel }: ChannelStatus): string => `${region_id}/${channel?.id}`;

  function stateOf(row: ChannelStatus): [string, Tone] {
    if (row.withdrawn) return ["withdrawn", "neutral"];
    if (row.resyncing) return ["snapshot", "info"];
    if (row.walking) return ["filling", "info"];
    if (!row.via) return ["no link", "bad"];
    return (seconds(row.age) ?? Infinity) > maxLag ? ["stale", "warning"] : ["following", "good"];
  }

  /** Writes a term as the flag --select does. */
  const termText = ({ namespace, kind, name, exact }: Term): string =>
    `${namespace && `${namespace}/`}${kind || "*"}${name && `${exact ? "=" : ":"}${name}`}`;
</script>

<Load query={list}>
  {#snippet children({ channels })}
    <Card
      title="Imported"
      description="Behind counts the changes that the source has and this region has yet to apply."
      flush
    >
      <Table
        label="Imported channels"
        columns={["Region", "Class", "Channel", "State", "Route", ">Records", ">Sequence", ">Behind", ">Lag"]}
        rows={channels.filter(({ own }) => !own)}
        {key}
      >
        {#snippet cells(row)}
          {const [state, tone] = $derived(stateOf(row))}
          <td><strong><Name value={row.region} /></strong></td>
          <td>{row.channel?.class}</td>
          <td><Name value={row.channel?.name ?? ""} /></td>
          <td><Badge {tone}>{state}</Badge></td>
          <td class="nowrap"><Name value={row.via === row.region ? "direct" : row.via ? `via ${row.via}` : "–"} /></td>
          <td class="number">{number(row.records)}</td>
          <td class="number">{number(row.sequence)}</td>
          <td class="number">{number(Math.max(0, Number(row.head_sequence) - Number(row.sequence)))}</td>
          <td class="number lag">{duration(row.age)}</td>
        {/snippet}
        {#snippet empty()}
          <Empty title="Nothing has been received from another region">Check the links on the Peers tab.</Empty>
        {/snippet}
      </Table>
    </Card>
    <Card title="Exported" description="What this region offers to its peers." flush>
      <Table
        label="Exported channels"
        columns={["Class", "Channel", "Selects", "Audience", ">Records", ">Sequence", ">Log size"]}
        rows={channels.filter(({ own }) => own)}
        {key}
      >
        {#snippet cells(row)}
          <td>{row.channel?.class}</td>
          <td>
            <Name value={row.channel?.name ?? ""} />
            {#if row.walking}<Badge tone="info">filling</Badge>{/if}
          </td>
          <td><Name value={row.channel?.selector.map(termText).join(", ") || "everything"} /></td>
          <td><Name value={row.channel?.audience.join(", ") || "every peer"} /></td>
          <td class="number">{number(row.records)}</td>
          <td class="number">{number(row.sequence)}</td>
          <td class="number">{bytes(row.log_bytes)}</td>
        {/snippet}
        {#snippet empty()}
          <Empty title="This region exports nothing" command="supercluster federation channel put all --class services">
            Create a channel for each class that peers should receive.
          </Empty>
        {/snippet}
      </Table>
    </Card>
  {/snippet}
</Load>

<style>
  .lag {
    width: 96px;
  }
</style>
