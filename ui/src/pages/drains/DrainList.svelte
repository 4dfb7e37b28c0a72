<script lang="ts">
  import { maySome } from "../../api/access.svelte";
  import { api } from "../../api/http";
  import { query } from "../../api/query.svelte";
  import type { ListDrainsResponse } from "../../api/types";
  import Badge from "../../components/Badge.svelte";
  import Card from "../../components/Card.svelte";
  import Empty from "../../components/Empty.svelte";
  import Load from "../../components/Load.svelte";
  import Name from "../../components/Name.svelte";
  import Page from "../../components/Page.svelte";
  import Table from "../../components/Table.svelte";
  import Time from "../../components/Time.svelte";
  import { href } from "../../shell/router.svelte";
  import Buttons from "./Buttons.svelte";
  import { placeOf, stateTones, typeOf } from "./drain";
  import type { Order } from "./DrainDialog.svelte";

  let { order }: { order: Order } = $props();

  const list = query(() => api.get<ListDrainsResponse>("/drains"), { poll: 1000 });
</script>

<Page title="Drains" description="A drain moves traffic away from a region or a zone, as before maintenance.">
  {#snippet actions()}
    {#if maySome("admin", "region")}<button class="primary" onclick={() => order("drain")}>Start a drain</button>{/if}
  {/snippet}
  {#if list.data && list.error}
    <p class="note warning">The list could not be updated: {list.error.message}.</p>
  {/if}
  <Card flush>
    <Load query={list}>
      {#snippet children({ drains })}
        <Table
          label="Drains"
          columns={["Place", "Type", "State", ">Drained", "Started", "By", "Actions"]}
          rows={drains}
          key={({ id }) => id}
        >
          {#snippet cells(drain)}
            <td><a href={href(["drains", drain.id])}><Name value={placeOf(drain)} /></a></td>
            <td>{typeOf(drain)}</td>
            <td>
              <Badge tone={stateTones[drain.state]}>{drain.state}</Badge>
              {#if drain.pending.length}<small class="muted">not confirmed by {drain.pending.join(", ")}</small>{/if}
            </td>
            <td class="number">{drain.percent}%</td>
            <td><Time value={drain.issued} /></td>
            <td><Name value="{drain.principal} in {drain.author}" /></td>
            <td class="actions"><Buttons {drain} {order} small /></td>
          {/snippet}
          {#snippet empty()}
            <Empty title="Nothing has been drained">The current drains and the last ten reports appear here.</Empty>
          {/snippet}
        </Table>
      {/snippet}
    </Load>
  </Card>
</Page>
