<!-- Shows what somebody else has written while the user was editing, and lets the user choose. -->
<script lang="ts">
  import Name from "../components/Name.svelte";
  import Time from "../components/Time.svelte";
  import Diff from "./Diff.svelte";
  import type { Content, Stored } from "./types";

  interface Props {
    noun: string;
    base: Content | null;
    /** It is null if the resource was deleted. */
    theirs: Stored | null;
    onkeep: () => void;
    ondiscard: () => void;
  }
  let { noun, base, theirs, onkeep, ondiscard }: Props = $props();
</script>

<section class="note warning stack" aria-label="Conflict">
  <div role="alert">
    <p><strong>This {noun} was {theirs ? "changed" : "deleted"} while you were editing it.</strong></p>
    {#if theirs}
      <p>
        <Name value={theirs.author || "Somebody"} /> changed it{#if theirs.time}&nbsp;<Time
            value={theirs.time}
          />{/if}{#if theirs.message}: <Name value={theirs.message} />{/if}
      </p>
      {#if theirs.pending}<p>Their version is rolling out.</p>{/if}
    {/if}
    <p>
      Your text is unchanged. If you keep it, saving {theirs ? "replaces their version" : `creates the ${noun} again`}.
    </p>
  </div>
  {#if theirs}<Diff before={base} after={theirs} label="Their changes" compact />{/if}
  <div class="row">
    <button onclick={onkeep}>Keep my text</button>
    <button onclick={ondiscard}>{theirs ? "Use their version" : "Discard my text"}</button>
  </div>
</section>

<style>
  section {
    gap: 10px;
    padding-block: 12px;
  }
</style>
