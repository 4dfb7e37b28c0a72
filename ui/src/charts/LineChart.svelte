<script lang="ts">
  import { linePath, nearest, timeTicks, valueTicks, type Series } from "./scale";

  interface Props {
    title: string;
    /** The time of each value, in milliseconds and in ascending order. */
    times: number[];
    series: Series[];
    format: (value: number) => string;
    /** The value axis reaches at least this far. */
    least: number;
    pointed?: number;
  }
  let { title, times, series, format, least, pointed = $bindable() }: Props = $props();

  const [height, top, bottom, left, right] = [150, 8, 128, 56, 6];
  let width = $state(300);

  const measured = (line: Series): number[] => line.values.filter((value) => value !== null);
  const ticks = $derived(valueTicks(Math.max(least, ...series.flatMap(measured))));
  const to = $derived(times[times.length - 1]);
  const from = $derived(Math.min(times[0], to - 120_000));
  const x = (time: number): number => left + ((time - from) / (to - from)) * (width - left - right);
  const y = (value: number): number => bottom - (value / ticks[ticks.length - 1]) * (bottom - top);

  /** The index of the values in the legend. */
  const shown = $derived(pointed === undefined ? times.length - 1 : nearest(times, pointed));
  const text = (value: number | null): string => (value === null ? "–" : format(value));
  const clock = (time: number): string => new Date(time).toLocaleTimeString("en-GB");

  function describe(line: Series): string {
    const values = measured(line);
    if (!values.length) return `${line.label}: no values.`;
    return `${line.label}: between ${format(Math.min(...values))} and ${format(Math.max(...values))}.`;
  }

  function point(event: PointerEvent & { currentTarget: Element }): void {
    const offset = event.clientX - event.currentTarget.getBoundingClientRect().left;
    pointed = from + ((offset - left) / (width - left - right)) * (to - from);
  }
</script>

<figure bind:clientWidth={width}>
  <figcaption>
    <strong>{title}</strong>
    {#each series as { label, color, dashed, values } (label)}
      <span class="nowrap">
        <i class={{ dashed }} style:color></i> <span class="muted">{label}</span>
        {text(values[shown])}
      </span>
    {/each}
  </figcaption>
  <svg
    role="img"
    aria-label="{title} from {clock(times[0])} to {clock(to)}. {series.map(describe).join(' ')}"
    {height}
    onpointermove={point}
    onpointerdown={point}
    onpointerleave={() => (pointed = undefined)}
  >
    {#each ticks as tick (tick)}
      <line x1={left} x2={width - right} y1={y(tick)} y2={y(tick)} />
      <text x={left - 8} y={y(tick) + 4} text-anchor="end">{format(tick)}</text>
    {/each}
    {#each timeTicks(from, to, Math.floor((width - left) / 70)) as tick (tick)}
      <line x1={x(tick)} x2={x(tick)} y1={bottom} y2={bottom + 4} />
      {#if pointed === undefined}
        <text x={Math.min(x(tick), width - 18)} y={height - 4} text-anchor="middle">{clock(tick).slice(0, 5)}</text>
      {/if}
    {/each}
    {#each series.toReversed() as { label, color, dashed, values } (label)}
      <path d={linePath(values, (i) => x(times[i]), y)} class={{ dashed }} style:stroke={color} />
    {/each}
    {#if pointed !== undefined}
      {const at = $derived(x(times[shown]))}
      <line class="cursor" x1={at} x2={at} y1={top} y2={bottom} />
      <text x={Math.min(at, width - 28)} y={height - 4} text-anchor="middle">{clock(times[shown])}</text>
    {/if}
    {#each series.toReversed() as { label, color, values } (label)}
      {#if values[shown] !== null}<circle cx={x(times[shown])} cy={y(values[shown])} r="3" style:fill={color} />{/if}
    {/each}
  </svg>
</figure>

<style>
  figure {
    min-width: 0;
    margin: 0;
    font-variant-numeric: tabular-nums;
  }
  figcaption {
    display: flex;
    flex-wrap: wrap;
    align-items: baseline;
    gap: 0 12px;
    margin-bottom: 8px;
    font-size: 12.5px;
  }
  strong {
    margin-right: auto;
    font-size: 14px;
  }
  i {
    display: inline-block;
    width: 12px;
    border-top: 2px solid;
    vertical-align: middle;
  }
  i.dashed {
    border-top-style: dashed;
  }
  svg {
    display: block;
    width: 100%;
    overflow: visible;
    touch-action: pan-y;
  }
  line {
    stroke: var(--border);
    shape-rendering: crispEdges;
  }
  .cursor {
    stroke: var(--muted);
  }
  text {
    fill: var(--muted);
    font-size: 11px;
  }
  path {
    fill: none;
    stroke-linecap: round;
    stroke-linejoin: round;
    stroke-width: 1.75;
  }
  path.dashed {
    stroke-dasharray: 4 4;
  }
</style>
