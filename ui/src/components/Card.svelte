<script lang="ts">
  import type { Snippet } from "svelte";

  interface Props {
    title?: string;
    description?: string;
    /** Removes the padding, for a table. */
    flush?: boolean;
    actions?: Snippet;
    children: Snippet;
  }
  let { title, description, flush = false, actions, children }: Props = $props();
</script>

<section>
  {#if title || actions}
    <header>
      {#if title}
        <div>
          <h2><bdi>{title}</bdi></h2>
          {#if description}<p class="muted">{description}</p>{/if}
        </div>
      {/if}
      {#if actions}<div class="row">{@render actions()}</div>{/if}
    </header>
  {/if}
  <div class={{ padded: !flush, flush }}>{@render children()}</div>
</section>

<style>
  section {
    min-width: 0;
    overflow: clip;
    border: 1px solid var(--border);
    border-radius: var(--radius-large);
    background: var(--surface);
    box-shadow: var(--shadow);
  }
  header {
    display: flex;
    flex-wrap: wrap;
    align-items: center;
    justify-content: space-between;
    gap: 8px 16px;
    padding: 12px 16px;
    border-bottom: 1px solid var(--border);
  }
  p {
    font-size: 13px;
  }
  .padded {
    padding: 16px;
  }
  .flush > :global(.note) {
    margin: 16px;
  }
</style>
