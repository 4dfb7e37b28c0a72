<script lang="ts">
  import { may, maySome } from "../../api/access.svelte";
  import { api } from "../../api/http";
  import { listResources } from "../../api/lists";
  import { query } from "../../api/query.svelte";
  import type { BackupSchedule, DiagnoseResponse, ListScheduleStatusResponse } from "../../api/types";
  import Badge, { type Tone } from "../../components/Badge.svelte";
  import Card from "../../components/Card.svelte";
  import Empty from "../../components/Empty.svelte";
  import { bytes, duration, seconds } from "../../components/format";
  import Load from "../../components/Load.svelte";
  import Name from "../../components/Name.svelte";
  import Table from "../../components/Table.svelte";
  import Time from "../../components/Time.svelte";
  import { href } from "../../shell/router.svelte";
  import Message from "../../components/Message.svelte";

  const kind = "backup-schedule";
  const mayList = $derived(maySome("list", kind));
  const mayDiagnose = $derived(may("list", "cluster"));
  const status = query(() => api.get<ListScheduleStatusResponse>("/backup-status"), { on: [kind], poll: 2000 });
  const stored = query(() => (mayList ? listResources(kind, {}) : undefined), { on: [kind] });
  const doctor = query(() => (mayDiagnose ? api.get<DiagnoseResponse>("/doctor") : undefined), { poll: 5000 });
  const tones: Record<string, Tone> = { ok: "good", failing: "bad", starting: "info", paused: "warning" };

  function plan({ every = "86400s", changes_every = "60s", keep, recipients, plaintext }: BackupSchedule): string {
    const changes = seconds(changes_every) ? `, changes every ${duration(changes_every)}` : "";
    const encryption = plaintext ? "; not encrypted" : recipients.length ? "; encrypted for its recipients" : "";
    return `Full every ${duration(every)}${changes}; keeps ${keep || 7}${encryption}`;
  }
</script>

<Card title="Schedules" description="The leader backs up the whole region, and verifies what it has stored." flush>
  {#snippet actions()}
    {#if maySome("put", kind)}<a class="button primary" href={href(["resources", kind], { new: true })}>
        Create schedule
      </a>{/if}
  {/snippet}
  <Load query={status}>
    {#snippet children({ schedules })}
      {#if status.error}<p class="note warning">
          This status is out of date: <Message text={status.error.message} />
        </p>{/if}
      <Table
        label="Backup schedules"
        columns={["Name", "State", "Destination", "Restorable until", "Last full", ">Size", "Actions"]}
        rows={schedules}
        key={({ name }) => name}
      >
        {#snippet cells(row)}
          {const schedule = $derived(
            stored.data?.find(({ backup_schedule }) => backup_schedule?.name === row.name)?.backup_schedule,
          )}
          <td><strong><Name value={row.name} /></strong></td>
          <td class="state">
            <Badge tone={tones[row.state]}>{row.state}</Badge>
            {#each [...row.problems, ...row.warnings] as text, i (i)}
              <div><small class="muted"><Message {text} /></small></div>
            {/each}
          </td>
          <td class="destination">
            <code><Name value={row.to} /></code>
            {#if schedule}<div><small class="muted">{plan(schedule)}</small></div>{/if}
          </td>
          <td>
            <Time value={row.covered_until} />
            {#if row.group}<div><small class="muted">Group: <Time value={row.group.covered_until} /></small></div>{/if}
          </td>
          <td><Time value={row.last_full} absent="never" /></td>
          <td class="number">{row.last_full ? bytes(row.size) : "–"}</td>
          <td class="actions">
            {#if may("put", kind, row.name)}
              <a class="button small" aria-label="Edit {row.name}" href={href(["resources", kind, row.name])}>Edit</a>
            {/if}
          </td>
        {/snippet}
        {#snippet empty()}
          <Empty title="No backups are scheduled" command="supercluster backup create --out backups">
            Create a schedule that writes to a shared directory or an S3 bucket. For a single backup, run:
          </Empty>
        {/snippet}
      </Table>
    {/snippet}
  </Load>
</Card>

{#if mayDiagnose}
  <Card title="Last backup of each node" description="Manual and scheduled full backups since the node started." flush>
    <Load query={doctor}>
      {#snippet children({ members })}
        <Table
          label="Last backups"
          columns={["Node", "Created", ">Size", ">Took", "Last failure"]}
          rows={members}
          key={(_, i) => i}
        >
          {#snippet cells({ member, backup, error })}
            <td><strong><Name value={member?.node?.name ?? ""} /></strong></td>
            <td><Time value={backup?.last} absent={error ? "unknown" : "none"} /></td>
            <td class="number">{backup?.last ? bytes(backup.size) : "–"}</td>
            <td class="number">{duration(backup?.took)}</td>
            <td><Time value={backup?.failed} /> <Name value={backup?.failure ?? ""} /></td>
          {/snippet}
        </Table>
      {/snippet}
    </Load>
  </Card>
{/if}

<style>
  .state:has(small),
  .destination {
    min-width: 220px;
  }
  :is(.state, .destination) :global(bdi) {
    overflow-wrap: anywhere;
  }
</style>
