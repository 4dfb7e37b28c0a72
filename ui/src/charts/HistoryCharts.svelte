<script lang="ts">
  import type { TrafficPoint } from "../api/types";
  import { seconds } from "../components/format";
  import Table from "../components/Table.svelte";
  import { milliseconds, percent, rate } from "./format";
  import LineChart from "./LineChart.svelte";

  let { points }: { points: TrafficPoint[] } = $props();

  const times = $derived(points.map((point) => Date.parse(point.time ?? "")));
  const ms = (duration?: string): number | null => (duration ? 1000 * (seconds(duration) ?? 0) : null);

  /** Returns the percentage of the responses in a status class, such as 5 for 5xx. */
  const share = ({ answers, requests_per_second: all }: TrafficPoint, statusClass: number): number | null =>
    all ? (100 * answers[statusClass - 1]) / all : null;

  const charts = $derived([
    {
      title: "Requests",
      format: rate,
      least: 1,
      series: [{ label: "Rate", color: "var(--series-1)", values: points.map((p) => p.requests_per_second) }],
    },
    {
      title: "Errors",
      format: percent,
      least: 1,
      series: [
        { label: "5xx", color: "var(--bad)", values: points.map((p) => share(p, 5)) },
        { label: "4xx", color: "var(--series-3)", dashed: true, values: points.map((p) => share(p, 4)) },
      ],
    },
    {
      title: "Latency",
      format: milliseconds,
      least: 2,
      series: [
        { label: "p50", color: "var(--series-2)", values: points.map((p) => ms(p.p50)) },
        { label: "p99", color: "var(--series-4)", dashed: true, values: points.map((p) => ms(p.p99)) },
      ],
    },
  ]);
  const lines = $derived(charts.flatMap(({ format, series }) => series.map((line) => ({ ...line, format }))));

  /** The time under the pointer, which all charts mark. */
  let pointed = $state<number>();
  let open = $state(false);
</script>

<div class="grid" style:--column="260px">
  {#each charts as chart (chart.title)}<LineChart {...chart} {times} bind:pointed />{/each}
</div>
<details bind:open>
  <summary class="muted">Show the values as a table</summary>
  {#if open}
    <Table
      label="Traffic history"
      columns={["Time", ...lines.map(({ label }) => `>${label}`)]}
      rows={[...times.keys()].reverse()}
      key={(i) => times[i]}
    >
      {#snippet cells(i)}
        <td class="nowrap">{new Date(times[i]).toLocaleTimeString("en-GB")}</td>
        {#each lines as { label, values, format } (label)}
          <td class="number">{values[i] === null ? "–" : format(values[i])}</td>
        {/each}
      {/snippet}
    </Table>
  {/if}
</details>

<style>
  .grid {
    column-gap: 32px;
  }
  summary {
    width: fit-content;
    font-size: 13px;
    cursor: pointer;
  }
  details[open] summary {
    margin-bottom: 8px;
  }
</style>
