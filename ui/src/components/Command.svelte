<!-- Shows a command or a secret with a button that copies it. -->
<script lang="ts">
  import Icon from "./Icon.svelte";

  let { text, label = "command" }: { text: string; label?: string } = $props();
  let copied = $state(false);

  async function copy(): Promise<void> {
    await navigator.clipboard.writeText(text);
    copied = true;
    setTimeout(() => (copied = false), 1500);
  }
</script>

<div>
  <!-- svelte-ignore a11y_no_noninteractive_tabindex (the keyboard must be able to scroll it) -->
  <pre dir="ltr" tabindex="0" data-testid={label}>{text}</pre>
  {#if navigator.clipboard}
    <button type="button" class="quiet icon small" aria-label={copied ? "Copied" : `Copy the ${label}`} onclick={copy}>
      <Icon path={copied ? "M4 13l5 5L20 7" : "M9 9h11v11H9zM5 15H4V4h11v1"} />
    </button>
  {/if}
</div>

<style>
  div {
    display: flex;
    align-items: flex-start;
    border: 1px solid var(--border);
    border-radius: var(--radius);
    background: var(--subtle);
  }
  pre {
    flex: 1;
    max-height: 200px;
    padding: 9px 12px;
    overflow-y: auto;
  }
  button {
    margin: 5px;
  }
</style>
