<script lang="ts">
  import { may } from "../../api/access.svelte";
  import { query } from "../../api/query.svelte";
  import Empty from "../../components/Empty.svelte";
  import Load from "../../components/Load.svelte";
  import Page from "../../components/Page.svelte";
  import Tabs, { selectedTab } from "../../components/Tabs.svelte";
  import Channels from "./Channels.svelte";
  import Conflicts from "./Conflicts.svelte";
  import Peers from "./Peers.svelte";
  import Placements from "./Placements.svelte";
  import Quarantine from "./Quarantine.svelte";
  import Setup from "./Setup.svelte";
  import { getFederation } from "./status";
  import Verify from "./Verify.svelte";

  const mayGet = $derived(may("get", "federation"));
  const mayList = $derived(may("list", "federation"));
  const mayPlace = $derived(may("list", "placement"));
  const federation = query(() => (mayGet ? getFederation() : undefined), { poll: 1000 });
  const tabs = $derived(
    [
      { id: "peers", title: "Peers", count: federation.data?.peers.length, allowed: mayGet },
      { id: "channels", title: "Channels", allowed: mayList },
      {
        id: "quarantine",
        title: "Quarantine",
        count: Number(federation.data?.quarantined) || undefined,
        allowed: mayList,
      },
      { id: "placements", title: "Placements", allowed: mayPlace },
    ].filter(({ allowed }) => allowed),
  );
  const tab = $derived(selectedTab(tabs));
</script>

<Page title="Federation" description="What this region exchanges with other regions, and how current it is.">
  {#if federation.data === null}
    <Setup identity={false} />
  {:else if tabs.length}
    {#if federation.data}<Conflicts status={federation.data} />{/if}
    <Tabs {tabs} />
    {#if tab === "peers"}
      <Load query={federation}>
        {#snippet children(status)}
          {#if status?.peers.length}<Peers {status} /><Verify />{:else}<Setup identity />{/if}
        {/snippet}
      </Load>
    {:else if tab === "channels"}
      <Channels />
    {:else if tab === "quarantine"}
      <Quarantine />
    {:else}
      <Placements />
    {/if}
  {:else if mayGet === false}
    <Empty title="You may not see the federation of this region">
      Ask an administrator for a region-wide binding of the role reader.
    </Empty>
  {/if}
</Page>
