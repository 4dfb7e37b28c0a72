<script lang="ts">
  import type { Snippet } from "svelte";
  import type { Member, MemberReport } from "../../api/types";
  import Badge from "../../components/Badge.svelte";
  import { bytes, duration, number, seconds } from "../../components/format";
  import Name from "../../components/Name.svelte";
  import Table from "../../components/Table.svelte";
  import Time from "../../components/Time.svelte";

  /** With `actions`, the table also has the columns that an operator needs. */
  let { members, actions }: { members: MemberReport[]; actions?: Snippet<[Member]> } = $props();

  const columns = $derived([
    ...["Node", "State", "Role", "Version", ">Proxies"],
    ...(actions ? [">Disk free", "API address", "Started", "Actions"] : []),
  ]);
</script>

<Table label="Members" {columns} rows={members} key={({ member }) => `${member?.node?.name}/${member?.node?.replica}`}>
  {#snippet cells({ member, error, version, started, disk_free_bytes })}
    {#if member}
      <td class="nowrap">
        <strong><Name value={member.node?.name ?? ""} /></strong>
        {#if member.leader}<Badge tone="info">leader</Badge>{/if}
      </td>
      <td>
        <Badge tone={member.alive ? "good" : "bad"}>{member.alive ? "alive" : "down"}</Badge>
        {#if !member.alive && seconds(member.last_heard)}<small class="muted nowrap">
            for {duration(member.last_heard)}
          </small>{/if}
      </td>
      <td>
        {member.role || "voter"}
        {#if member.progress}<div><small class="muted"><Name value={member.progress} /></small></div>{/if}
      </td>
      <td>
        {#if version}<Name value={version} />{:else}<span class="muted">
            <Name value={member.alive ? `unknown: ${error}` : "–"} />
          </span>{/if}
      </td>
      <td class="number">{member.alive ? number(member.proxies) : "–"}</td>
      {#if actions}
        <td class="number">{disk_free_bytes ? bytes(disk_free_bytes) : "–"}</td>
        <td class="mono nowrap"><Name value={member.node?.grpc_address || "–"} /></td>
        <td><Time value={started} /></td>
        <td class="actions">{@render actions(member)}</td>
      {/if}
    {/if}
  {/snippet}
</Table>
