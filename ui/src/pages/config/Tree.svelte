<!-- One level of the tree of entries. Only open folders are rendered, a hundred rows at a time. -->
<script lang="ts">
  import { number } from "../../components/format";
  import Icon from "../../components/Icon.svelte";
  import Name from "../../components/Name.svelte";
  import { href, route } from "../../shell/router.svelte";
  import { childrenOf, type Node } from "./tree";
  import Tree from "./Tree.svelte";

  let { names, nodes, selected }: { names: string[]; nodes: Node[]; selected: string } = $props();

  const step = 100;
  let limit = $state(step);
  let toggled = $state<Record<string, boolean>>({});

  const leadsToSelection = ({ path, entries }: Node): boolean =>
    entries ? selected.startsWith(path) : selected === path;
  const isOpen = (node: Node): boolean => toggled[node.path] ?? (nodes.length === 1 || leadsToSelection(node));
  const shown = $derived(nodes.filter((node, i) => i < limit || leadsToSelection(node)));
</script>

<ul>
  {#each shown as node (node.path)}
    <li>
      {#if node.entries}
        <button class="item" aria-expanded={isOpen(node)} onclick={() => (toggled[node.path] = !isOpen(node))}>
          <Icon path={isOpen(node) ? "M6 9l6 6 6-6" : "M9 6l6 6-6 6"} size={14} />
          <span class="label"><Name value={node.label} /></span>
          <small class="muted">{number(node.entries)}</small>
        </button>
        {#if isOpen(node)}
          <div class="nested"><Tree {names} nodes={childrenOf(names, node.path)} {selected} /></div>
        {/if}
      {:else}
        <a
          class="item"
          href={href(["config", node.path], { q: route.param("q") })}
          aria-current={node.path === selected ? "page" : undefined}
        >
          <Icon path="M14 3H6v18h13V8zM14 3v5h5" size={14} />
          <span class="label"><Name value={node.label} /></span>
        </a>
      {/if}
    </li>
  {/each}
  {#if nodes.length > shown.length}
    <li>
      <button class="item more" onclick={() => (limit += 4 * step)}>
        Show more ({number(nodes.length - shown.length)} left)
      </button>
    </li>
  {/if}
</ul>

<style>
  ul {
    margin: 0;
    padding: 0;
    list-style: none;
  }
  .nested {
    margin-left: 14px;
    padding-left: 3px;
    border-left: 1px solid var(--border);
  }
  /* Deep trees stop indenting, so that their names stay legible. */
  :global(.nested .nested .nested .nested .nested .nested) .nested {
    margin: 0;
    padding: 0;
    border: 0;
  }
  .item {
    display: flex;
    align-items: flex-start;
    justify-content: flex-start;
    gap: 6px;
    width: 100%;
    min-height: 28px;
    padding: 3px 8px;
    border: 0;
    border-radius: var(--radius);
    outline-offset: -2px;
    color: var(--text);
    font-weight: 400;
    line-height: 22px;
    text-align: left;
    text-decoration: none;
    white-space: normal;
  }
  .item :global(svg) {
    flex: none;
    margin-top: 4px;
    color: var(--muted);
  }
  .item:hover {
    background: var(--subtle);
  }
  .item[aria-current] {
    background: var(--accent-soft);
    color: var(--accent);
    font-weight: 550;
  }
  .label {
    flex: 1;
    min-width: 0;
  }
  .more {
    color: var(--accent);
  }
</style>
