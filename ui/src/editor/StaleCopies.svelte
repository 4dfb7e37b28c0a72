<!-- Warns about the old copies in a list. One resource stands for all that have the same home. -->
<script lang="ts">
  import { localLabel } from "../api/session.svelte";
  import type { KindInfo } from "../api/types";
  import { targetOf } from "./kinds";
  import StaleCopy from "./StaleCopy.svelte";

  let { kind, rows }: { kind: KindInfo; rows: { name: string; region?: string }[] } = $props();

  const copies = $derived(rows.filter(({ region }) => region && region !== localLabel()));
  const samples = $derived(Object.fromEntries(copies.map(({ region, name }) => [String(region), name])));
</script>

{#each Object.entries(samples) as [region, name] (region)}<StaleCopy {kind} target={targetOf(kind, name)} />{/each}
