<!-- Shows the loading and error states of a query, and its children once there is a result. -->
<script lang="ts" generics="T">
  import type { Snippet } from "svelte";
  import type { Query } from "../api/query.svelte";
  import ErrorNote from "./ErrorNote.svelte";

  let { query, children }: { query: Query<T>; children?: Snippet<[T]> } = $props();
</script>

{#if query.data !== undefined}
  {@render children?.(query.data)}
{:else if query.error}
  <ErrorNote error={query.error} retry={() => query.refresh()} />
{:else}
  <div role="status" aria-busy="true"><span class="visually-hidden">Loading…</span><i></i><i></i><i></i></div>
{/if}

<style>
  div {
    display: grid;
    gap: 12px;
    padding: 20px 16px;
  }
  i {
    height: 12px;
    border-radius: 6px;
    background: var(--neutral-soft);
  }
  i:nth-of-type(2) {
    width: 85%;
  }
  i:nth-of-type(3) {
    width: 60%;
  }
</style>
