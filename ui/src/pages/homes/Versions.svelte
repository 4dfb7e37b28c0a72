<!-- Shows a superseded change beside the record that is in effect. -->
<script lang="ts">
  import { query } from "../../api/query.svelte";
  import type { Resource } from "../../api/types";
  import Load from "../../components/Load.svelte";
  import PlainText from "../../editor/PlainText.svelte";
  import { contentOf } from "../../editor/read";
  import type { LostChange } from "./changes";

  let { change }: { change: LostChange } = $props();

  const read = async (resource?: Resource) => resource && contentOf(resource);
  const texts = query(() => Promise.all([read(change.kept), read(change.current)]), { keep: true });
</script>

<Load query={texts}>
  {#snippet children([kept, current])}
    <div class="grid">
      <div>
        <p class="muted">Superseded, from {change.region}</p>
        {#if kept}<PlainText label="Superseded version" text={kept.text} />
        {:else}<p class="note warning">{change.region} had deleted the record.</p>{/if}
      </div>
      <div>
        <p class="muted">Current{kept && kept.text === current?.text ? ", with the same text" : ""}</p>
        {#if current}<PlainText label="Current version" text={current.text} />
        {:else}<p class="note">No record has this name.</p>{/if}
      </div>
    </div>
  {/snippet}
</Load>

<style>
  .grid {
    --column: 200px;
  }
  .muted {
    margin-bottom: 4px;
  }
</style>
