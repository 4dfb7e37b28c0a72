<!-- Shows the changes of a service in the last hour, newest first. -->
<script lang="ts">
  import { api, ApiError } from "../../api/http";
  import { query } from "../../api/query.svelte";
  import type { GetTimelineResponse } from "../../api/types";
  import Card from "../../components/Card.svelte";
  import { cli, scopeFlags } from "../../components/cli";
  import Command from "../../components/Command.svelte";
  import Load from "../../components/Load.svelte";
  import Name from "../../components/Name.svelte";
  import { scope } from "../../shell/router.svelte";

  let { name }: { name: string } = $props();

  const path = $derived(`/timeline/${encodeURIComponent(name)}`);
  const read = (since: string) => api.get<GetTimelineResponse>(path, { ...scope, since, limit: 50 });
  const timeline = query(
    () =>
      read("1h").catch((error: unknown) => {
        // The server rejects the period if it keeps less than an hour.
        if (error instanceof ApiError && error.kind === "invalid") return read("");
        throw error;
      }),
    { poll: 5000 },
  );
  const clock = (time = ""): string => new Date(time).toLocaleTimeString();
</script>

<Card title="Timeline">
  <Load query={timeline}>
    {#snippet children({ events, gaps, since })}
      <div class="stack">
        {#each gaps as { start, end } (start)}
          <p class="note warning">No reachable node has a record from {clock(start)} to {clock(end)}.</p>
        {/each}
        {#if events.length}
          <!-- svelte-ignore a11y_no_noninteractive_tabindex (the keyboard must be able to scroll it) -->
          <ol aria-label="Timeline" tabindex="0">
            {#each [...events].reverse() as event, i (i)}
              <li>
                <div class="muted">
                  <time datetime={event.time} title={event.time}>{clock(event.time)}</time> ·
                  <Name value={[event.type, event.region, event.author].filter(Boolean).join(" · ")} />
                </div>
                <strong><Name value={event.name} /></strong>
                <Name value={[event.description, event.output].filter(Boolean).join(": ")} />
              </li>
            {/each}
          </ol>
        {/if}
        <p class="muted">{events.length ? "Changes" : "No changes"} since {clock(since)}. For older ones, run:</p>
        <Command text={cli("timeline", name, scopeFlags())} />
      </div>
    {/snippet}
  </Load>
</Card>

<style>
  ol {
    display: grid;
    gap: 12px;
    max-height: 480px;
    margin: 0;
    padding: 0;
    overflow-y: auto;
    list-style: none;
  }
</style>
