<script lang="ts">
  import { connection } from "../api/changes.svelte";
  import { servers } from "../api/servers.svelte";
  import { session } from "../api/session.svelte";
</script>

<div role="status">
  {#if connection.state === "lost" && !session.needsSignIn}
    <p class="note warning">
      <strong>Live updates have stopped.</strong> This page may be out of date. It reconnects as soon as a server responds.
    </p>
  {/if}
  {#if servers.outdated}
    <p class="note info">
      <strong>The server has another version of the UI.</strong> Save your work, then reload the page.
      <button class="small" onclick={() => location.reload()}>Reload</button>
    </p>
  {/if}
</div>

<style>
  p {
    margin-bottom: 16px;
  }
</style>
