<!-- Draws regions and their links. A link that is not up differs in shape and text, not only in colour. -->
<script lang="ts">
  import { count, duration } from "../../components/format";
  import { complete, votersText } from "./group";
  import { cardHeight, layOut } from "./layout";
  import { linkTones, maxLag, type MapLink, type MapRegion, type Topology } from "./topology";
  import { arrowsOf, rate, type Traffic } from "./traffic";

  let { topology, traffic }: { topology: Topology; traffic?: Traffic } = $props();

  let width = $state(0);
  const layout = $derived(layOut(topology, width));
  const cardWidth = $derived(layout.cardWidth);
  const summary = $derived.by(() => {
    const cut = topology.links.filter(({ state }) => state === "cut").length;
    const links = count(topology.links.length, "link");
    return `Map of ${count(topology.regions.length, "region")} and ${links}, ${cut || "none"} of them cut`;
  });

  function shorten(name: string): string {
    const half = Math.floor(cardWidth / 19);
    return name.length > 2 * half + 1 ? `${name.slice(0, half)}…${name.slice(-half)}` : name;
  }
  const label = ({ state, roundTrip }: MapLink): string =>
    state === "up" && roundTrip !== undefined ? duration(roundTrip) : state;
  const stale = ({ self, lag }: MapRegion): boolean => !self && (lag === undefined || lag > maxLag);

  function detail(region: MapRegion): string {
    if (region.self) return "this region";
    const lag =
      region.lag === undefined
        ? "no data"
        : `lag ${region.lag < 10 ? region.lag.toFixed(1) + " s" : duration(region.lag)}`;
    if (!layout.compact) return lag;
    return `${region.roundTrip === undefined ? region.state : duration(region.roundTrip)} · ${lag}`;
  }
</script>

<div bind:clientWidth={width}>
  {#if width}
    <svg role="img" aria-label={summary} viewBox="0 0 {width} {layout.height}" height={layout.height}>
      {#each layout.links as { link, path } (link.from.id + link.to.id)}
        <path class="link {link.state} {linkTones[link.state]}" d={path} />
      {/each}
      {#each layout.links as { link, x, y } (link.from.id + link.to.id)}
        <g class="label {link.state} {linkTones[link.state]}" transform="translate({x} {y})">
          {#if !layout.compact}
            <rect x="-31" y="-11" width="62" height="22" rx="11" />
            {#if link.state === "cut"}<path d="M-19 -4l8 8m0 -8l-8 8" />{/if}
            <text x={link.state === "cut" ? 7 : 0} y="4">{label(link)}</text>
          {:else if link.state === "cut"}
            <circle r="9" /><path d="M-3.5 -3.5l7 7m0 -7l-7 7" />
          {/if}
        </g>
      {/each}
      {#each arrowsOf(layout, traffic) as { title, text, transform, x, y } (title)}
        <g class="flow">
          <title>{title}</title>
          <path d="M-18 0H18m-6 -4l6 4l-6 4" {transform} />
          <text {x} y={y + 4}>{text}</text>
        </g>
      {/each}
      {#each layout.regions as { region, x, y } (region.id)}
        {const room = $derived(traffic?.capacities.find((one) => one.region === region.name))}
        <g
          class={[
            "region",
            stale(region) ? "bad" : linkTones[region.state],
            { self: region.self, troubled: region.state !== "up" || stale(region) },
          ]}
          transform="translate({x - cardWidth / 2} {y - cardHeight / 2})"
        >
          <title>{region.name}{room ? `: ${rate(room.remaining)} of its capacity left` : ""}</title>
          <rect width={cardWidth} height={cardHeight} rx="10" />
          <text class="name" x={cardWidth / 2} y="19">{shorten(region.name)}</text>
          <text class="detail" x={cardWidth / 2} y="35">{detail(region)}</text>
          {#if room}
            <path class="gauge" d="M12 40.5h{cardWidth - 24}" opacity="0.25" />
            <path class="gauge" d="M12 40.5h{(cardWidth - 24) * (1 - room.remaining / room.capacity)}" />
          {/if}
        </g>
        {#if region.member}
          {const text = $derived(votersText(region.member))}
          {const half = $derived(Math.min(8 + text.length * 2.7, cardWidth / 2))}
          <g class="voters {complete(region.member) ? 'good' : 'bad'}" transform="translate({x} {y - cardHeight / 2})">
            <rect x={-half} y="-10" width={2 * half} height="16" rx="8" />
            <text y="1.5">{text}</text>
          </g>
        {/if}
      {/each}
    </svg>
  {/if}
</div>

<style>
  div {
    min-height: 140px;
    padding-block: 8px;
    border-radius: var(--radius);
    background: radial-gradient(var(--border) 1px, transparent 1px) center / 18px 18px;
  }
  svg {
    display: block;
    width: 100%;
    font-size: 11.5px;
    font-variant-numeric: tabular-nums;
    text-anchor: middle;
  }
  .link {
    fill: none;
    stroke: var(--tone);
    stroke-width: 2;
    stroke-dasharray: 2 6;
    stroke-linecap: round;
  }
  .link.up {
    stroke: color-mix(in srgb, var(--good) 55%, var(--surface));
    stroke-dasharray: none;
  }
  .link.cut {
    stroke-dasharray: 7 7;
  }
  .label :is(rect, circle) {
    fill: var(--soft);
    stroke: var(--tone);
  }
  .label.up rect {
    fill: var(--surface);
    stroke: var(--border-strong);
  }
  .label path {
    stroke: var(--tone);
    stroke-width: 2;
    stroke-linecap: round;
  }
  .label text {
    fill: var(--tone);
    font-weight: 600;
  }
  .label.up text {
    fill: var(--text);
    font-weight: 500;
  }
  .flow path,
  .gauge {
    fill: none;
    stroke: var(--accent);
    stroke-width: 2.5;
  }
  .flow text {
    fill: var(--accent);
    font-weight: 600;
  }
  .voters rect {
    fill: var(--soft);
    stroke: var(--tone);
  }
  .voters text {
    fill: var(--tone);
    font-size: 10px;
    font-weight: 600;
  }
  .self .gauge {
    stroke: #fff;
  }
  .region rect {
    fill: var(--surface);
    stroke: var(--border-strong);
    filter: drop-shadow(0 1px 2px rgb(10 15 30 / 10%));
  }
  .name {
    fill: var(--text);
    font-size: 13px;
    font-weight: 600;
  }
  .detail {
    fill: var(--muted);
  }
  .troubled rect {
    fill: var(--soft);
    stroke: var(--tone);
  }
  .troubled .detail {
    fill: var(--tone);
  }
  .self rect {
    fill: var(--accent-solid);
    stroke: var(--accent-solid);
  }
  .self text {
    fill: #fff;
  }
</style>
