<!-- Shows the changes of a service in a period, and its state at a point in time. The service may have been deleted. -->
<script lang="ts">
  import { may } from "../../api/access.svelte";
  import type { TimelineEvent } from "../../api/types";
  import Card from "../../components/Card.svelte";
  import { cli, scopeFlags } from "../../components/cli";
  import Command from "../../components/Command.svelte";
  import Field from "../../components/Field.svelte";
  import { count, inputTime } from "../../components/format";
  import Load from "../../components/Load.svelte";
  import { route, scope, setParams } from "../../shell/router.svelte";
  import Events from "./Events.svelte";
  import PastState from "./PastState.svelte";
  import { clock, followTimeline, types } from "./timeline";

  let { name }: { name: string } = $props();

  const periods: Record<string, string> = {
    "15m": "Last 15 minutes",
    "1h": "Last hour",
    "6h": "Last 6 hours",
    all: "All that is kept",
    custom: "Between…",
  };
  const limits = { since: "starts with the oldest record", until: "ends now" };
  const period = $derived(Object.keys(periods).find((id) => id === route.param("time")) ?? "1h");
  const since = $derived(period === "custom" ? route.param("since") : period === "all" ? "" : period);
  const until = $derived(period === "custom" ? route.param("until") : "");
  const at = $derived(route.param("at"));

  const range = $derived(`${since} ${until}`);
  let loaded = $state.raw({ range: "", pages: 1 });
  const pages = $derived(loaded.range === range ? loaded.pages : 1);
  const timeline = followTimeline(() => ({ ...scope, name, since, until, pages }));

  const type = $derived(route.param("type"));
  const text = $derived(route.param("q").trim().toLowerCase());
  const matches = (event: TimelineEvent): boolean =>
    (!type || event.type === type) &&
    [event.name, event.region, event.author, event.description, event.output].some((part) =>
      part.toLowerCase().includes(text),
    );
</script>

{#snippet time(label: string, param: string)}
  <Field {label}>
    <input
      type="datetime-local"
      step="1"
      max="9999-12-31T23:59"
      value={inputTime(route.param(param), "seconds")}
      onchange={({ currentTarget: { value } }) => setParams({ [param]: value && (new Date(value).toJSON() ?? "") })}
    />
  </Field>
{/snippet}

<Card>
  <search class="grid" aria-label="Timeline filters">
    <Field label="When">
      <select bind:value={() => period, (time) => setParams({ time, since: "", until: "" })}>
        {#each Object.entries(periods) as [id, title] (id)}<option value={id}>{title}</option>{/each}
      </select>
    </Field>
    {#if period === "custom"}{@render time("From", "since")}{@render time("Until", "until")}{/if}
    <Field label="Type">
      <select bind:value={() => type, (value) => setParams({ type: value })}>
        {#each new Set(["", ...types, type]) as value (value)}<option {value}>{value || "Any"}</option>{/each}
      </select>
    </Field>
    <Field label="Contains">
      <input
        type="search"
        placeholder="Name, region or author"
        bind:value={() => route.param("q"), (q) => setParams({ q })}
      />
    </Field>
    {#if may("discover", "service", name)}{@render time("Show the state at", "at")}{/if}
  </search>
</Card>

{#if at}<PastState {name} {at} />{/if}

<Card title="Changes" description="Repeated changes of one region, instance or split share a row.">
  <Load query={timeline}>
    {#snippet children(all)}
      {const events = $derived(all.events.filter(matches))}
      {const from = $derived(all.clamped.includes("since") ? "" : since)}
      {const to = $derived(all.clamped.includes("until") ? "" : until)}
      <div class="stack">
        {#if timeline.error}<p class="note warning">The list could not be updated: {timeline.error.message}.</p>{/if}
        {#if period === "custom" && all.clamped.length}
          <p class="note info">
            The period is limited to what is kept, so it {all.clamped.map((end) => limits[end]).join(" and ")}.
          </p>
        {/if}
        <Events {name} {events} gaps={all.gaps} />
        <p class="row muted">
          {type || text ? `${events.length} of ` : ""}{count(all.events.length, "change")}
          from {clock(all.since)} until {to ? clock(to) : "now"}.
          {#if all.truncated}
            The period may have older ones.
            <button class="small" onclick={() => (loaded = { range, pages: all.pages + 1 })}>Load older changes</button>
          {/if}
        </p>
        <Command text={cli("timeline", name, !!from && ["--since", from], !!to && ["--until", to], scopeFlags())} />
      </div>
    {/snippet}
  </Load>
</Card>

<style>
  search {
    --column: 220px;
    gap: 12px;
  }
</style>
