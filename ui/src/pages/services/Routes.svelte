<script lang="ts">
  import { limitOf } from "../../api/access.svelte";
  import Card from "../../components/Card.svelte";
  import { cli, scopeFlags } from "../../components/cli";
  import Empty from "../../components/Empty.svelte";
  import Limited from "../../components/Limited.svelte";
  import Message from "../../components/Message.svelte";
  import Name from "../../components/Name.svelte";
  import Table from "../../components/Table.svelte";
  import StaleHome from "../../editor/StaleHome.svelte";
  import { href } from "../../shell/router.svelte";
  import type { RouteRow } from "./reach";

  let { name, routes }: { name: string; routes: RouteRow[] } = $props();

  const problems = (route: RouteRow): string[] => [
    ...route.hidden.map((hidden) => `Another route takes its requests (${hidden})`),
    ...route.warnings,
  ];
</script>

<Card title="Routes" description="The routes in this namespace that send requests to the service." flush>
  <StaleHome kinds={["route"]} />
  <Limited kind="route" />
  {#if limitOf("route")}<p class="note">Whether other routes take their requests is not checked.</p>{/if}
  <Table label="Routes" columns={["Route", "Hosts", "Matches", "Port", "Home"]} rows={routes} key={(_, index) => index}>
    {#snippet cells(row)}
      <td>
        <a href={href(["resources", "route", row.name])}><Name value={row.name} /></a>
        {#each problems(row) as problem, index (index)}<div>
            <small class="problem"><Message text={problem} /></small>
          </div>{/each}
      </td>
      <td><Name value={row.hosts.join(", ")} /></td>
      <td><Name value={row.matches} /></td>
      <td class={["nowrap", { muted: !row.port }]}>{row.port || "default"}</td>
      <td class="nowrap">{row.record?.source?.region}</td>
    {/snippet}
    {#snippet empty()}
      <Empty
        title="No route {limitOf('route') ? 'that you may list ' : ''}leads to this service"
        command={cli("route", "put", name, "--host", `${name}.example`, "--service", name, scopeFlags())}
      >
        Add a route to send it the requests for a host.
      </Empty>
    {/snippet}
  </Table>
</Card>

<style>
  .problem {
    color: var(--warning);
  }
</style>
