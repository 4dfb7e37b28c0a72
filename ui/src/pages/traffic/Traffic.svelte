<script lang="ts">
  import { policyKinds } from "../../api/policies";
  import Page from "../../components/Page.svelte";
  import RequiresAll from "../../components/RequiresAll.svelte";
  import Tabs, { selectedTab } from "../../components/Tabs.svelte";
  import ExplainRequest from "./ExplainRequest.svelte";
  import Firewall from "./Firewall.svelte";
  import Flow from "./Flow.svelte";
  import Rollouts from "./Rollouts.svelte";

  const tabs = [
    { id: "flow", title: "Flow", component: Flow },
    { id: "explain", title: "Explain a request", component: ExplainRequest },
    { id: "rollouts", title: "Rollouts", component: Rollouts },
    { id: "firewall", title: "Firewall", component: Firewall },
  ];
  const explained = ["route", "gateway", ...policyKinds.filter((kind) => kind !== "mesh" && kind !== "failover")];
  const tab = $derived(tabs.find(({ id }) => id === selectedTab(tabs)) ?? tabs[0]);
</script>

<Page title="Traffic" description="Where the requests of this namespace go, and why.">
  <Tabs {tabs} />
  {#if tab.id === "explain"}
    <RequiresAll action="Explaining a request" kinds={explained}><ExplainRequest /></RequiresAll>
  {:else}
    <tab.component />
  {/if}
</Page>
