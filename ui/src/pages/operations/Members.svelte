<script lang="ts">
  import { may } from "../../api/access.svelte";
  import { api, segment } from "../../api/http";
  import { query } from "../../api/query.svelte";
  import type { DiagnoseResponse, Member } from "../../api/types";
  import { act } from "../../components/action.svelte";
  import Card from "../../components/Card.svelte";
  import { cli } from "../../components/cli";
  import Load from "../../components/Load.svelte";
  import MemberTable from "./MemberTable.svelte";
  import Versions from "./Versions.svelte";

  const doctor = query(() => api.get<DiagnoseResponse>("/doctor"), { poll: 1000 });
  const mayChange = $derived(may("admin", "cluster", "members"));
  const votes = (member?: Member): boolean => (member?.role || "voter") === "voter";
  const voters = $derived(doctor.data?.members.filter(({ member }) => votes(member)).length ?? 0);

  function promote(name: string): void {
    void act({
      title: `Promote ${name} to a voter?`,
      text: `The region will have ${voters + 1} voters, and ${Math.floor((voters + 1) / 2) + 1} of them must be alive to accept writes.`,
      confirm: "Promote",
      command: () => cli("members", "promote", name),
      run: () => api.post(`/members/${segment(name)}/promote`, {}),
      done: "The promotion has started.",
    });
  }

  function remove(name: string): void {
    void act({
      title: `Remove ${name} from the region?`,
      text: "The node stops, and can return only with an empty data directory and a new join token. Move its clients and proxies to other nodes first.",
      confirm: "Remove",
      destructive: true,
      retype: name,
      command: () => cli("members", "remove", name),
      run: () => api.delete(`/members/${segment(name)}`),
      done: "The removal has started.",
    });
  }
</script>

<Card
  title="Members"
  description="Voters elect the leader. Standbys and replicas have all data, but do not vote. A replica adds capacity for proxies and reads, and never replaces a failed voter."
  flush
>
  <Load query={doctor}>
    {#snippet children({ members })}
      <MemberTable {members}>
        {#snippet actions(member)}
          {const name = $derived(member.node?.name ?? "")}
          {#if mayChange && (member.role === "standby" || member.role === "replica") && member.alive}
            <button class="small" aria-label="Promote {name}" onclick={() => promote(name)}>Promote</button>
          {/if}
          {#if mayChange && member.role !== "leaving" && (voters > 1 || !votes(member))}
            <button class="small" aria-label="Remove {name}" onclick={() => remove(name)}>Remove</button>
          {/if}
        {/snippet}
      </MemberTable>
      {#if mayChange}
        <p class="muted">To add a node, create a join token with <code>supercluster members add NAME</code>.</p>
      {/if}
    {/snippet}
  </Load>
</Card>
<Versions members={doctor.data?.members ?? []} />

<style>
  p {
    padding: 10px 16px;
    border-top: 1px solid var(--border);
    font-size: 13px;
  }
</style>
