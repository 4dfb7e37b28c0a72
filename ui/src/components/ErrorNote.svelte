<script lang="ts">
  import { ApiError } from "../api/http";
  import Message from "./Message.svelte";

  let { error, retry }: { error: unknown; retry?: () => void } = $props();

  const fallback: Record<string, string> = {
    denied: "ask an administrator for a role that allows this",
    "not-found": "check the name, the tenant and the namespace",
    unavailable: "wait a moment and try again",
  };
  const cause = $derived(ApiError.from(error));
  const hint = $derived(cause.hint || fallback[cause.kind]);
</script>

<div class="note bad" role="alert">
  <p><strong><Message text={cause.message} field={cause.field} /></strong></p>
  {#if hint}<p><Message text={hint} /></p>{/if}
  {#if retry}<button type="button" class="small" onclick={retry}>Try again</button>{/if}
</div>

<style>
  button {
    margin-top: 8px;
  }
</style>
