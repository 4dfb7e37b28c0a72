<!-- A table that renders only the rows in view. It is one tab stop, and the arrow keys move in it. -->
<script lang="ts">
  import { tick } from "svelte";
  import { enumText, number } from "../../components/format";
  import Name from "../../components/Name.svelte";
  import { oldCopies, type Copy } from "../../editor/stale.svelte";
  import { href } from "../../shell/router.svelte";
  import { nodeService, serviceTitle } from "./catalog";
  import Health from "./Health.svelte";
  import type { Row } from "./mirror.svelte";

  /** The table returns to its first row when `filter` changes. */
  let { rows, copies, allNamespaces, filter }: { rows: Row[]; copies: Copy[]; allNamespaces: boolean; filter: string } =
    $props();

  const rowHeight = 40;
  const margin = 6;

  let viewport: HTMLElement;
  let top = $state(0);
  let height = $state(800);
  let focused = $state(0);

  const perPage = $derived(Math.max(1, Math.floor(height / rowHeight) - 1));
  const firstInView = $derived(Math.max(0, Math.min(Math.ceil(top / rowHeight), rows.length - perPage)));
  const start = $derived(Math.max(0, firstInView - margin));
  const end = $derived(Math.min(rows.length, firstInView + perPage + margin));
  const tabStop = $derived(focused >= start && focused < end ? focused : firstInView);

  $effect(() => {
    void filter;
    viewport.scrollTop = top = focused = 0;
  });

  /** Scrolls to a row and focuses its link. */
  export async function focus(index: number): Promise<void> {
    focused = Math.max(0, Math.min(rows.length - 1, index));
    const offset = focused * rowHeight;
    viewport.scrollTop = Math.min(offset, Math.max(viewport.scrollTop, offset + 2 * rowHeight - height));
    top = viewport.scrollTop;
    await tick();
    viewport.querySelector<HTMLElement>(`[aria-rowindex="${focused + 2}"] a`)?.focus();
  }

  function move(event: KeyboardEvent, from: number): void {
    const steps: Record<string, number | undefined> = {
      ArrowDown: 1,
      ArrowUp: -1,
      PageDown: perPage,
      PageUp: -perPage,
      End: rows.length,
      Home: -rows.length,
    };
    const step = steps[event.key];
    if (!step || event.altKey) return;
    event.preventDefault();
    void focus(from + step);
  }
</script>

<p id="service-keys" class="visually-hidden">
  Use the arrow keys, Page Up, Page Down, Home and End to move between rows.
</p>
<div class="viewport" bind:this={viewport} bind:clientHeight={height} onscroll={() => (top = viewport.scrollTop)}>
  <div style:height="{(rows.length + 1) * rowHeight}px">
    <table aria-label="Services" aria-describedby="service-keys" aria-rowcount={rows.length + 1}>
      <thead>
        <tr aria-rowindex="1">
          <th scope="col">Name</th>
          {#if allNamespaces}<th scope="col" class="namespace">Namespace</th>{/if}
          <th scope="col" class={["health", { aged: oldCopies(copies).length }]}>Health</th>
          <th scope="col" class="instances">Instances</th>
          <th scope="col" class="protocol wide">Protocol</th>
          <th scope="col" class="list wide">Regions</th>
          <th scope="col" class="list wide">Tags</th>
        </tr>
      </thead>
      <tbody>
        <tr aria-hidden="true" style:height="{start * rowHeight}px"></tr>
        {#each rows.slice(start, end) as row, i (`${row.namespace}/${row.name}`)}
          <tr aria-rowindex={start + i + 2}>
            <td>
              <a
                href={href(["services", row.name], { namespace: row.namespace })}
                title={row.name}
                tabindex={start + i === tabStop ? 0 : -1}
                onfocus={() => (focused = start + i)}
                onkeydown={(event) => move(event, start + i)}
              >
                <Name value={serviceTitle(row.name)} />
              </a>
              {#if row.consulNames}<small class="muted" title="Consul name">
                  <Name value={row.consulNames} />
                </small>{/if}
            </td>
            {#if allNamespaces}<td title={row.namespace}><Name value={row.namespace} /></td>{/if}
            <td class="health">
              <Health value={row.state} copies={copies.filter(({ region }) => row.homes.includes(region))} />
            </td>
            <td class="instances">
              {#if row.instances}
                {number(row.passing)} of {number(row.instances)}
                <span class="muted">
                  {row.name === nodeService ? "nodes " : ""}passing{row.draining
                    ? `, ${number(row.draining)} draining`
                    : ""}
                </span>
              {:else}
                <span class="muted">–</span>
              {/if}
            </td>
            <td class="wide muted">{row.name === nodeService ? "–" : enumText(row.protocol, "PROTOCOL_")}</td>
            <td class="wide" title={row.regions}><Name value={row.regions} /></td>
            <td class="wide muted" title={row.tags}><Name value={row.tags} /></td>
          </tr>
        {/each}
        <tr aria-hidden="true" style:height="{(rows.length - end) * rowHeight}px"></tr>
      </tbody>
    </table>
  </div>
</div>

<style>
  .viewport {
    max-height: max(320px, 100dvh - 304px);
    overflow: hidden auto;
    overflow-anchor: none;
    scroll-padding-top: 40px;
  }
  table {
    border-collapse: separate;
    border-spacing: 0;
    table-layout: fixed;
  }
  th,
  td {
    height: 40px;
    padding-block: 0;
    overflow: hidden;
    text-overflow: ellipsis;
    white-space: nowrap;
  }
  th {
    position: sticky;
    top: 0;
  }
  td {
    border-top: 1px solid var(--border);
  }
  td :global(bdi) {
    display: inline;
  }
  tbody tr:hover,
  tbody tr:focus-within {
    background: var(--subtle);
  }
  .health {
    width: 136px;
    padding-right: 0;
  }
  .health.aged {
    width: 200px;
  }
  .instances {
    width: 220px;
    font-variant-numeric: tabular-nums;
  }
  .protocol {
    width: 96px;
  }
  .list,
  .namespace {
    width: 16%;
  }
  @media (width <= 1180px) {
    .wide {
      display: none;
    }
    .namespace {
      width: 28%;
    }
  }
  @media (width <= 640px) {
    .instances {
      display: none;
    }
    .health {
      width: 112px;
      padding-left: 0;
    }
  }
</style>
