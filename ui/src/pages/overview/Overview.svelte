<script lang="ts">
  import { may, maySome } from "../../api/access.svelte";
  import { api } from "../../api/http";
  import { allowedOnly } from "../../api/lists";
  import { query } from "../../api/query.svelte";
  import { session } from "../../api/session.svelte";
  import type { DiagnoseResponse, ListProxiesResponse, ListServicesResponse } from "../../api/types";
  import Card from "../../components/Card.svelte";
  import { count } from "../../components/format";
  import Load from "../../components/Load.svelte";
  import Page from "../../components/Page.svelte";
  import StaleHome from "../../editor/StaleHome.svelte";
  import StaleNote from "../../editor/StaleNote.svelte";
  import { href, inScope, scope } from "../../shell/router.svelte";
  import { getFederation } from "../federation/status";
  import MemberTable from "../operations/MemberTable.svelte";
  import Counts from "./Counts.svelte";
  import { regionFindings } from "./findings";
  import Problems from "./Problems.svelte";
  import Regions from "./Regions.svelte";
  import ServiceHealth from "./ServiceHealth.svelte";
  import Start from "./Start.svelte";
  import { alone, topologyOf } from "./topology";
  import { followTrafficFindings } from "./traffic-findings.svelte";

  const region = $derived(session.user?.region ?? "");
  const mayDiagnose = $derived(may("get", "cluster") && may("list", "cluster"));
  const mayMap = $derived(may("get", "federation"));
  const mayList = $derived(maySome("list", "service"));

  const doctor = query(() => (mayDiagnose ? api.get<DiagnoseResponse>("/doctor") : undefined), { poll: 2500 });
  const regions = query(
    () =>
      mayMap
        ? getFederation().then((status) =>
            status ? { ...topologyOf(status), problems: status.problems?.length } : alone(region),
          )
        : undefined,
    { poll: 1000 },
  );

  const listed = 5;
  async function readServices() {
    const where = await allowedOnly("service", { ...scope });
    const read = (health: string) =>
      api.get<ListServicesResponse>("/services", { ...where, health, page_size: listed });
    const [critical, warning] = await Promise.all([read("SERVICE_HEALTH_CRITICAL"), read("SERVICE_HEALTH_WARNING")]);
    // A service can change its health between the two reads.
    const others = warning.services.filter(({ name }) => !critical.services.some((other) => other.name === name));
    return {
      counts: critical.counts,
      copies: critical.copies,
      unhealthy: [...critical.services, ...others].slice(0, listed),
    };
  }
  const services = query(() => (mayList ? readServices() : undefined), {
    on: (change) => ["service", "instance", "summary"].includes(change.kind) && inScope(change),
    poll: 2500,
    pollIf: (): boolean => !!services.data?.copies?.length,
  });
  const empty = $derived(services.data?.counts?.total === 0 && may("list", "service"));

  const mayListProxies = $derived(may("list", "proxy"));
  const proxies = query(
    () => (mayListProxies ? api.get<ListProxiesResponse>("/proxies", { page_size: 1000 }) : undefined),
    { poll: 5000 },
  );
  const traffic = followTrafficFindings(() => !!mayDiagnose, proxies);
  const findings = $derived([...regionFindings(regions), ...traffic.findings]);
  // The counts follow each change, so they can show a critical service before the findings do.
  const loading = $derived(
    (mayMap !== false && !regions.data) || regions.late || traffic.loading || !!services.data?.counts?.critical,
  );
</script>

<Page title="Overview" description="The state of the mesh, as region {region} sees it.">
  {#if regions.data?.problems}
    <p class="note warning">
      <strong>The federation needs an operator: {count(regions.data.problems, "problem")}.</strong>
      <a href={href(["federation"])}>Show the next steps</a>
    </p>
  {/if}
  <StaleHome kinds={["service"]} />
  <StaleNote copies={services.data?.copies} />
  <Counts services={services.data?.counts} members={doctor.data?.members} topology={regions.data} {proxies} />
  {#if empty}<Start />{/if}
  {#if mayMap || mayDiagnose}
    <div class="pair">
      {#if mayMap}<Regions {regions} />{/if}
      {#if mayDiagnose}<Problems {doctor} others={findings} {loading} limits={traffic.limits} />{/if}
    </div>
  {/if}
  <div class="pair">
    {#if mayDiagnose}
      <Card title="Members" description="The nodes of this region." flush>
        {#snippet actions()}<a href={href(["operations"])}>Details</a>{/snippet}
        <Load query={doctor}>
          {#snippet children({ members })}<MemberTable {members} />{/snippet}
        </Load>
      </Card>
    {/if}
    {#if mayList && !empty}<ServiceHealth {services} />{/if}
  </div>
  {#if mayList === false}
    <p class="note">
      You may not list the services of this namespace. Select another one, or ask an administrator for a role.
    </p>
  {/if}
  {#if mayMap === false && mayDiagnose === false}
    <p class="muted">Regions, members and their problems are shown to users with a region-wide role.</p>
  {/if}
</Page>

<style>
  .pair {
    display: flex;
    flex-wrap: wrap;
    gap: 16px;
  }
  .pair > :global(*) {
    flex: 2 1 360px;
  }
  .pair > :global(:first-child) {
    flex: 3 1 540px;
  }
  .pair:not(:has(:global(section))) {
    display: none;
  }
</style>
