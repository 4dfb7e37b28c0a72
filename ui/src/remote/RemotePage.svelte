<!-- Shows a page for another region. A page without a `remote` component is never mounted. -->
<script lang="ts">
  import { session } from "../api/session.svelte";
  import Empty from "../components/Empty.svelte";
  import Name from "../components/Name.svelte";
  import Page from "../components/Page.svelte";
  import { ageText } from "../editor/stale.svelte";
  import StaleNote from "../editor/StaleNote.svelte";
  import type { PageInfo } from "../shell/pages";
  import { withParams } from "../shell/router.svelte";
  import RegionLink from "./RegionLink.svelte";
  import { regions } from "./regions.svelte";
  import Unavailable from "./Unavailable.svelte";

  let { page, region }: { page: PageInfo; region: string } = $props();

  const here = $derived(session.user?.region);
  const peer = $derived(regions.others.find((other) => other.region === region));
</script>

{#snippet back()}<a class="button small" href={withParams({ region: "" })}>Switch back to {here}</a>{/snippet}

{#if regions.complete && !peer}
  <Page title="Region not found">
    <Empty title="{here} has no peer with this name">{@render back()}</Empty>
  </Page>
{:else}
  <section class="note info row" aria-label="Selected region">
    <span>
      <strong>You are viewing <Name value={region} /></strong> through the read-only copy in {here}.
      {#if peer?.state}The copy is {ageText(peer)}.{/if}
    </span>
    {@render back()}
    <RegionLink {region} />
  </section>
  {#if peer?.state}<StaleNote copies={[peer]} />{/if}
  {#if page.remote}<page.remote {region} />{:else}<Unavailable title={page.title} {region} />{/if}
{/if}

<style>
  section {
    margin-bottom: 16px;
  }
  span {
    flex: 1 1 320px;
  }
</style>
