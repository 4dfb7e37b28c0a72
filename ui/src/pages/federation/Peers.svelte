<script lang="ts">
  import { may } from "../../api/access.svelte";
  import { api } from "../../api/http";
  import { query } from "../../api/query.svelte";
  import type { GetFederationResponse, ListLinksResponse } from "../../api/types";
  import Badge from "../../components/Badge.svelte";
  import Card from "../../components/Card.svelte";
  import { bytes, duration } from "../../components/format";
  import Name from "../../components/Name.svelte";
  import Table from "../../components/Table.svelte";
  import Message from "../../components/Message.svelte";
  import { linkState, linkTones, reachOf } from "../overview/topology";

  let { status }: { status: GetFederationResponse } = $props();

  const mayList = $derived(may("list", "federation"));
  const links = query(() => (mayList ? api.get<ListLinksResponse>("/federation/links") : undefined), { poll: 2000 });
  const rows = $derived(
    status.peers
      .map((peer) => {
        const reach = reachOf(status, peer);
        const link = links.data?.links.find(({ region_id }) => region_id === peer.region?.id);
        return { peer, reach, link, name: peer.region?.name ?? "", state: linkState(peer, reach) };
      })
      .sort((a, b) => a.name.localeCompare(b.name, "en", { numeric: true })),
  );
  const failover: Record<string, string> = { REACH_STATE_SUSPECT: "suspect", REACH_STATE_AWAY: "away: used last" };
</script>

<Card
  title="Peers"
  description="Lag is the time since the copy of a peer's records was last known to be current."
  flush
>
  <Table
    label="Peers"
    columns={["Region", "Link", "Address", ">Round trip", ">Lag", ">Received", ">Sent"]}
    {rows}
    key={({ peer }) => peer.alias}
  >
    {#snippet cells({ peer, reach, link, name, state })}
      <td><strong><Name value={name} /></strong></td>
      <td class="link">
        <div class="row">
          <Badge tone={linkTones[state]}>{peer.link === "up" ? state : peer.link || "down"}</Badge>
          {#if reach?.frozen && reach.state !== "REACH_STATE_AWAY"}
            <Badge tone="warning">frozen: only a fallback</Badge>
          {:else if reach && failover[reach.state]}
            <Badge tone="warning">{failover[reach.state]}</Badge>
          {/if}
        </div>
        {#each [reach?.why, link?.last_error] as text, i (i)}
          {#if text}<div><small class="muted"><Message {text} /></small></div>{/if}
        {/each}
      </td>
      <td class="mono nowrap"><Name value={link?.address || peer.region?.addresses[0] || "–"} /></td>
      <td class="number">{duration(state === "up" ? reach?.round_trip : undefined)}</td>
      <td class="number">{peer.age ? duration(peer.age) : "no data"}</td>
      <td class="number">{link ? bytes(link.bytes_in) : "–"}</td>
      <td class="number">{link ? bytes(link.bytes_out) : "–"}</td>
    {/snippet}
  </Table>
</Card>

<style>
  .link {
    width: 32%;
  }
  .link:has(small) {
    min-width: 240px;
  }
  .number {
    width: 10%;
  }
</style>
