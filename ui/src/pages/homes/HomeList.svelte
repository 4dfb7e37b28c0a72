<script lang="ts">
  import { may } from "../../api/access.svelte";
  import { query } from "../../api/query.svelte";
  import type { HomeChange } from "../../api/types";
  import Badge from "../../components/Badge.svelte";
  import Card from "../../components/Card.svelte";
  import { cli } from "../../components/cli";
  import Empty from "../../components/Empty.svelte";
  import Load from "../../components/Load.svelte";
  import Name from "../../components/Name.svelte";
  import Table from "../../components/Table.svelte";
  import Time from "../../components/Time.svelte";
  import { listPlacements, regions } from "../../remote/regions.svelte";
  import { href, isLocal, scope } from "../../shell/router.svelte";
  import { pathOf } from "./move";
  import MoveDialog from "./MoveDialog.svelte";

  async function read() {
    const { placements, changes } = await listPlacements();
    const last: Record<string, HomeChange | undefined> = {};
    const pending: typeof last = {};
    for (const change of changes) (change.state === "done" ? last : pending)[pathOf(change)] = change;
    return placements.map((row) => ({ ...row, last: last[pathOf(row)], pending: pending[pathOf(row)] }));
  }
  // A move becomes stalled without a change.
  const list = query(read, { on: ["placement", "namespace", "tenant"], poll: 2000 });

  const kinds: Record<string, string | undefined> = {
    move: "Moved",
    takeover: "Taken over",
    "forced-takeover": "Taken over by force",
    adoption: "Adopted",
  };
  const isCut = (home: string): boolean =>
    regions.others.some(({ region, state }) => region === home && state === "cut");

  let dialog: MoveDialog;
</script>

<MoveDialog bind:this={dialog} />
{#each list.data ?? [] as { pending }, i (i)}
  {#if pending?.state === "stalled"}
    <p class="note bad">
      <strong>The move of <Name value={pathOf(pending)} /> has stalled,</strong> and {pending.from} accepts no writes to it.
      Repair the link to {pending.to}. If that region is lost, run <code>{cli("region", "adopt", pending.to)}</code> in {pending.from}.
    </p>
  {/if}
{/each}
<Card title="Placements" description="The longest matching prefix decides the home of a name." flush>
  <Load query={list}>
    {#snippet children(rows)}
      <Table
        label="Homes"
        columns={["Namespace", "Prefix", "Home", "Former home", "Last change", "Actions"]}
        {rows}
        key={pathOf}
      >
        {#snippet cells(row)}
          {const { tenant, namespace, prefix, home, last, pending } = $derived(row)}
          <td><Name value="{tenant}/{namespace}" /></td>
          <td>
            {#if prefix}<code><Name value={prefix} /></code>{:else}<span class="muted nowrap">
                whole namespace
              </span>{/if}
          </td>
          <td class="nowrap">
            <strong><Name value={home} /></strong>
            {#if isLocal(home)}<Badge tone="info">this region</Badge>{:else if isCut(home)}<Badge tone="bad">
                link cut
              </Badge>{/if}
            {#if pending}
              {const stalled = $derived(pending.state === "stalled")}
              <div>
                <Badge tone={stalled ? "bad" : "warning"}>{stalled ? "Stalled move" : "Moving"} to {pending.to}</Badge>
                <small class="muted">started <Time value={pending.time} /></small>
              </div>
            {/if}
          </td>
          <td class="nowrap"><Name value={last?.from ?? "–"} /></td>
          <td>
            {#if last}
              {kinds[last.kind] ?? "Changed"}
              <Time value={last.time} />
              <div><small class="muted">by <Name value={last.principal} /></small></div>
            {:else}–{/if}
          </td>
          <td class="actions">
            {#if last && last.kind !== "move"}
              <a
                class="button small"
                aria-label="Superseded records of {pathOf(row)}"
                href={href(["homes"], { tenant, namespace, prefix, tab: "superseded" })}
              >
                Superseded
              </a>
            {/if}
            {#if regions.others.length && may("put", "placement", prefix && `${prefix}*`, { tenant, namespace })}
              <button class="small" aria-label="Move {pathOf(row)}" onclick={() => dialog.open(row, pending?.to)}>
                Move
              </button>
            {/if}
          </td>
        {/snippet}
        {#snippet empty()}
          <Empty title="No namespace is federated" command={cli("federation", "invite", "--share", scope.tenant)}>
            The first invitation for a tenant makes this region the home of its namespaces.
          </Empty>
        {/snippet}
      </Table>
    {/snippet}
  </Load>
</Card>
