<script lang="ts">
  import { api } from "../../api/http";
  import { query } from "../../api/query.svelte";
  import type { ListQuarantineResponse } from "../../api/types";
  import Badge from "../../components/Badge.svelte";
  import Card from "../../components/Card.svelte";
  import Empty from "../../components/Empty.svelte";
  import { number } from "../../components/format";
  import Load from "../../components/Load.svelte";
  import Name from "../../components/Name.svelte";
  import Table from "../../components/Table.svelte";
  import Message from "../../components/Message.svelte";

  const list = query(() => api.get<ListQuarantineResponse>("/federation/quarantine", { limit: 1000 }), { poll: 2000 });

  const remedies: Record<string, string> = {
    collision: "A local record has the same name. Compare the two, then delete the local one with `--no-forward`.",
    "not-home": "The regions disagree about its home. Run `supercluster placement put` with the same home in both.",
    malformed: "A newer or faulty version wrote it. Upgrade this region.",
  };
</script>

<Card title="Quarantine" description="Imported records that are stored, but hidden from clients." flush>
  <Load query={list}>
    {#snippet children({ records, total })}
      {#if Number(total) > records.length}
        <p class="note">These are the first {number(records.length)} of {number(total)} records.</p>
      {/if}
      <Table
        label="Quarantine"
        columns={["Name", "Kind", "Namespace", "From", "Reason"]}
        rows={records}
        key={(_, i) => i}
      >
        {#snippet cells(row)}
          <td><strong><Name value={row.name} /></strong></td>
          <td><Name value={row.kind} /></td>
          <td><Name value={row.namespace} /></td>
          <td><Name value={row.region} /></td>
          <td class="reason">
            <Badge tone="warning">{row.reason}</Badge>
            <div><small class="muted"><Message text={remedies[row.reason] ?? ""} /></small></div>
          </td>
        {/snippet}
        {#snippet empty()}
          <Empty title="Nothing is in quarantine">
            An imported record appears here if it collides with a local one, comes from the wrong home, or is malformed.
          </Empty>
        {/snippet}
      </Table>
    {/snippet}
  </Load>
</Card>

<style>
  .reason {
    min-width: 260px;
  }
</style>
