<!-- Draws the service graph. The table beside it has the same facts for screen readers. -->
<script lang="ts">
  import { rate } from "../../charts/format";
  import { count } from "../../components/format";
  import { withParams } from "../../shell/router.svelte";
  import { anonymous, labelOf, toneOf, tones, type Link } from "./edges";
  import { box, layout } from "./layout";

  let { links, selected }: { links: Link[]; selected: string } = $props();

  const id = $props.id();
  const drawing = $derived(layout(links));
  const busiest = $derived(Math.max(0.001, ...drawing.lines.map(({ link }) => link.rate)));
  const shorten = (name: string): string => (name.length > 19 ? `${name.slice(0, 9)}…${name.slice(-9)}` : name);
  const legend = [
    { tone: "good", text: "Under 1% errors" },
    { tone: "warning", text: "From 1%, or audited calls" },
    { tone: "bad", text: "From 5%, or denied calls" },
    { tone: "neutral", text: "Errors unknown" },
    { tone: "neutral plain", text: "Not encrypted" },
  ];
</script>

{#snippet service(name: string, x: number, y: number)}
  <g transform="translate({x},{y})" class={{ selected: name === selected, plain: name === anonymous }}>
    <title>{name}</title>
    <rect width={box.width} height={box.height} rx="7" />
    <text x={box.width / 2} y={box.height / 2}>{shorten(name)}</text>
  </g>
{/snippet}

<!-- svelte-ignore a11y_no_noninteractive_tabindex (the keyboard must be able to scroll it) -->
<div class="scroll" role="group" aria-label="Diagram of the calls" tabindex="0">
  <svg viewBox="0 0 {drawing.width} {drawing.height}" width={drawing.width} style:min-width="{0.75 * drawing.width}px">
    {#each tones as tone (tone)}
      <marker
        id="{id}-{tone}"
        class={tone}
        markerUnits="userSpaceOnUse"
        markerWidth="10"
        markerHeight="10"
        refX="9"
        refY="5"
        orient="auto-start-reverse"
      >
        <polygon points="0,0 10,5 0,10" />
      </marker>
    {/each}
    {#each drawing.lines as { link, path, reversed } (`${link.from} ${link.to}`)}
      {const arrow = $derived(`url(#${id}-${toneOf(link)})`)}
      <path
        d={path}
        class={[toneOf(link), { plain: !link.encrypted }]}
        stroke-width={1.25 + 1.75 * Math.sqrt(link.rate / busiest)}
        marker-start={reversed ? arrow : undefined}
        marker-end={reversed ? undefined : arrow}
      >
        <title>
          {link.from} to {link.to}: {rate(link.rate)}, {labelOf(link)}, {link.denied} denied, {link.audited} audited
        </title>
      </path>
    {/each}
    {#each drawing.lines as { link, label } (`${link.from} ${link.to}`)}
      {#if label}<text class="measure {toneOf(link)}" x={label.x} y={label.y}>{labelOf(link)}</text>{/if}
    {/each}
    {#each drawing.boxes as { name, x, y } (name)}
      {#if name === anonymous || name.includes("/")}
        {@render service(name, x, y)}
      {:else}
        <a href={withParams({ service: name === selected ? "" : name })} aria-label="Calls of {name}">
          {@render service(name, x, y)}
        </a>
      {/if}
    {/each}
  </svg>
</div>
<div class="row muted legend">
  {#each legend as { tone, text } (text)}
    <span>
      <svg width="26" height="8" aria-hidden="true"><path d="M0,4H26" class={tone} stroke-width="2" /></svg>
      {text}
    </span>
  {/each}
  <span>Labels show errors and p99 latency.</span>
  {#if drawing.lines.length < links.length}
    <span>
      Showing {drawing.lines.length} of {count(links.length, "link")}: those with problems first, then the busiest.
      Select a service to see its calls.
    </span>
  {/if}
</div>

<style>
  .scroll {
    overflow-x: auto;
  }
  .scroll svg {
    display: block;
    max-width: 100%;
    margin: auto;
  }
  path {
    fill: none;
    stroke: var(--tone);
  }
  polygon {
    fill: var(--tone);
  }
  path.plain,
  .plain rect {
    stroke-dasharray: 5 4;
  }
  rect {
    fill: var(--subtle);
    stroke: var(--border-strong);
  }
  a {
    text-decoration: none;
  }
  a:hover rect,
  .selected rect {
    fill: var(--accent-soft);
    stroke: var(--accent);
  }
  text {
    fill: var(--text);
    font-size: 13px;
    text-anchor: middle;
    dominant-baseline: central;
  }
  .measure {
    fill: var(--tone);
    stroke: var(--surface);
    stroke-width: 4px;
    paint-order: stroke;
    font-size: 11px;
  }
  .legend {
    gap: 4px 20px;
    margin-top: 8px;
    font-size: 13px;
  }
  .legend svg {
    display: inline-block;
  }
</style>
