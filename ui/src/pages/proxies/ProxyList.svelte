<script lang="ts">
  import { api, listAll } from "../../api/http";
  import { query } from "../../api/query.svelte";
  import type { ListProxiesResponse, ListTrafficResponse, Proxy } from "../../api/types";
  import { rate } from "../../charts/format";
  import Badge from "../../components/Badge.svelte";
  import Card from "../../components/Card.svelte";
  import { cli, scopeFlags } from "../../components/cli";
  import Empty from "../../components/Empty.svelte";
  import { count } from "../../components/format";
  import Load from "../../components/Load.svelte";
  import Name from "../../components/Name.svelte";
  import Stat from "../../components/Stat.svelte";
  import Table from "../../components/Table.svelte";
  import Time from "../../components/Time.svelte";
  import { route, setParams } from "../../shell/router.svelte";
  import { proxyHref, proxyState, software, states, tones, type State } from "./proxy";

  const proxies = query(() => listAll("/proxies", {}, (page: ListProxiesResponse) => page.proxies), { poll: 1000 });

  async function readRates(): Promise<ReadonlyMap<string, number>> {
    const { traffic } = await api.get<ListTrafficResponse>("/traffic", { by: "TRAFFIC_BY_PROXY", limit: 5000 });
    return new Map(traffic.map((row) => [`${row.tenant}/${row.namespace}/${row.name}`, row.requests_per_second]));
  }
  const rates = query(readRates, { poll: 5000 });

  const all = $derived((proxies.data ?? []).map((proxy) => ({ ...proxy, status: proxyState(proxy) })));
  const inState = (wanted: State): number => all.filter(({ status }) => status === wanted).length;
  const searched = (p: Proxy): string =>
    [p.id, software(p), p.role, p.tenant, p.namespace, p.node, p.zone, p.address, p.identity].join("\n").toLowerCase();

  const filter = $derived(route.param("q").trim().toLowerCase());
  const wanted = $derived(route.param("state"));
  const rows = $derived(
    all
      .filter((proxy) => (!wanted || proxy.status === wanted) && searched(proxy).includes(filter))
      .sort((a, b) => Number(b.status === "rejected") - Number(a.status === "rejected")),
  );
  const example = `${cli("proxy", "bootstrap", "edge-1", "--listen", "127.0.0.1:10000", scopeFlags())} > envoy.yaml
envoy -c envoy.yaml`;
</script>

{#if all.length}
  <div class="grid">
    <Stat label="Connected" value={all.length} />
    <Stat label="Up to date" value={inState("acknowledged")} />
    <Stat label="Behind" value={inState("pending") + inState("held back")} />
    <Stat label="Rejecting" value={inState("rejected")} />
  </div>
{/if}

<Card title="Connected proxies" description="Of all namespaces that you can see." flush>
  {#snippet actions()}
    <input
      type="search"
      aria-label="Filter proxies"
      placeholder="ID, version, namespace or zone"
      size="28"
      value={route.param("q")}
      oninput={(event) => setParams({ q: event.currentTarget.value })}
    />
    <select aria-label="State" value={wanted} onchange={(event) => setParams({ state: event.currentTarget.value })}>
      <option value="">Any state</option>
      {#each states as name (name)}<option>{name}</option>{/each}
    </select>
  {/snippet}
  <Load query={proxies}>
    <Table
      label="Proxies"
      columns={["Proxy", "Configuration", "Version", "Role", "Namespace", "Server", ">Requests", "Connected"]}
      {rows}
      key={(_, i) => i}
    >
      {#snippet cells(proxy)}
        {const { id, tenant, namespace, status, warnings } = $derived(proxy)}
        {const perSecond = $derived(rates.data?.get(`${tenant}/${namespace}/${id}`))}
        <td><a href={proxyHref(id, { tenant, namespace })}><Name value={id} /></a></td>
        <td class="nowrap">
          <Badge tone={tones[status]}>{status}</Badge>
          {#if warnings.length}<Badge tone="warning">{count(warnings.length, "warning")}</Badge>{/if}
        </td>
        <td><Name value={software(proxy)} /></td>
        <td>
          {proxy.role}
          {#if proxy.identity}<small class="muted" title={proxy.identity}>
              as {proxy.identity.split("/").pop()}
            </small>{/if}
        </td>
        <td><Name value="{tenant}/{namespace}" /></td>
        <td><Name value={proxy.node} /></td>
        <td class="number">{perSecond === undefined ? "–" : rate(perSecond)}</td>
        <td><Time value={proxy.connected} /></td>
      {/snippet}
      {#snippet empty()}
        {#if all.length}
          <Empty title="No proxy matches">Change the filter or the state.</Empty>
        {:else}
          <Empty title="No proxy is connected to this region" command={example}>
            Generate a bootstrap file, and start Envoy with it.
          </Empty>
        {/if}
      {/snippet}
    </Table>
  </Load>
</Card>
