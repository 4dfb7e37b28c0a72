<!-- Shows the regions and endpoints that a service had at a point in time. -->
<script lang="ts">
  import { may } from "../../api/access.svelte";
  import { api } from "../../api/http";
  import { query } from "../../api/query.svelte";
  import type { LookupAtResponse } from "../../api/types";
  import { cli, scopeFlags } from "../../components/cli";
  import Command from "../../components/Command.svelte";
  import Load from "../../components/Load.svelte";
  import Name from "../../components/Name.svelte";
  import { scope, setParams } from "../../shell/router.svelte";
  import { planOfLookup } from "./reach";
  import Regions from "./Regions.svelte";
  import { clock } from "./timeline";

  let { name, at }: { name: string; at: string } = $props();

  const explain = $derived(may("list", "route"));
  const past = query(() =>
    explain === undefined
      ? undefined
      : api.get<LookupAtResponse>(`/timeline/${encodeURIComponent(name)}/lookup`, { ...scope, at, explain }),
  );

  // The link that selects a time can be far below.
  const reveal = (section: HTMLElement): void => void (at && section.scrollIntoView({ block: "nearest" }));
</script>

<section class="stack" aria-label="Past state">
  <div class="note info row" {@attach reveal}>
    <p>
      <strong>The state {past.data ? `at ${clock(past.data.time)}` : "in the past"}.</strong>
      {#if past.data}Node <Name value={past.data.node} /> recorded it. Clients may have received it later.{/if}
    </p>
    <button class="small" onclick={() => setParams({ at: "" })}>Close</button>
  </div>
  <Load query={past}>
    {#snippet children(state)}<Regions plan={state.explanation ?? planOfLookup(state)} past />{/snippet}
  </Load>
  <Command text={cli("lookup", name, "--at", at, explain && "--explain", scopeFlags())} />
</section>

<style>
  .row {
    justify-content: space-between;
  }
</style>
