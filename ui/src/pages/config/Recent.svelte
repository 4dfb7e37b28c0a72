<script lang="ts">
  import type { Config } from "../../api/types";
  import Card from "../../components/Card.svelte";
  import { enumText } from "../../components/format";
  import Name from "../../components/Name.svelte";
  import Table from "../../components/Table.svelte";
  import Time from "../../components/Time.svelte";
  import { href } from "../../shell/router.svelte";

  let { entries }: { entries: Config[] } = $props();

  const revision = (entry: Config): number => Number(entry.meta?.modify_revision);
  const rows = $derived(entries.toSorted((a, b) => revision(b) - revision(a)).slice(0, 15));
</script>

<Card title="Recently changed" flush>
  <Table
    label="Recently changed"
    columns={["Name", "Format", "Home", "Changed", "Author"]}
    {rows}
    key={(row) => row.name}
  >
    {#snippet cells(row)}
      <td>
        <a href={href(["config", row.name])}><Name value={row.name} /></a>
        {#if row.message}<div class="muted"><small><Name value={row.message} /></small></div>{/if}
      </td>
      <td>{enumText(row.format, "FORMAT_")}</td>
      <td class="nowrap">{row.source?.region}</td>
      <td><Time value={row.time} /></td>
      <td><Name value={row.author} /></td>
    {/snippet}
  </Table>
</Card>
