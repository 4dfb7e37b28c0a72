<!-- Tells the user that the editor shows the version of a running rollout. -->
<script lang="ts">
  import { href } from "../shell/router.svelte";

  let { revision, writable }: { revision: string; writable: boolean } = $props();
</script>

<p class="note">
  Revision {revision} is <a href={href(["traffic"], { tab: "rollouts" })}>rolling out</a>, and has not been promoted
  yet.
  {#if writable}Saving replaces it, and the history keeps it.{/if}
</p>
