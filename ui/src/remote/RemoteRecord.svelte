<script lang="ts">
  import { query } from "../api/query.svelte";
  import type { KindInfo } from "../api/types";
  import Card from "../components/Card.svelte";
  import Empty from "../components/Empty.svelte";
  import Load from "../components/Load.svelte";
  import Name from "../components/Name.svelte";
  import Time from "../components/Time.svelte";
  import { concerns, targetOf } from "../editor/kinds";
  import PlainText from "../editor/PlainText.svelte";
  import { read } from "../editor/read";
  import StaleCopies from "../editor/StaleCopies.svelte";
  import { isLocal, withParams } from "../shell/router.svelte";

  let { kind, name, region }: { kind: KindInfo; name: string; region: string } = $props();

  const target = $derived(targetOf(kind, name));
  const record = query(() => read(kind, target, true), { on: (change) => concerns(target, change) });
</script>

<Card>
  <Load query={record}>
    {#snippet children(stored)}
      {#if !stored}
        <Empty title="The copy has no record with this name">Check the name, the tenant and the namespace.</Empty>
      {:else if stored.region !== region}
        <Empty title="This record belongs to {stored.region}">
          The version that <Name value={region} /> has is not known here.
          <a href={withParams({ region: !isLocal(stored.region) && stored.region })}>Show it in {stored.region}</a>.
        </Empty>
      {:else}
        <StaleCopies kind={kind.name} rows={[stored]} single />
        <div class="stack">
          <p class="muted">
            Revision {stored.revision}, written by <Name value={stored.author} />
            <Time value={stored.time} />. To edit it, switch back: changes are forwarded to {stored.region}.
          </p>
          <PlainText label="Content" text={stored.text} />
        </div>
      {/if}
    {/snippet}
  </Load>
</Card>
