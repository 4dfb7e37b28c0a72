<script lang="ts">
  import { may } from "../../api/access.svelte";
  import type { Check, Instance } from "../../api/types";
  import Card from "../../components/Card.svelte";
  import { cli, scopeFlags } from "../../components/cli";
  import Empty from "../../components/Empty.svelte";
  import Name from "../../components/Name.svelte";
  import Table from "../../components/Table.svelte";
  import Time from "../../components/Time.svelte";
  import { remoteRegion } from "../../shell/router.svelte";
  import { instanceTitle, nodeService } from "./catalog";
  import { describe } from "./describe";
  import { stateOf, states } from "./health";
  import Health from "./Health.svelte";

  let { name, instances }: { name: string; instances: Instance[] } = $props();

  const rows = $derived(
    instances
      .flatMap((instance) =>
        instance.checks.map((check) => {
          const status = instance.check_status.find(({ check_id }) => check_id === check.id);
          return { instance, check, status, state: stateOf(status?.health) };
        }),
      )
      .sort((a, b) => states.indexOf(b.state) - states.indexOf(a.state)),
  );

  const title = (check: Check): string =>
    check.type === "CHECK_TYPE_MAINTENANCE" ? "Maintenance" : check.consul?.name || check.consul?.id || check.id;

  const description = $derived(
    may("list", "instance", name) === false
      ? "Your roles do not allow you to see the output of checks."
      : "Failing checks come first. The output is from the last change of status.",
  );
</script>

<Card title="Health checks" {description} flush>
  <Table
    label="Health checks"
    columns={[name === nodeService ? "Node" : "Instance", "Check", "Status", "Since", "Output"]}
    {rows}
    key={({ instance, check }) => `${instance.region}/${instance.id}/${check.id}`}
  >
    {#snippet cells({ instance, check, status, state })}
      <td class="id">
        <strong><Name value={instanceTitle(instance)} /></strong>
        <div>
          <small class="muted"><Name value={[instance.node, instance.region].filter(Boolean).join(" in ")} /></small>
        </div>
      </td>
      <td class="check">
        <Name value={title(check)} />
        <div><small class="muted"><Name value={describe(check, instance)} /></small></div>
        {#if check.consul?.notes}<div><small class="muted"><Name value={check.consul.notes} /></small></div>{/if}
      </td>
      <td><Health value={state} copies={[instance.source]} /></td>
      <td><Time value={status?.since} /></td>
      <td class="mono output"><Name value={status?.output || "–"} /></td>
    {/snippet}
    {#snippet empty()}
      {#if name === nodeService}<Empty title="No node has a health check">
          A node without checks counts as passing.
        </Empty>{:else if remoteRegion()}<Empty title="The copy has no health checks of this service" />{:else}
        <Empty
          title="No instance has a health check"
          command={cli(
            "service",
            "register",
            name,
            ["--address", "10.0.0.1", "--port", "8080", "--check", "tcp"],
            scopeFlags(),
          )}
        >
          An instance without checks always counts as passing. Register it again with a check.
        </Empty>
      {/if}
    {/snippet}
  </Table>
</Card>

<style>
  .id :global(bdi) {
    max-width: 22ch;
  }
  .check {
    min-width: 180px;
  }
  .output {
    min-width: 260px;
    white-space: pre-wrap;
  }
</style>
