<script lang="ts">
  import { ApiError } from "../api/http";
  import { sentence } from "./format";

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
  <p><strong><bdi>{cause.field ? `${cause.field}: ${cause.message}` : sentence(cause.message)}</bdi></strong></p>
  {#if hint}<p><bdi>{sentence(hint)}</bdi></p>{/if}
  {#if retry}<button type="button" class="small" onclick={retry}>Try again</button>{/if}
</div>

<style>
  button {
    margin-top: 8px;
  }
</style>
