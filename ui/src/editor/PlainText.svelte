<!-- Shows the text of a record without an editor. -->
<script lang="ts">
  import { count, visible } from "../components/format";

  let { text, label }: { text: string; label: string } = $props();

  const limit = 100_000;
  const shown = $derived(visible(text.slice(0, limit).replaceAll("\r\n", "\n")));
</script>

<!-- svelte-ignore a11y_no_noninteractive_tabindex (the keyboard must be able to scroll it) -->
<pre dir="ltr" role="group" aria-label={label} tabindex="0">{shown}</pre>
{#if text.length > limit}<p class="muted">And {count(text.length - limit, "more character")}.</p>{/if}

<style>
  pre {
    max-height: 50vh;
    padding: 10px 14px;
    overflow: auto;
    border-radius: var(--radius);
    background: var(--subtle);
  }
</style>
