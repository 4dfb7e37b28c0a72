<script lang="ts">
  import { may } from "../../api/access.svelte";
  import { api, ApiError } from "../../api/http";
  import { query } from "../../api/query.svelte";
  import { session } from "../../api/session.svelte";
  import type { ListPlacementsResponse, Placement } from "../../api/types";
  import Badge from "../../components/Badge.svelte";
  import Card from "../../components/Card.svelte";
  import { cli, scopeFlags } from "../../components/cli";
  import Empty from "../../components/Empty.svelte";
  import Load from "../../components/Load.svelte";
  import Name from "../../components/Name.svelte";
  import Table from "../../components/Table.svelte";
  import { href, scope } from "../../shell/router.svelte";

  async function read(): Promise<Placement[]> {
    try {
      return (await api.get<ListPlacementsResponse>("/federation/placements")).placements;
    } catch (error) {
      if (ApiError.from(error).kind === "unsupported") return []; // the region has no identity
      throw error;
    }
  }
  const placements = query(read, { on: ["placement", "namespace", "tenant"] });
  const region = $derived(session.user?.region ?? "");
  const federate = $derived(
    cli("namespace", "federate", scope.namespace, "--home", region, scopeFlags({ tenant: scope.tenant })),
  );
</script>

<Card
  title="Placements"
  description="The home accepts the writes to a name. The longest matching prefix decides."
  flush
>
  {#snippet actions()}
    {#if may("put", "placement")}<a class="button" href={href(["resources", "placement"])}>Edit placements</a>{/if}
  {/snippet}
  <Load query={placements}>
    {#snippet children(rows)}
      <Table label="Placements" columns={["Tenant", "Namespace", "Prefix", "Home", ">Epoch"]} {rows} key={(_, i) => i}>
        {#snippet cells(row)}
          <td><Name value={row.tenant} /></td>
          <td><Name value={row.namespace} /></td>
          <td>
            {#if row.prefix}<code><Name value={row.prefix} /></code>{:else}<span class="muted nowrap">
                whole namespace
              </span>{/if}
          </td>
          <td class="nowrap">
            <Name value={row.home} />
            {#if row.home === region}<Badge tone="info">this region</Badge>{/if}
          </td>
          <td class="number">{row.epoch}</td>
        {/snippet}
        {#snippet empty()}
          <Empty title="No namespace is federated" command={federate}>
            To share a namespace, an operator gives it the same home in every region.
          </Empty>
        {/snippet}
      </Table>
    {/snippet}
  </Load>
</Card>
