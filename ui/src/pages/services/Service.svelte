<script lang="ts">
  import { may, maySome } from "../../api/access.svelte";
  import type { Change } from "../../api/changes.svelte";
  import { api, listAll } from "../../api/http";
  import { query } from "../../api/query.svelte";
  import type { GetServiceResponse } from "../../api/types";
  import TrafficCharts from "../../charts/TrafficCharts.svelte";
  import Card from "../../components/Card.svelte";
  import Empty from "../../components/Empty.svelte";
  import { count } from "../../components/format";
  import Load from "../../components/Load.svelte";
  import Page from "../../components/Page.svelte";
  import Tabs, { selectedTab } from "../../components/Tabs.svelte";
  import History from "../../editor/History.svelte";
  import StaleHome from "../../editor/StaleHome.svelte";
  import StaleNote from "../../editor/StaleNote.svelte";
  import { href, inScope, scope } from "../../shell/router.svelte";
  import { nodeService, serviceTitle } from "./catalog";
  import Checks from "./Checks.svelte";
  import Definition from "./Definition.svelte";
  import { stateOfAll } from "./health";
  import Health from "./Health.svelte";
  import Instances from "./Instances.svelte";
  import { serviceOf } from "./mirror.svelte";
  import Policies from "./Policies.svelte";
  import { readLimitedPlan, type Plan } from "./reach";
  import RecentChanges from "./RecentChanges.svelte";
  import Regions from "./Regions.svelte";
  import Register from "./Register.svelte";
  import Routes from "./Routes.svelte";
  import Timeline from "./Timeline.svelte";

  /** `region` limits the page to the copy from another region, and makes it read-only. */
  let { name, region }: { name: string; region?: string } = $props();

  const ofNodes = $derived(name === nodeService);
  // The health of an instance includes that of its node.
  const concerns = (change: Change): boolean =>
    inScope(change) && [name, nodeService].includes(serviceOf(change) ?? "");

  async function read(): Promise<GetServiceResponse> {
    const pages = await listAll(`/services/${encodeURIComponent(name)}`, { ...scope }, (p: GetServiceResponse) => [p]);
    const all = { ...pages[0], instances: pages.flatMap(({ instances }) => instances) };
    if (!region) return all;
    return {
      ...all,
      instances: all.instances.filter((instance) => instance.region === region),
      summaries: all.summaries.filter(({ source }) => source?.region === region),
      service: all.service?.source?.region === region ? all.service : undefined,
    };
  }

  // The age of another region's records grows without a change.
  const sourcesOf = ({ instances, summaries, service }: GetServiceResponse) =>
    [...instances, ...summaries, service].map((record) => record?.source);
  const showsAges = (): boolean =>
    !!service.data &&
    sourcesOf(service.data).some((source) => source && source.region !== service.data?.header?.region);
  const service = query(read, { on: concerns, poll: 2000, pollIf: showsAges });

  // A tab stays while its permission is unknown, so that the selection does not jump.
  const explains = $derived(may("list", "route"));
  const tabs = $derived(
    [
      { id: "instances", title: ofNodes ? "Nodes" : "Instances", count: service.data?.instances.length },
      { id: "checks", title: "Checks", count: service.data?.instances.reduce((n, i) => n + i.checks.length, 0) },
      { id: "regions", title: "Regions" },
      { id: "traffic", title: "Traffic", allowed: may("list", "proxy") },
      { id: "routes", title: "Routes", allowed: maySome("list", "route") },
      { id: "policies", title: "Policies" },
      { id: "timeline", title: "Timeline" },
      { id: "history", title: "History", allowed: may("list", "service", name) },
    ].filter(({ id, allowed }) => allowed !== false && (!(ofNodes || region) || id === "instances" || id === "checks")),
  );
  const tab = $derived(selectedTab(tabs));

  // The order of regions also depends on measured latency, which is not a stored record.
  const needsPlan = $derived(explains !== undefined && ["regions", "routes"].includes(tab));
  const withRoutes = $derived(tab === "routes" && !!maySome("list", "route"));
  const readPlan = (): Promise<Plan> =>
    explains
      ? api.get(`/explain/${encodeURIComponent(name)}`, { ...scope })
      : readLimitedPlan(name, { ...scope }, withRoutes);
  const plan = query(() => (needsPlan ? readPlan() : undefined), {
    on: (change) => concerns(change) || (change.kind === "route" && inScope(change)),
    poll: 2000,
  });
</script>

<Page title={serviceTitle(name)} trail={[{ title: "Services", href: href(["services"]) }]}>
  {#snippet actions()}
    {#if !ofNodes && !region && service.data && may("put", "service", name)}
      <a class="button" href={href(["resources", "service", name])}>
        {service.data.defined ? "Edit definition" : "Add definition"}
      </a>
    {/if}
    {#if !ofNodes && !region}<Register service={name} />{/if}
  {/snippet}
  {#if !ofNodes && !region}<StaleHome kinds={["service"]} {name} />{/if}
  {#if service.error?.kind === "not-found" && region}
    <Card flush><Empty title="The copy has no service with this name" /></Card>
  {:else if service.error?.kind === "not-found" && ofNodes}
    <Card flush>
      <Empty title="This namespace has no catalog nodes">Consul clients and agents register them.</Empty>
    </Card>
  {:else if service.error?.kind === "not-found" && tab === "timeline"}
    <p class="note">This service does not exist now.</p>
    <Timeline {name} />
  {:else if service.error?.kind === "not-found"}
    <Card flush>
      <Empty title="This service does not exist">
        It has neither instances nor a definition in this namespace. Register an instance, look at its
        <a href={href(["services", name], { tab: "timeline" })}>timeline</a>, or return to the
        <a href={href(["services"])}>list of services</a>.
      </Empty>
    </Card>
  {:else}
    <Load query={service}>
      {#snippet children(data)}
        <p class="row muted summary">
          <Health value={stateOfAll(data.instances)} copies={data.instances.map(({ source }) => source)} />
          <span>{count(data.instances.length, ofNodes ? "node" : "instance")}</span>
          <span>{count(new Set(data.instances.map(({ region }) => region)).size, "region")}</span>
        </p>
        <StaleNote copies={[...sourcesOf(data), ...(plan.data?.routes ?? []).map(({ record }) => record?.source)]} />
        <Tabs {tabs} />
        {#if tab === "instances"}
          <Instances {name} {data} />
          {#if !ofNodes}<Definition {data} />{/if}
        {:else if tab === "checks"}
          <Checks {name} instances={data.instances} />
        {:else if tab === "regions"}
          <Load query={plan}>{#snippet children(explained)}<Regions plan={explained} />{/snippet}</Load>
        {:else if tab === "traffic"}
          <div class="traffic">
            <div>
              {#if may("list", "proxy")}<TrafficCharts by="service" {name} />{/if}
            </div>
            <RecentChanges {name} />
          </div>
        {:else if tab === "routes"}
          <Load query={plan}>{#snippet children({ routes })}<Routes {name} {routes} />{/snippet}</Load>
        {:else if tab === "timeline"}
          <Timeline {name} />
        {:else if tab === "policies"}
          <Policies {name} />
        {:else if may("list", "service", name)}
          <History kind="service" {name} />
        {/if}
      {/snippet}
    </Load>
  {/if}
</Page>

<style>
  .summary {
    gap: 4px 16px;
    margin-top: -12px;
  }
  .traffic {
    display: grid;
    grid-template-columns: minmax(0, 1fr);
    align-items: start;
    gap: 16px;
  }
  @media (min-width: 1100px) {
    .traffic {
      grid-template-columns: minmax(0, 2fr) minmax(0, 1fr);
    }
  }
</style>
