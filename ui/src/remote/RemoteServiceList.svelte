<script lang="ts">
  import { query } from "../api/query.svelte";
  import Card from "../components/Card.svelte";
  import Empty from "../components/Empty.svelte";
  import { count, duration, number } from "../components/format";
  import Limited from "../components/Limited.svelte";
  import Load from "../components/Load.svelte";
  import Name from "../components/Name.svelte";
  import Page from "../components/Page.svelte";
  import Table from "../components/Table.svelte";
  import StaleNote from "../editor/StaleNote.svelte";
  import { serviceTitle } from "../pages/services/catalog";
  import Health from "../pages/services/Health.svelte";
  import { href, route, scope, setParams } from "../shell/router.svelte";
  import { readServices } from "./services";

  let { region }: { region: string } = $props();

  const step = 25;
  let limit = $state(step);
  const text = $derived(route.param("name").trim());
  // A read can take a request for each row, so it is not repeated for every change.
  const list = query(() => readServices(region, { ...scope }, text, limit), { poll: 3000, keep: true });
</script>

<Page title="Services in {region}" description="The health of a service counts only its instances in that region.">
  <div class="row">
    <input
      type="search"
      aria-label="Filter by name"
      placeholder="Filter by name"
      maxlength="63"
      bind:value={() => route.param("name"), (name) => setParams({ name })}
    />
  </div>
  <Limited kind="service" />
  <StaleNote copies={list.data?.rows.map(({ source }) => source)} />
  <Card flush>
    <Load query={list}>
      {#snippet children({ rows })}
        <Table
          label="Services"
          columns={["Name", "Health", ">Passing", ">Age of the copy"]}
          {rows}
          key={(row) => row.name}
        >
          {#snippet cells({ name, source, health })}
            <td><a href={href(["services", name])}><Name value={serviceTitle(name)} /></a></td>
            <td>
              {#if health}<Health value={health.state} copies={[source]} />{:else}<span class="muted">
                  Unknown
                </span>{/if}
            </td>
            <td class="number">{health ? `${number(health.passing)} of ${number(health.instances)}` : "–"}</td>
            <td class="number">{duration(source?.age)}</td>
          {/snippet}
          {#snippet empty()}
            <Empty title={text ? "No service matches the filter" : "The copy has no services to show"}>
              It has only what <Name value={region} /> exports, and only in federated namespaces.
            </Empty>
          {/snippet}
        </Table>
      {/snippet}
    </Load>
  </Card>
  {#if list.data?.more}
    <p class="row muted">
      Showing the first {count(list.data.rows.length, "service")}.
      <button class="small" onclick={() => (limit += step)}>Show more</button>
    </p>
  {/if}
</Page>
