<script lang="ts">
  import { maySome } from "../../api/access.svelte";
  import { listAll } from "../../api/http";
  import { listResources, noneTitle } from "../../api/lists";
  import { query } from "../../api/query.svelte";
  import type { ListConfigsResponse } from "../../api/types";
  import Card from "../../components/Card.svelte";
  import { cli, scopeFlags } from "../../components/cli";
  import Empty from "../../components/Empty.svelte";
  import { count } from "../../components/format";
  import Limited from "../../components/Limited.svelte";
  import Load from "../../components/Load.svelte";
  import Page from "../../components/Page.svelte";
  import { findKind } from "../../editor/kinds";
  import { asResource } from "../../editor/read";
  import Overrides from "../../editor/Overrides.svelte";
  import ResourceView from "../../editor/ResourceView.svelte";
  import StaleCopies from "../../editor/StaleCopies.svelte";
  import { href, inScope, navigate, route, scope, setParams } from "../../shell/router.svelte";
  import Recent from "./Recent.svelte";
  import { childrenOf, search } from "./tree";
  import Tree from "./Tree.svelte";

  const name = $derived(route.rest.join("/"));
  const creating = $derived(!name && route.has("new"));
  const editing = $derived(!!name || creating);
  const filter = $derived(route.param("q"));

  async function list(where: { tenant: string; namespace: string }) {
    const rows = (page: ListConfigsResponse) => page.configs.map(asResource);
    const found = await listResources("config", where, (prefix) =>
      listAll("/config", { ...where, prefix, keys_only: true, ignore_overrides: true }, rows),
    );
    return found.flatMap(({ config }) => config ?? []);
  }
  const listable = $derived(maySome("list", "config"));

  const kind = query(() => findKind("config"));
  const entries = query(
    () => (listable ? list({ ...scope }) : undefined),
    // The tree needs only the names, so an edit of a known entry does not read the whole list again.
    {
      on: (change): boolean =>
        change.kind === "config" && inScope(change) && (!editing || change.deleted || !names.includes(change.name)),
    },
  );
  let wasEditing = false;
  $effect(() => {
    if (wasEditing && !editing) entries.refresh();
    wasEditing = editing;
  });

  const names: string[] = $derived((entries.data ?? []).map((entry) => entry.name));
  const nodes = $derived(filter.trim() ? search(names, filter) : childrenOf(names, ""));
</script>

<Page
  title={name || (creating ? "New config entry" : "Configuration")}
  description={editing
    ? undefined
    : "Versioned values for your applications, checked against their format and schemas."}
  trail={editing ? [{ title: "Configuration", href: href(["config"], { q: filter }) }] : []}
>
  {#snippet actions()}
    {#if !creating && maySome("create", "config")}
      <a class={["button", { primary: !editing }]} href={href(["config"], { new: true })}>New entry</a>
    {/if}
  {/snippet}

  <StaleCopies kind="config" rows={entries.data} />
  <Overrides kind="config" {name} />
  {#if !editing}<Limited kind="config" />{/if}
  {#if !editing && !filter && entries.data?.length === 0}
    <Card>
      <Empty
        title={noneTitle("config", "config entries")}
        command={cli("config", "put", "shop/limits.json", '{"limit": 10}', scopeFlags())}
      >
        Create the first one with New entry, or with the CLI.
      </Empty>
    </Card>
  {:else}
    <div class={["columns", { editing }]}>
      <nav aria-label="Config entries">
        <Card flush>
          <div class="search">
            <input
              type="search"
              aria-label="Search entries"
              placeholder="Search by name"
              bind:value={() => filter, (q) => setParams({ q })}
            />
          </div>
          {#if listable === false}
            <p class="muted hint">You may not list the entries of this namespace.</p>
          {:else}
            <Load query={entries}>
              {#if nodes.length}
                <div class="tree">
                  {#key filter}<Tree {names} {nodes} selected={name} />{/key}
                </div>
              {/if}
              <p class="muted hint" role="status">
                {#if filter.trim() && !nodes.length}
                  No name matches. Try a shorter search.
                {:else}
                  {filter.trim() ? count(nodes.length, "match", "matches") : count(names.length, "entry", "entries")}
                {/if}
              </p>
            </Load>
          {/if}
        </Card>
      </nav>
      <div class="stack">
        {#if editing}
          <Load query={kind}>
            {#snippet children(info)}
              {#if info}
                <ResourceView
                  kind={info}
                  {name}
                  asValue
                  oncreated={(at) => navigate(href(["config", at.name], { q: filter }))}
                />
              {/if}
            {/snippet}
          </Load>
        {:else if entries.data?.length}
          <Recent entries={entries.data} />
        {/if}
      </div>
    </div>
  {/if}
</Page>

<style>
  .columns {
    display: grid;
    grid-template-columns: 280px minmax(0, 1fr);
    align-items: start;
    gap: 16px;
  }
  .search {
    padding: 10px;
  }
  input {
    width: 100%;
  }
  .tree {
    max-height: calc(100vh - 290px);
    padding: 6px;
    overflow-y: auto;
    border-top: 1px solid var(--border);
  }
  .hint {
    padding: 8px 14px;
    border-top: 1px solid var(--border);
    font-size: 12.5px;
  }
  @media (width < 1000px) {
    .columns {
      grid-template-columns: minmax(0, 1fr);
    }
    .editing nav {
      display: none;
    }
  }
</style>
