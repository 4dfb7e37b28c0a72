<!-- Shows each rule of a role as a sentence. -->
<script lang="ts">
  import Name from "../../components/Name.svelte";
  import type { Rule } from "./rbac";

  let { rules }: { rules: Rule[] } = $props();

  const first = 6;
  let expanded = $state(false);
</script>

<ul>
  {#each expanded ? rules : rules.slice(0, first) as { verbs, kinds, except, names, regions }, index (index)}
    <li>
      <strong>{verbs.includes("*") ? "all verbs" : verbs.join(", ")}</strong>
      <span class="muted">on</span>
      {kinds.includes("*") ? "all kinds" : kinds.join(", ")}
      {#if except}<span class="muted">except</span> {except.join(", ")}{/if}
      {#if names?.length}
        <span class="muted">named</span>
        {#each names as name, position (position)}{position ? ", " : ""}<code><Name value={name} /></code>{/each}
      {/if}
      {#if regions?.length}<span class="muted">only in</span> <Name value={regions.join(", ")} />{/if}
    </li>
  {/each}
</ul>
{#if rules.length > first}
  <button class="small" aria-expanded={expanded} onclick={() => (expanded = !expanded)}>
    {expanded ? "Show fewer rules" : `Show all ${rules.length} rules`}
  </button>
{/if}

<style>
  ul {
    display: grid;
    gap: 4px;
    min-width: 170px;
    margin: 0;
    padding: 0;
    list-style: none;
  }
  li :global(bdi) {
    vertical-align: baseline;
  }
  button {
    margin-top: 6px;
  }
</style>
