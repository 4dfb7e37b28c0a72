<!-- Shows the workload CA of the region, and its trust in other regions. -->
<script lang="ts">
  import { api } from "../../api/http";
  import { query } from "../../api/query.svelte";
  import type { GetMeshCAResponse } from "../../api/types";
  import Badge from "../../components/Badge.svelte";
  import Card from "../../components/Card.svelte";
  import Empty from "../../components/Empty.svelte";
  import { duration, enumText, number } from "../../components/format";
  import Load from "../../components/Load.svelte";
  import Message from "../../components/Message.svelte";
  import Name from "../../components/Name.svelte";
  import Table from "../../components/Table.svelte";
  import Time from "../../components/Time.svelte";

  const status = query(() => api.get<GetMeshCAResponse>("/mesh/ca"), { poll: 5000 });
</script>

<Load query={status}>
  {#snippet children(ca)}
    {#each ca.warnings as text, index (index)}<p class="note warning"><Message {text} /></p>{/each}
    {#if ca.waiting_for.length}
      <p class="note info">
        The rotation is waiting for <Name value={ca.waiting_for.join(", ")} />.
        {#if ca.deadline}It continues without them <Time value={ca.deadline} />.{/if}
      </p>
    {/if}
    {#if ca.trust_domain}
      <Card title="Workload CA">
        <dl class="facts">
          <dt>Trust domain</dt>
          <dd class="mono"><Name value={ca.trust_domain} /></dd>
          <dt>Lifetime of certificates</dt>
          <dd>{duration(ca.leaf_ttl)}</dd>
          <dt>Proxies with a certificate</dt>
          <dd>{number(ca.proxies)}</dd>
          <dt>Next rotation</dt>
          <dd><Time value={ca.next_rotation} absent="Not scheduled" /></dd>
        </dl>
      </Card>
    {/if}
    <Card title="CA certificates" description="To replace them, run supercluster mesh ca rotate." flush>
      <Table
        label="CA certificates"
        columns={["ID", "State", "Since", "Issuer", "Expires", "Trusted until"]}
        rows={ca.authorities}
        key={(_, index) => index}
      >
        {#snippet cells(authority)}
          {const stage = $derived(enumText(authority.state, "AUTHORITY_STATE_"))}
          <td class="mono"><Name value={authority.id} /></td>
          <td><Badge tone={stage === "active" ? "good" : "neutral"}>{stage}</Badge></td>
          <td><Time value={authority.since} /></td>
          <td><Name value={authority.external ? authority.issuer : "Built-in"} /></td>
          <td><Time value={authority.not_after} /></td>
          <td><Time value={authority.trusted_until} /></td>
        {/snippet}
        {#snippet empty()}
          <Empty title="The region has no workload CA yet">It is created when the first sidecar connects.</Empty>
        {/snippet}
      </Table>
    </Card>
    {#if ca.peers.length}
      <Card title="Other regions" flush>
        <Table
          label="Other regions"
          columns={["Region", "Trust domains", "Roots expire", "Has this region's roots"]}
          rows={ca.peers}
          key={({ region }) => region}
        >
          {#snippet cells(peer)}
            <td class="nowrap">{peer.region}</td>
            <td>
              <Name value={peer.trust_domains.join(", ") || "None"} />
              {#if peer.problem}<p class="muted"><Message text={peer.problem} /></p>{/if}
            </td>
            <td><Time value={peer.not_after} /></td>
            <td>{peer.acknowledged ? "Yes" : "No"}</td>
          {/snippet}
        </Table>
      </Card>
    {/if}
  {/snippet}
</Load>
