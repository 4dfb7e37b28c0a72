<script lang="ts">
  import { may } from "../../api/access.svelte";
  import Page from "../../components/Page.svelte";
  import Tabs, { selectedTab } from "../../components/Tabs.svelte";
  import HomeList from "./HomeList.svelte";
  import Readiness from "./Readiness.svelte";
  import Superseded from "./Superseded.svelte";

  const tabs = $derived(
    [
      { id: "placements", title: "Placements" },
      { id: "superseded", title: "Superseded" },
      { id: "readiness", title: "Readiness", allowed: may("get", "federation") },
    ].filter(({ allowed }) => allowed !== false),
  );
  const tab = $derived(selectedTab(tabs));
</script>

<Page title="Homes" description="Which region accepts the writes to each federated record, and how that has changed.">
  <Tabs {tabs} />
  {#if tab === "placements"}
    <HomeList />
  {:else if tab === "superseded"}
    <Superseded />
  {:else if may("get", "federation")}
    <Readiness />
  {/if}
</Page>
