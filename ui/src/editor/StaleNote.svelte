<!-- Warns about those of some copies that are old. The parent keeps their ages current. -->
<script lang="ts">
  import { untrack } from "svelte";
  import { ageText, oldCopies, staleNotes, type Copy } from "./stale.svelte";

  let { copies }: { copies?: (Copy | undefined)[] } = $props();

  function counted(): () => void {
    untrack(() => staleNotes.count++);
    // A teardown function reads the state from before the update, so it must not compute with it.
    return () => queueMicrotask(() => staleNotes.count--);
  }
</script>

{#each oldCopies(copies) as copy (copy.region)}
  <p class="note warning" {@attach counted}>
    The copy from {copy.region} is {ageText(copy)}. Newer changes in {copy.region} are not shown.
  </p>
{/each}
