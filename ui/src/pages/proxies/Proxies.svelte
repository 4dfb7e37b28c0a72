<script lang="ts">
  import Page from "../../components/Page.svelte";
  import Tabs, { selectedTab } from "../../components/Tabs.svelte";
  import { route } from "../../shell/router.svelte";
  import Delivery from "./Delivery.svelte";
  import ProxyDetail from "./ProxyDetail.svelte";
  import ProxyList from "./ProxyList.svelte";

  const tabs = [
    { id: "proxies", title: "Connected" },
    { id: "delivery", title: "Delivery" },
  ];
  const id = $derived(route.rest.join("/") || route.param("id"));
</script>

{#if id}
  <ProxyDetail {id} />
{:else}
  <Page title="Proxies" description="The proxies and gRPC clients of this region, and what they have applied.">
    <Tabs {tabs} />
    {#if selectedTab(tabs) === "delivery"}<Delivery />{:else}<ProxyList />{/if}
  </Page>
{/if}
