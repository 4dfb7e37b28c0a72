<script lang="ts">
  import { untrack } from "svelte";
  import { limitOf } from "../../api/access.svelte";
  import type { Change } from "../../api/changes.svelte";
  import { api, type Params } from "../../api/http";
  import { allowedOnly } from "../../api/lists";
  import { query } from "../../api/query.svelte";
  import { localLabel } from "../../api/session.svelte";
  import type { ListServicesResponse } from "../../api/types";
  import Card from "../../components/Card.svelte";
  import { cli, scopeFlags } from "../../components/cli";
  import Empty from "../../components/Empty.svelte";
  import { count, number } from "../../components/format";
  import Limited from "../../components/Limited.svelte";
  import Load from "../../components/Load.svelte";
  import Page from "../../components/Page.svelte";
  import StaleHome from "../../editor/StaleHome.svelte";
  import StaleNote from "../../editor/StaleNote.svelte";
  import { inScope, route, scope, setParams } from "../../shell/router.svelte";
  import { labels, states } from "./health";
  import { Mirror, serviceOf, toRow } from "./mirror.svelte";
  import Register from "./Register.svelte";
  import ServiceRows from "./ServiceRows.svelte";

  let { allNamespaces }: { allNamespaces: boolean } = $props();

  const where = async () =>
    allNamespaces
      ? { tenant: scope.tenant, all_namespaces: true, allowed_only: true }
      : allowedOnly("service", { ...scope });
  const read = async (params: Params) => api.get<ListServicesResponse>("/services", { ...(await where()), ...params });
  const covers = (change: Change): boolean => (allNamespaces ? change.tenant === scope.tenant : inScope(change));
  const text = $derived(route.param("name").trim().toLowerCase());
  const health = $derived(states.find((state) => state === route.param("health")));

  // The server filters the first rows, until the browser has the whole list.
  const mirror = new Mirror();
  const mirrored = $derived(mirror.rows !== undefined);
  const first = query(
    () => {
      if (mirrored) return undefined;
      const filters = { name_contains: text, health: health && `SERVICE_HEALTH_${health.toUpperCase()}` };
      return read({ ...filters, page_size: 200 });
    },
    { on: (change) => !!serviceOf(change) && covers(change), keep: true },
  );
  const shown = $derived(mirrored || first.data !== undefined);
  let stop: (() => void) | undefined;
  $effect(() => void (shown && untrack(() => (stop ??= mirror.start(where, covers)))));
  $effect(() => () => stop?.());

  const list = $derived.by(() => {
    if (!mirror.rows) return first.data?.counts && { rows: first.data.services.map(toRow), counts: first.data.counts };
    const named = mirror.rows.filter(
      ({ name, consulNames }) => name.includes(text) || consulNames.toLowerCase().includes(text),
    );
    const counts = { total: named.length, passing: 0, warning: 0, critical: 0, empty: 0 };
    for (const { state } of named) counts[state]++;
    return { rows: health ? named.filter(({ state }) => state === health) : named, counts };
  });
  const matching = $derived(list?.counts[health ?? "total"] ?? 0);

  // The age of another region's records grows without a change.
  const federated = $derived.by(() => {
    const local = localLabel();
    return !!(mirror.rows ?? list?.rows)?.some(({ homes }) => homes.some((home) => home !== local));
  });
  const ages = query(() => (federated ? read({ page_size: 1 }) : undefined), { poll: 2000 });
  const copies = $derived(ages.data?.copies ?? first.data?.copies ?? []);

  let table = $state<ServiceRows>();
  const example = $derived(cli("service", "register", "web", "--address", "10.0.0.1", "--port", "8080", scopeFlags()));
</script>

<Page title="Services" description="What is registered in this region and in its peers, and how healthy it is.">
  {#snippet actions()}<Register />{/snippet}
  {#if !allNamespaces}<Limited kind="service" />{/if}
  <StaleHome kinds={["service"]} />
  <StaleNote {copies} />
  <Card flush>
    <div class="row filters" role="search" aria-label="Services">
      <input
        type="search"
        aria-label="Filter by name"
        placeholder="Filter by name"
        maxlength="63"
        spellcheck="false"
        bind:value={() => route.param("name"), (name) => setParams({ name })}
        onkeydown={(event) => event.key === "ArrowDown" && (event.preventDefault(), table?.focus(0))}
      />
      <div class="row states" role="group" aria-label="Health">
        {#each [undefined, ...states] as state (state)}
          <button class="quiet" aria-pressed={state === health} onclick={() => setParams({ health: state })}>
            {state ? labels[state] : "All"}
            {#if list}<span class="count">{number(list.counts[state ?? "total"])}</span>{/if}
          </button>
        {/each}
      </div>
      <label class="row">
        <input type="checkbox" bind:checked={() => allNamespaces, (all) => setParams({ all })} />
        All namespaces
      </label>
    </div>
    {#if !list}
      <Load query={first} />
    {:else if list.rows.length}
      <ServiceRows bind:this={table} rows={list.rows} {copies} {allNamespaces} filter="{health} {text}" />
    {:else if text || health}
      <Empty title="No service matches the filters">
        <button class="small" onclick={() => setParams({ name: "", health: "" })}>Clear the filters</button>
      </Empty>
    {:else if limitOf("service")}
      <Empty title="There are no services that you may list" />
    {:else}
      <Empty title="There are no services in this {allNamespaces ? 'tenant' : 'namespace'}" command={example}>
        A service appears here as soon as you register an instance of it.
      </Empty>
    {/if}
    <p class={["muted", { total: list?.rows.length }]} role="status">
      {#if list && list.rows.length < matching}
        The first {number(list.rows.length)} of {count(matching, "service")}. Use the filters to find others.
      {:else if list}
        <span class={{ "visually-hidden": !matching }}>{count(matching, "service")}</span>
      {/if}
    </p>
  </Card>
</Page>

<style>
  .filters {
    gap: 8px 16px;
    padding: 12px 16px;
    border-bottom: 1px solid var(--border);
  }
  input[type="search"] {
    flex: 1 1 200px;
    max-width: 320px;
  }
  .states {
    flex: 1 1 auto;
    gap: 2px;
  }
  .states button {
    padding-inline: 10px;
  }
  .states button[aria-pressed="true"] {
    background: var(--accent-soft);
    color: var(--accent);
  }
  .count {
    font-variant-numeric: tabular-nums;
    font-weight: 400;
  }
  .total {
    padding: 8px 16px;
    border-top: 1px solid var(--border);
    font-size: 13px;
  }
</style>
