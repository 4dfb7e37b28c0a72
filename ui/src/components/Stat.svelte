<!-- A headline number. Put several in an element with the class "grid". -->
<script lang="ts">
  import type { Snippet } from "svelte";

  let { label, value, href, children }: { label: string; value: string | number; href?: string; children?: Snippet } =
    $props();
</script>

<svelte:element this={href ? "a" : "div"} class="stat" {href}>
  <span class="muted">{label}</span>
  <strong>{value}</strong>
  {#if children}<span class="row muted detail">{@render children()}</span>{/if}
</svelte:element>

<style>
  .stat {
    display: grid;
    align-content: start;
    gap: 2px;
    padding: 14px 16px;
    border: 1px solid var(--border);
    border-radius: var(--radius-large);
    background: var(--surface);
    box-shadow: var(--shadow);
    color: inherit;
    text-decoration: none;
  }
  a.stat:hover {
    border-color: var(--accent);
  }
  strong {
    font-size: 26px;
    font-variant-numeric: tabular-nums;
    font-weight: 600;
    line-height: 1.25;
  }
  .detail {
    gap: 4px;
    font-size: 13px;
  }
</style>
