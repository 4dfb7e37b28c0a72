<script lang="ts">
  import { api } from "../../api/http";
  import { query } from "../../api/query.svelte";
  import type { DiagnoseResponse } from "../../api/types";
  import Card from "../../components/Card.svelte";
  import Empty from "../../components/Empty.svelte";
  import Load from "../../components/Load.svelte";
  import Name from "../../components/Name.svelte";
  import Table from "../../components/Table.svelte";
  import Expiry from "./Expiry.svelte";

  const doctor = query(() => api.get<DiagnoseResponse>("/doctor"), { poll: 5000 });
  const uses: Record<string, string> = {
    server: "Server (tls.cert)",
    "client-ca": "CA of nodes and clients (tls.client-ca)",
    "identity-ca": "CA of the region's identity",
  };
</script>

<Card title="Node certificates" description="A node loads renewed TLS files without a restart." flush>
  <Load query={doctor}>
    {#snippet children({ members })}
      {const rows = $derived(
        members
          .flatMap(({ member, certificates }) =>
            certificates.map((one) => ({ ...one, node: member?.node?.name ?? "" })),
          )
          .sort((a, b) => (a.not_after ?? "").localeCompare(b.not_after ?? "")),
      )}
      {#each members.filter(({ error }) => error) as { member, error }, i (i)}
        <p class="note warning">
          The certificates of <Name value={member?.node?.name ?? ""} /> are unknown: <Name value={error} />.
        </p>
      {/each}
      <Table label="Node certificates" columns={["Node", "Use", "State", "Expires"]} {rows} key={(_, i) => i}>
        {#snippet cells(row)}
          <td><strong><Name value={row.node} /></strong></td>
          <td class="nowrap">{uses[row.use] ?? row.use}</td>
          <Expiry expires={row.not_after} soon={row.ends_soon} problem={row.problem} />
        {/snippet}
        {#snippet empty()}
          <Empty title="The nodes use no certificates" command="supercluster tls ca --out ./tls">
            Without TLS, the API is available on loopback only. To set it up, start with a CA:
          </Empty>
        {/snippet}
      </Table>
    {/snippet}
  </Load>
</Card>
