<script lang="ts">
  import { may } from "../../api/access.svelte";
  import { query } from "../../api/query.svelte";
  import { session } from "../../api/session.svelte";
  import Badge from "../../components/Badge.svelte";
  import Card from "../../components/Card.svelte";
  import { cli, scopeFlags } from "../../components/cli";
  import Empty from "../../components/Empty.svelte";
  import Load from "../../components/Load.svelte";
  import Name from "../../components/Name.svelte";
  import Table from "../../components/Table.svelte";
  import { listPlacements } from "../../remote/regions.svelte";
  import { href, scope } from "../../shell/router.svelte";

  const placements = query(() => listPlacements(), { on: ["placement", "namespace", "tenant"] });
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
    <a class="button" href={href(["homes"])}>Show moves</a>
    {#if may("put", "placement")}<a class="button" href={href(["resources", "placement"])}>Edit placements</a>{/if}
  {/snippet}
  <Load query={placements}>
    {#snippet children({ placements: rows })}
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
