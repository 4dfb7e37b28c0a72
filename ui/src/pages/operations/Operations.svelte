<script lang="ts">
  import { may, maySome } from "../../api/access.svelte";
  import Empty from "../../components/Empty.svelte";
  import Page from "../../components/Page.svelte";
  import Tabs, { selectedTab } from "../../components/Tabs.svelte";
  import Backups from "./Backups.svelte";
  import GatewayCertificates from "./GatewayCertificates.svelte";
  import Members from "./Members.svelte";
  import NodeCertificates from "./NodeCertificates.svelte";

  const mayDiagnose = $derived([may("get", "cluster"), may("list", "cluster")].every(Boolean));
  const mayList = $derived(maySome("list", "certificate"));
  const tabs = $derived(
    [
      { id: "members", title: "Members", allowed: mayDiagnose },
      { id: "backups", title: "Backups", allowed: may("get", "cluster") },
      { id: "certificates", title: "Certificates", allowed: mayDiagnose || mayList },
    ].filter(({ allowed }) => allowed),
  );
  const tab = $derived(selectedTab(tabs));
</script>

<Page title="Operations" description="The nodes of this region, its backups and its certificates.">
  {#if tabs.length}
    <Tabs {tabs} />
    {#if tab === "members"}
      <Members />
    {:else if tab === "backups"}
      <Backups />
    {:else}
      {#if mayDiagnose}<NodeCertificates />{/if}
      {#if mayList}<GatewayCertificates />{/if}
    {/if}
  {:else if mayList === false}
    <Empty title="You may not see the operation of this region">
      Ask an administrator for a region-wide binding of the role reader.
    </Empty>
  {/if}
</Page>
