<script lang="ts">
  import Page from "../../components/Page.svelte";
  import Tabs, { selectedTab } from "../../components/Tabs.svelte";
  import Tenants from "./Tenants.svelte";

  const tabs = [{ id: "tenants", title: "Tenants" }];
</script>

<Page title="Access" description="Who can use this region, and what they have done.">
  <Tabs {tabs} />
  {#if selectedTab(tabs) === "tenants"}<Tenants />{/if}
</Page>
