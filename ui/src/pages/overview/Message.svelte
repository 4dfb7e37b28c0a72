<!-- Shows a message of the server as a sentence, with its `commands` as code. -->
<script lang="ts">
  import { sentence, visible } from "../../components/format";

  let { text }: { text: string } = $props();
</script>

<bdi>
  {#each visible(sentence(text)).split(/`([^`]+)`/) as part, i (i)}{#if i % 2}<code>
        {part}
      </code>{:else}{part}{/if}{/each}
</bdi>

<style>
  code {
    padding: 1px 4px;
    border-radius: 4px;
    background: var(--neutral-soft);
    color: var(--text);
  }
</style>
