<script lang="ts">
  import { may } from "../../api/access.svelte";
  import { query } from "../../api/query.svelte";
  import { session } from "../../api/session.svelte";
  import { act } from "../../components/action.svelte";
  import Card from "../../components/Card.svelte";
  import Empty from "../../components/Empty.svelte";
  import { count, visible } from "../../components/format";
  import Load from "../../components/Load.svelte";
  import Message from "../../components/Message.svelte";
  import Name from "../../components/Name.svelte";
  import { noun } from "../../editor/kinds";
  import RegionLink from "../../remote/RegionLink.svelte";
  import { isLocal, route, scope, setParams } from "../../shell/router.svelte";
  import { command, discard, readChanges, restore, type LostChange } from "./changes";
  import Versions from "./Versions.svelte";

  const step = 10;
  let limit = $state(step);
  const prefix = $derived(route.param("prefix"));
  const list = query(() => readChanges({ ...scope }, prefix), { poll: 5000 });

  let restoring = $state.raw<LostChange>();
  let discarding = $state<string>();
  // A discard covers a prefix, so its dialog lists all that it can affect.
  const affected = query(() => (discarding === undefined ? undefined : readChanges({ ...scope }, discarding)));

  const mayDiscard = (start: string) => may("delete", "placement", start && `${start}*`);
  const mayRestore = ({ deleted, current, kind, name }: LostChange) =>
    may(deleted ? "delete" : current ? "put" : "create", kind.name, name);

  function askRestore(change: LostChange): void {
    const [where, { kind, name, region, deleted }] = [{ ...scope }, change];
    restoring = change;
    void act({
      title: deleted ? `Delete the ${noun(kind)} ${name} again?` : `Restore the ${noun(kind)} ${name}?`,
      text: `This applies the change of ${region} in all regions. It fails if the record has changed in the meantime.`,
      confirm: deleted ? "Delete" : "Restore",
      destructive: deleted,
      form: versions,
      command: () => command(where, name, "--restore", "--kind", kind.name, "--from", region),
      run: () => restore(where, change),
      done: deleted ? "The record was deleted." : "The record was restored. The change is kept until you discard it.",
    });
  }

  async function askDiscard(start: string): Promise<void> {
    const where = { ...scope };
    discarding = start;
    await act({
      title: start
        ? `Discard the changes whose names start with ${start}?`
        : `Discard all changes in ${where.namespace}?`,
      text: `This deletes those that ${session.user?.region} has set aside, and cannot be undone. A superseded policy that is still in force ends.`,
      confirm: "Discard",
      destructive: true,
      retype: "discard",
      form: names,
      ready: () => !!affected.data,
      command: () => command(where, start, "--discard"),
      run: () => discard(where, start),
      done: "The changes that this region had set aside were discarded.",
    });
    discarding = undefined;
  }
</script>

{#snippet versions()}{#if restoring}<Versions change={restoring} />{/if}{/snippet}

{#snippet names()}
  <Load query={affected}>
    {#snippet children({ rows, total })}
      {const shown = $derived(rows.slice(0, step))}
      {const others = $derived(new Set(rows.map(({ region }) => region).filter((region) => !isLocal(region))))}
      <ul aria-label="Matching changes">
        {#each shown as { kind, name, region }, i (i)}<li>
            <Name value={name} /> <span class="muted">({noun(kind)}, from {region})</span>
          </li>{/each}
        {#if total > shown.length}<li>and {count(total - shown.length, "more change")}</li>{/if}
      </ul>
      {#each others as region (region)}
        <div class="note row">What {region} has set aside must be discarded there. <RegionLink {region} /></div>
      {/each}
    {/snippet}
  </Load>
{/snippet}

<div class="row">
  <input
    type="search"
    aria-label="Filter by prefix"
    placeholder="Filter by prefix"
    maxlength="512"
    bind:value={() => prefix, (prefix) => setParams({ prefix })}
  />
  {#if list.data?.total && mayDiscard(prefix)}<button onclick={() => askDiscard(prefix)}>Discard all</button>{/if}
</div>
{#if list.error && ["not-found", "unsupported"].includes(list.error.kind)}
  <Card flush>
    <Empty title="This namespace has no superseded records"><Message text={list.error.message} /></Empty>
  </Card>
{:else}
  <Load query={list}>
    {#snippet children({ rows, total })}
      {#each rows.slice(0, limit) as row, i (`${i}/${row.kind.name}/${row.name}`)}
        <Card title={visible(row.name)} description={row.kind.title}>
          {#snippet actions()}
            {#if mayRestore(row)}
              {const label = $derived(row.deleted ? "Restore deletion" : "Restore")}
              <button class="small" aria-label="{label}: {row.name}" onclick={() => askRestore(row)}>{label}</button>
            {/if}
            {#if mayDiscard(row.name)}
              <button class="small" aria-label="Discard: {row.name}" onclick={() => askDiscard(row.name)}>
                Discard
              </button>
            {/if}
          {/snippet}
          <Versions change={row} />
        </Card>
      {:else}
        <Card flush>
          <Empty title={prefix ? "No superseded record has this prefix" : "This namespace has no superseded records"}>
            When a region returns after a takeover, the changes that the new home never received appear here.
          </Empty>
        </Card>
      {/each}
      {#if total > Math.min(limit, rows.length)}
        <p class="row muted">
          Showing {Math.min(limit, rows.length)} of {count(total, "change")}.
          {#if rows.length > limit}<button class="small" onclick={() => (limit += step)}>Show more</button>{:else}Enter
            a prefix to find others.{/if}
        </p>
      {/if}
    {/snippet}
  </Load>
{/if}

<style>
  ul {
    margin: 0;
    padding-left: 20px;
  }
</style>
