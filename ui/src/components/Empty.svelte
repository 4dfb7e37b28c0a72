<script lang="ts">
  import type { Snippet } from "svelte";
  import Command from "./Command.svelte";

  /** The children say what to do next, and `command` does it. */
  let { title, command, children }: { title: string; command?: string; children?: Snippet } = $props();
</script>

<div class="empty">
  <strong>{title}</strong>
  {#if children}<p class="muted">{@render children()}</p>{/if}
  {#if command}<div class="command"><Command text={command} /></div>{/if}
</div>

<style>
  .empty {
    display: grid;
    grid-template-columns: minmax(0, 640px);
    justify-content: center;
    gap: 6px;
    padding: 36px 16px;
    text-align: center;
  }
  .command {
    margin-top: 8px;
    text-align: left;
  }
</style>
