<!-- Warns about the old copies in a list. One resource stands for all that have the same home. -->
<script lang="ts">
  import { localLabel } from "../api/session.svelte";
  import StaleCopy from "./StaleCopy.svelte";
  import StaleHome from "./StaleHome.svelte";

  /** A row names its home in `region` or `source`. It can have another kind than the list. */
  interface Row {
    name: string;
    kind?: string;
    namespace?: string;
    region?: string;
    source?: { region: string };
  }
  /** `single` says that the rows are one resource and not a list, from which others could be missing. */
  let { kind = "", rows = [], single }: { kind?: string; rows?: Row[]; single?: boolean } = $props();

  const samples = $derived(Object.fromEntries(rows.map((row) => [row.region ?? row.source?.region ?? "", row])));
</script>

{#if kind && !single}<StaleHome kinds={[kind]} />{/if}
{#each Object.entries(samples) as [region, row] (region)}
  {#if region && region !== localLabel()}<StaleCopy
      kind={row.kind ?? kind}
      name={row.name}
      namespace={row.namespace}
    />{/if}
{/each}
