<!-- The headline numbers. Those that the user may not read are left out. -->
<script lang="ts">
  import { may, maySome } from "../../api/access.svelte";
  import type { Query } from "../../api/query.svelte";
  import type { ListProxiesResponse, MemberReport, ServiceCounts } from "../../api/types";
  import Badge from "../../components/Badge.svelte";
  import { number } from "../../components/format";
  import Name from "../../components/Name.svelte";
  import Stat from "../../components/Stat.svelte";
  import { oldCopiesOnPage } from "../../editor/stale.svelte";
  import { href } from "../../shell/router.svelte";
  import type { Topology } from "./topology";

  interface Props {
    services?: ServiceCounts;
    members?: MemberReport[];
    topology?: Topology;
    proxies: Query<ListProxiesResponse>;
  }
  let { services, members, topology, proxies }: Props = $props();

  const sum = (values: number[]): number => values.reduce((a, b) => a + b, 0);
</script>

<div class="grid">
  {#if maySome("list", "service")}
    <Stat label="Services" value={services ? number(services.total) : "–"} href={href(["services"])}>
      {#if services?.critical}<Badge tone="bad">{number(services.critical)} critical</Badge>{/if}
      {#if services?.warning}<Badge tone="warning">{number(services.warning)} warning</Badge>{/if}
      {#if services?.passing}<Badge tone={oldCopiesOnPage().length ? "neutral" : "good"}>
          {number(services.passing)} passing
        </Badge>{/if}
      {#if services?.empty}<Badge>{number(services.empty)} empty</Badge>{/if}
      {#if services?.total === 0}None registered{/if}
    </Stat>
  {/if}
  {#if may("list", "proxy")}
    {const listed = $derived(proxies.data?.proxies ?? [])}
    {const more = $derived(!!proxies.data?.next_page_token)}
    {const total = $derived(
      more && members
        ? number(sum(members.map(({ member }) => member?.proxies ?? 0)))
        : number(listed.length) + (more ? "+" : ""),
    )}
    {const rejecting = $derived(
      listed.filter(({ types }) => types.some(({ nack, held_back }) => nack || held_back.length)).length,
    )}
    <Stat label="Proxies" value={proxies.data ? total : "–"} href={href(["proxies"])}>
      {#if rejecting}
        <Badge tone="bad">{number(rejecting)}{more ? "+" : ""} behind</Badge>
      {:else if more}
        Connected
      {:else if listed.length}
        <Badge tone="good">no rejections</Badge>
      {:else if proxies.data}
        None connected
      {/if}
    </Stat>
  {/if}
  {#if may("list", "cluster") && may("get", "cluster")}
    {const dead = $derived(members?.filter(({ member }) => !member?.alive).length)}
    {const leader = $derived(members?.find(({ member }) => member?.leader)?.member?.node?.name)}
    <Stat label="Members" value={members?.length ?? "–"} href={href(["operations"])}>
      {#if dead}<Badge tone="bad">{dead} down</Badge>{/if}
      {#if leader}
        <Badge tone="good"><Name value={leader} /> leads</Badge>
      {:else if members}
        <Badge tone="bad">no leader</Badge>
      {/if}
    </Stat>
  {/if}
  {#if may("get", "federation")}
    {const troubled = $derived(topology?.links.filter(({ state }) => state !== "up") ?? [])}
    {const cut = $derived(troubled.filter(({ state }) => state === "cut").length)}
    <Stat label="Regions" value={topology?.regions.length ?? "–"} href={href(["federation"])}>
      {#if cut}
        <Badge tone="bad">{cut} {cut === 1 ? "link" : "links"} cut</Badge>
      {:else if troubled.length}
        <Badge tone="warning">{troubled.length} silent</Badge>
      {:else if topology?.links.length}
        <Badge tone="good">all links up</Badge>
      {:else if topology}
        Not federated
      {/if}
    </Stat>
  {/if}
</div>

<style>
  .grid {
    --column: 150px;
  }
</style>
