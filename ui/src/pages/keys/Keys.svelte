<script lang="ts">
  import Page from "../../components/Page.svelte";
  import Tabs, { selectedTab } from "../../components/Tabs.svelte";
  import { route } from "../../shell/router.svelte";
  import KeyDetail from "./KeyDetail.svelte";
  import KeyList from "./KeyList.svelte";
  import LeaseDetail from "./LeaseDetail.svelte";
  import Leases from "./Leases.svelte";
  import Locks from "./Locks.svelte";

  const tabs = [
    { id: "keys", title: "Keys" },
    { id: "leases", title: "Leases" },
    { id: "locks", title: "Locks" },
  ];
  const tab = $derived(selectedTab(tabs));
</script>

<Page title="Keys and locks" description="The keys, leases and locks of this region, including those of etcd clients.">
  <Tabs {tabs} />
  {#if tab === "locks"}
    <Locks />
  {:else if tab === "leases"}
    {#if route.param("lease")}<LeaseDetail id={route.param("lease")} />{:else}<Leases />{/if}
  {:else if route.param("key")}
    <KeyDetail hex={route.param("key")} />
  {:else}
    <KeyList />
  {/if}
</Page>
