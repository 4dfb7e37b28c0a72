<!-- Shows a message of the server as a sentence, with its `commands` as code. -->
<script lang="ts">
  import { sentence, visible } from "./format";

  /** `field` names the field that the message is about. */
  let { text, field = "" }: { text: string; field?: string } = $props();

  const parts = $derived(visible(field ? `${field}: ${text}` : sentence(text)).split(/`([^`]+)`/));
</script>

<bdi>
  {#each parts as part, i (i)}{#if i % 2}<code>{part}</code>{:else}{part}{/if}{/each}
</bdi>

<style>
  code {
    padding: 1px 4px;
    border-radius: 4px;
    background: var(--neutral-soft);
    color: var(--text);
  }
</style>
