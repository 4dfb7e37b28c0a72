<script lang="ts">
  import { api } from "../../api/http";
  import { query } from "../../api/query.svelte";
  import type { GetReadinessResponse } from "../../api/types";
  import Card from "../../components/Card.svelte";
  import { duration, number } from "../../components/format";
  import Load from "../../components/Load.svelte";
  import Message from "../../components/Message.svelte";
  import Name from "../../components/Name.svelte";
  import Table from "../../components/Table.svelte";
  import Survival from "../overview/Survival.svelte";

  const report = query(() => api.get<GetReadinessResponse>("/region-readiness"), { poll: 15_000 });

  const rows = [
    ["homes", "Homes that must be adopted"],
    ["namespaces", "Namespaces that are not federated"],
    ["secrets", "Secrets without a copy"],
    ["certificates", "Certificates without a copy"],
    ["tokens", "Tokens that work nowhere else"],
    ["services", "Services that run nowhere else"],
    ["keys", "Keys, which are never replicated"],
    ["other", "Other records that are never replicated"],
    ["backup", "Age of the last backup"],
  ] as const;
</script>

<Load query={report}>
  {#snippet children({ regions, group })}
    {#if group}<Survival {group} />{/if}
    {#each regions as { region, error, backup_error } (region)}
      {#if error}
        <p class="note warning">
          <strong>{region} could not be asked.</strong> Its homes and services are those last known here. <Message
            text={error}
          />
        </p>
      {:else if backup_error}
        <p class="note"><strong>{region} may have a newer backup.</strong> <Message text={backup_error} /></p>
      {/if}
    {/each}
    <Card
      title="What the loss of each region would cost"
      description="A peer counts only the tenants that it has linked with this region."
      flush
    >
      <Table
        label="Readiness"
        columns={["Category", ...regions.map(({ region }) => region)]}
        {rows}
        key={([field]) => field}
      >
        {#snippet cells([field, title])}
          <td>{title}</td>
          {#each regions as one (one.region)}
            <td>
              {#if field === "backup"}
                {one.backup_age ? duration(one.backup_age) : one.error || one.backup_error ? "Unknown" : "No backup"}
              {:else if one[field]?.names.length}
                {const { count, names } = $derived(one[field])}
                <details>
                  <summary>{number(count)}</summary>
                  {#each names as name, i (i)}<div><Name value={name} /></div>{/each}
                  {#if count > names.length}<span class="muted">and {number(count - names.length)} more</span>{/if}
                </details>
              {:else}
                {one[field] ? number(one[field].count) : "Unknown"}
              {/if}
            </td>
          {/each}
        {/snippet}
      </Table>
    </Card>
  {/snippet}
</Load>
