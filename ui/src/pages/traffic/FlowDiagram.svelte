<!-- Draws the flow. Nodes are links, and the edges between two columns are one SVG. -->
<script lang="ts">
  import { percent, rate } from "../../charts/format";
  import { visible } from "../../components/format";
  import Name from "../../components/Name.svelte";
  import { connected, layout, type FlowEdge, type Graph } from "./graph";

  let { graph }: { graph: Graph } = $props();

  const titles = ["Gateways", "Routes", "Services", "Regions"];
  const rowHeight = 58;
  const roles = { active: "served by", standby: "fails over to", down: "no healthy instance in" };

  const { rows, height } = $derived(layout(graph));
  const middle = (id: string): number => ((rows.get(id) ?? 0) + 0.5) * rowHeight;
  const busiest = $derived(Math.max(1, ...graph.edges.flat().map((edge) => edge.rate)));

  let pointed = $state("");
  const lit = $derived(rows.has(pointed) ? connected(graph, pointed) : undefined);
  const faded = ({ from, to }: FlowEdge): boolean => !!lit && !(lit.has(from) && lit.has(to));

  function curve({ from, to }: FlowEdge): string {
    return `M0,${middle(from)}C50,${middle(from)} 50,${middle(to)} 100,${middle(to)}`;
  }

  /** Returns the height of a label, two thirds along its edge. */
  const labelTop = ({ from, to }: FlowEdge): number => middle(from) + 0.77 * (middle(to) - middle(from));

  /** Describes the edges to regions. The table of routes has the others. */
  const regionsText = (id: string): string =>
    graph.edges[2]
      .filter(({ from }) => from === id)
      .map(({ kind, to }) => `${roles[kind]} ${to.replace("region/", "")}`)
      .join(", ");
</script>

<div class="scroll">
  <div class="flow" style:--height="{height * rowHeight}px">
    {#each graph.columns as nodes, column (column)}
      <div>
        <h3>{titles[column]}</h3>
        <ul aria-label={titles[column]}>
          {#each nodes as { id, name, detail, href, tone, traffic } (id)}
            <li style:top="{middle(id)}px">
              <a
                {href}
                class={[tone, { lit: lit?.has(id) }]}
                title={visible([name, detail, regionsText(id)].filter(Boolean).join("\n"))}
                onpointerenter={() => (pointed = id)}
                onpointerleave={() => (pointed = "")}
                onfocus={() => (pointed = id)}
                onblur={() => (pointed = "")}
              >
                <strong><Name value={name} /></strong>
                <span class="number">{traffic ? rate(traffic.requests_per_second) : ""}</span>
                <small class="detail"><Name value={detail} /></small>
                <small class="number errors">
                  {traffic?.error_percent ? `${percent(traffic.error_percent)} 5xx` : ""}
                </small>
                <span class="visually-hidden">{regionsText(id)}</span>
              </a>
            </li>
          {/each}
        </ul>
      </div>
      {#if graph.edges[column]}
        <div class="edges" aria-hidden="true">
          <svg viewBox="0 0 100 {height * rowHeight}" preserveAspectRatio="none">
            {#each graph.edges[column] as edge, i (i)}
              <path
                d={curve(edge)}
                class={[edge.kind, { faded: faded(edge) }]}
                stroke-width={1.25 + 8 * (edge.rate / busiest)}
              />
            {/each}
          </svg>
          {#each graph.edges[column] as edge, i (i)}
            {#if edge.label && !faded(edge)}<span class="weight" style:top="{labelTop(edge)}px">{edge.label}</span>{/if}
          {/each}
        </div>
      {/if}
    {/each}
  </div>
</div>
<p class="row muted legend">
  <span><i class="active"></i> In use; wider with more requests</span>
  <span><i class="standby"></i> Failover or copies</span>
  <span><i class="down"></i> No healthy instance</span>
</p>

<style>
  .scroll {
    overflow-x: auto;
    padding: 12px 16px 4px;
  }
  .flow {
    display: grid;
    grid-template-columns: 3fr 1.6fr 4.6fr 2.4fr 4.6fr 3fr 3fr;
    align-items: end;
    min-width: 880px;
  }
  h3 {
    margin-bottom: 2px;
    color: var(--muted);
    font-size: 12px;
    font-weight: 550;
  }
  ul,
  .edges {
    position: relative;
    height: var(--height);
    margin: 0;
    padding: 0;
    list-style: none;
  }
  li {
    position: absolute;
    width: 100%;
    translate: 0 -50%;
  }
  a {
    display: grid;
    grid-template-columns: minmax(0, 1fr) auto;
    align-content: center;
    gap: 0 8px;
    height: 48px;
    padding: 0 10px;
    border: 1px solid var(--tone, var(--border-strong));
    border-radius: var(--radius);
    background: var(--soft, var(--surface));
    color: var(--text);
    line-height: 18px;
    text-decoration: none;
  }
  a.lit {
    border-color: var(--tone, var(--accent));
    background: var(--soft, var(--accent-soft));
  }
  strong,
  .detail {
    overflow: hidden;
    text-overflow: ellipsis;
    white-space: nowrap;
  }
  .detail {
    color: var(--tone, var(--muted));
  }
  .errors {
    color: var(--bad);
  }
  svg {
    position: absolute;
    width: 100%;
    height: 100%;
  }
  path {
    fill: none;
    stroke: currentColor;
    opacity: 0.6;
    vector-effect: non-scaling-stroke;
  }
  .active {
    color: var(--series-1);
  }
  .standby {
    border-top-style: dashed;
    color: var(--muted);
    stroke-dasharray: 4 4;
  }
  .down {
    border-top-style: dotted;
    color: var(--bad);
    stroke-dasharray: 2 3;
  }
  path.down {
    opacity: 1;
  }
  path.faded {
    opacity: 0.1;
  }
  .weight {
    position: absolute;
    left: 66%;
    padding: 0 6px;
    border: 1px solid var(--border-strong);
    border-radius: 10px;
    background: var(--surface);
    font-size: 11.5px;
    white-space: nowrap;
    translate: -50% -50%;
  }
  .legend {
    gap: 4px 20px;
    padding: 4px 16px 12px;
    font-size: 12.5px;
  }
  i {
    display: inline-block;
    width: 18px;
    border-top: 2px solid;
    vertical-align: middle;
  }
</style>
