<!-- Moves through a list whose position is the parameter `page`. -->
<script lang="ts">
  import { route, withParams } from "../../shell/router.svelte";

  let { next }: { next: string } = $props();
</script>

{#if next || route.param("page")}
  <nav class="row" aria-label="Pages">
    {#if route.param("page")}<a class="button" href={withParams({ page: "" })}>First page</a>{/if}
    {#if next}<a class="button" href={withParams({ page: next })}>Next page</a>{/if}
  </nav>
{/if}
