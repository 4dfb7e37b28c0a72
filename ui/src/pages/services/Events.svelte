<!-- Lists the events of a timeline, newest first. The time of each one links to the state of the service after it. -->
<script lang="ts">
  import { may } from "../../api/access.svelte";
  import type { TimelineEvent, TimelineGap } from "../../api/types";
  import { count } from "../../components/format";
  import Name from "../../components/Name.svelte";
  import { withParams } from "../../shell/router.svelte";
  import { clock, fold } from "./timeline";

  let { name, events, gaps }: { name: string; events: TimelineEvent[]; gaps: TimelineGap[] } = $props();

  const step = 100;
  let limit = $state(step);
  let expanded = $state("");
  let expandedLimit = $state(step);

  const rows = $derived(fold(events));
  // A run grows at its newest end.
  const idOf = (run: TimelineEvent[]): string => JSON.stringify([run[0].type, run[0].name, run.at(-1)?.time]);
</script>

{#snippet entry(event: TimelineEvent)}
  <div class="muted">
    {#if may("discover", "service", name)}
      <a href={withParams({ tab: "timeline", at: event.time })} title="Show the state at {event.time}">
        <time datetime={event.time}>{clock(event.time)}</time>
      </a>
    {:else}
      <time datetime={event.time} title={event.time}>{clock(event.time)}</time>
    {/if}
    · <Name value={[event.type, event.region, event.author].filter(Boolean).join(" · ")} />
  </div>
  <strong><Name value={event.name} /></strong>
  <Name value={[event.description, event.output].filter(Boolean).join(": ")} />
{/snippet}

{#each gaps as { start, end }, i (i)}
  <p class="note warning">No reachable node has a record from {clock(start)} to {clock(end)}.</p>
{/each}
{#if rows.length}
  <!-- svelte-ignore a11y_no_noninteractive_tabindex (the keyboard must be able to scroll it) -->
  <ol class="events" aria-label="Timeline" tabindex="0">
    {#each rows.slice(0, limit) as run, i (i)}
      {const open = $derived(run.length > 1 && expanded === idOf(run))}
      <li>
        {@render entry(run[0])}
        {#if run.length > 1}
          <div>
            <button
              class="small"
              aria-expanded={open}
              onclick={() => ([expanded, expandedLimit] = [open ? "" : idOf(run), step])}
            >
              {count(run.length - 1, "earlier change")}
            </button>
            <span class="muted nowrap">since {clock(run.at(-1)?.time)}</span>
          </div>
        {/if}
        {#if open}
          <ol class="run">
            {#each run.slice(1, expandedLimit + 1) as event, k (k)}<li>{@render entry(event)}</li>{/each}
          </ol>
          {#if run.length > expandedLimit + 1}
            <button class="small" onclick={() => (expandedLimit += step)}>Show more of these</button>
          {/if}
        {/if}
      </li>
    {/each}
  </ol>
{/if}
{#if rows.length > limit}
  <p class="row muted">
    Showing {limit} of {rows.length}. <button class="small" onclick={() => (limit += step)}>Show more</button>
  </p>
{/if}

<style>
  ol {
    display: grid;
    grid-template-columns: minmax(0, 1fr);
    gap: 12px;
    margin: 0;
    padding: 0;
    list-style: none;
  }
  .events {
    max-height: var(--height, none);
    overflow-y: auto;
  }
  .run {
    margin: 8px 0 0 4px;
    padding-left: 16px;
    border-left: 2px solid var(--border);
  }
  a {
    text-decoration: underline;
  }
  li button {
    margin: 4px 4px 0 0;
  }
</style>
