<!-- Adds copies to those that the page warns about when they are old. The parent keeps their ages current. -->
<script lang="ts">
  import { untrack } from "svelte";
  import { oldCopies, reported, type Copy } from "./stale.svelte";

  let { copies }: { copies?: (Copy | undefined)[] } = $props();

  const id = Symbol();
  $effect(() => {
    const old = oldCopies(copies);
    untrack(() => reported.set(id, old));
  });
  // A teardown function reads the state from before the update, so it must not compute with it.
  $effect(() => () => queueMicrotask(() => reported.delete(id)));
</script>
