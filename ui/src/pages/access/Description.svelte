<!-- The description below a name in a table. It wraps instead of widening its column. -->
<script lang="ts">
  import Name from "../../components/Name.svelte";

  let { text }: { text: string } = $props();
</script>

{#if text}<p class="muted"><Name value={text} /></p>{/if}

<style>
  p {
    font-size: 13px;
  }
  p :global(bdi) {
    overflow-wrap: anywhere;
  }
</style>
