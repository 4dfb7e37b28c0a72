<!-- Shows the new version of a rollout: who wrote it and why, and how it differs from the stored policy. -->
<script lang="ts">
  import Name from "../../components/Name.svelte";
  import Diff from "../../editor/Diff.svelte";
  import type { Content, Stored } from "../../editor/types";

  let { stored, candidate }: { stored: Content | null; candidate: Stored } = $props();
</script>

<dl class="facts">
  {#if candidate.revision}
    <dt>Revision</dt>
    <dd>{candidate.revision}</dd>
  {/if}
  <dt>Author</dt>
  <dd><Name value={candidate.author || "unknown"} /></dd>
  <dt>Message</dt>
  <dd><Name value={candidate.message || "None"} /></dd>
</dl>
<Diff before={stored} after={candidate} label="Changes of the new version" compact />
