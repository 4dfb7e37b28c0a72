<!-- The editor and the history of one resource, kept up to date. -->
<script lang="ts">
  import { query } from "../api/query.svelte";
  import type { KindInfo } from "../api/types";
  import Load from "../components/Load.svelte";
  import EditCard from "./EditCard.svelte";
  import History from "./History.svelte";
  import { allowed, concerns, targetOf } from "./kinds";
  import { readLatest } from "./read";
  import StaleCopies from "./StaleCopies.svelte";
  import StaleHome from "./StaleHome.svelte";
  import type { Target } from "./types";

  interface Props {
    kind: KindInfo;
    /** It is empty for a new resource. */
    name: string;
    /** Edits the value of a config entry instead of a document. */
    asValue?: boolean;
    oncreated?: (target: Target) => void;
  }
  let { kind, name, asValue = false, oncreated }: Props = $props();

  // The key keeps the editor in place when other parameters of the URL change.
  const key = $derived(JSON.stringify(targetOf(kind, name)));
  const target = $derived(JSON.parse(key) as Target);
  const current = query(() => (target.name ? readLatest(kind, target, asValue) : undefined), {
    on: (change) => concerns(target, change),
  });
</script>

{#key key}
  {#if !target.name}
    <EditCard {kind} {target} {asValue} stored={null} {oncreated} />
  {:else}
    <Load query={current}>
      {#snippet children(stored)}
        {#if stored}
          <StaleCopies kind={kind.name} rows={[stored]} single />
        {:else}
          <StaleHome kinds={[kind.name]} {name} />
        {/if}
        <EditCard {kind} {target} {asValue} {stored} onread={(newer) => (current.data = newer)} />
      {/snippet}
    </Load>
    <!-- The versions of a secret are on its own page. -->
    {#if kind.name !== "secret" && allowed("list", target)}<History kind={kind.name} {name} />{/if}
  {/if}
{/key}
