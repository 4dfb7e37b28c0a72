<script lang="ts">
  import { may, maySome } from "../../api/access.svelte";
  import Card from "../../components/Card.svelte";
  import Empty from "../../components/Empty.svelte";
  import Page from "../../components/Page.svelte";
  import RequiresAll from "../../components/RequiresAll.svelte";
  import Tabs, { selectedTab } from "../../components/Tabs.svelte";
  import Authority from "./Authority.svelte";
  import Calls from "./Calls.svelte";
  import Check from "./Check.svelte";
  import Intentions from "./Intentions.svelte";
  import Suggestions from "./Suggestions.svelte";

  const seesCalls = $derived(may("list", "proxy"));
  const all = $derived([
    { id: "graph", title: "Service graph", offered: seesCalls },
    { id: "intentions", title: "Intentions", offered: maySome("list", "intention") },
    { id: "ca", title: "Workload CA", offered: may("get", "cluster") },
  ]);
  const tabs = $derived(all.filter(({ offered }) => offered));
  const selected = $derived(selectedTab(tabs));
</script>

<Page title="Mesh" description="Which services call each other, and which calls are allowed.">
  {#if all.some(({ offered }) => offered === undefined)}
    <p class="muted" role="status" aria-busy="true">Checking your permissions…</p>
  {:else if !tabs.length}
    <Card flush><Empty title="Your roles do not allow this view">Select another tenant or namespace.</Empty></Card>
  {:else}
    <Tabs {tabs} />
    {#if selected === "graph"}
      <Calls />
    {:else if selected === "intentions"}
      <Intentions />
      <RequiresAll action="Checking a call" kinds={["intention"]}>
        <Check />
        {#if seesCalls}<Suggestions />{/if}
      </RequiresAll>
    {:else}
      <Authority />
    {/if}
  {/if}
</Page>
