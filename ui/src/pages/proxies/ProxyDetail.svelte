<script lang="ts">
  import { may } from "../../api/access.svelte";
  import { api, ApiError, listAll, segment } from "../../api/http";
  import { query } from "../../api/query.svelte";
  import type { GetProxyResponse, ListProxiesResponse, Proxy } from "../../api/types";
  import TrafficCharts from "../../charts/TrafficCharts.svelte";
  import Card from "../../components/Card.svelte";
  import { cli } from "../../components/cli";
  import Empty from "../../components/Empty.svelte";
  import Load from "../../components/Load.svelte";
  import Page from "../../components/Page.svelte";
  import Tabs, { selectedTab } from "../../components/Tabs.svelte";
  import { href, inScope, route } from "../../shell/router.svelte";
  import Connection from "./Connection.svelte";
  import { fitsPath, proxyHref } from "./proxy";
  import Served from "./Served.svelte";

  let { id }: { id: string } = $props();

  async function read(id: string): Promise<Proxy[]> {
    if (!fitsPath(id))
      return listAll("/proxies", {}, (page: ListProxiesResponse) => page.proxies.filter((p) => p.id === id));
    try {
      return (await api.get<GetProxyResponse>(`/proxies/${segment(id)}`)).proxies;
    } catch (error) {
      if (ApiError.from(error).kind === "not-found") return [];
      throw error;
    }
  }
  const connections = query(() => read(id), { poll: 1000 });

  const tabs = [
    { id: "status", title: "Status" },
    { id: "listeners", title: "Listeners" },
    { id: "routes", title: "Routes" },
    { id: "endpoints", title: "Endpoints" },
  ];
  const tab = $derived(selectedTab(tabs));
  const newest = (all: Proxy[]): Proxy =>
    all.reduce((a, b) => (Date.parse(b.connected ?? "") > Date.parse(a.connected ?? "") ? b : a));
</script>

<Page title={id} trail={[{ title: "Proxies", href: href(["proxies"]) }]}>
  <Load query={connections}>
    {#snippet children(all)}
      {const here = $derived(all.filter(inScope))}
      {#if here.length > 1}
        <p class="note info">
          {here.length} connections use this ID. {tab === "status"
            ? "Rollouts and charts treat them as one proxy."
            : "This tab shows the newest."}
        </p>
      {/if}
      {#if here.length}
        <Tabs {tabs} params={{ id: route.param("id"), of: route.param("of") }} />
        {#if tab === "status"}
          {#each here as proxy, i (i)}<Connection {proxy} />{/each}
        {:else}
          <Served proxy={newest(here)} {tab} />
        {/if}
      {:else}
        <Card flush>
          {#if all.length}
            {const { tenant, namespace } = $derived(all[0])}
            <Empty title="This proxy is in another namespace">
              Open it in <a href={proxyHref(id, { tenant, namespace })}>{tenant}/{namespace}</a>.
            </Empty>
          {:else}
            <Empty title="No connected proxy has this ID" command={cli("proxy", "ls")}>
              It appears here when it connects to this region. Check its log and its bootstrap file.
            </Empty>
          {/if}
        </Card>
      {/if}
      {#if tab === "status" && may("list", "proxy") && (!all.length || here.some(({ client }) => client !== "grpc"))}
        <Card title="Traffic" description="Requests to services in the last 15 minutes.">
          <TrafficCharts by="proxy" name={id} />
        </Card>
      {/if}
    {/snippet}
  </Load>
</Page>
