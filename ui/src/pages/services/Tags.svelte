<!-- The tags and metadata of an instance. Many or long ones are shortened until the user expands them. -->
<script lang="ts">
  import type { Instance } from "../../api/types";
  import Badge from "../../components/Badge.svelte";
  import Name from "../../components/Name.svelte";

  let { instance }: { instance: Instance } = $props();

  const maxItems = 6;
  const maxLength = 24;
  let expanded = $state(false);

  const pairs = $derived(Object.entries(instance.metadata).map(([key, value]) => `${key}=${value}`));
  const shorten = (texts: string[]): string[] =>
    texts.slice(0, maxItems).map((text) => (text.length > maxLength ? `${text.slice(0, maxLength)}…` : text));
  const shown = (texts: string[]): string[] => (expanded ? texts : shorten(texts));
  const isLong = (texts: string[]): boolean => texts.length > maxItems || texts.some((text) => text.length > maxLength);
</script>

<div class="row labels">
  {#each shown(instance.tags) as tag, i (i)}<Badge><Name value={tag} /></Badge>{/each}
  {#each shown(pairs) as pair, i (i)}<small class="muted"><Name value={pair} /></small>{/each}
  {#if isLong(instance.tags) || isLong(pairs)}
    <button class="small quiet" aria-expanded={expanded} onclick={() => (expanded = !expanded)}>
      {expanded ? "Show less" : "Show all"}
    </button>
  {/if}
</div>

<style>
  .labels {
    gap: 4px 8px;
  }
  .labels :global(bdi) {
    max-width: 20ch;
    white-space: normal;
  }
</style>
