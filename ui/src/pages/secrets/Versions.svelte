<script lang="ts">
  import { may } from "../../api/access.svelte";
  import type { Secret } from "../../api/types";
  import Badge from "../../components/Badge.svelte";
  import Card from "../../components/Card.svelte";
  import Empty from "../../components/Empty.svelte";
  import Name from "../../components/Name.svelte";
  import Table from "../../components/Table.svelte";
  import Time from "../../components/Time.svelte";
  import { destroy, remove, rollBack, undelete } from "./change";
  import { toneOf } from "./metadata";

  let { secret }: { secret: Secret } = $props();

  const can = (verb: string): boolean => !secret.status?.home && !!may(verb, "secret", secret.name);
</script>

<Card title="Versions" flush>
  <Table
    label="Versions"
    columns={[">Version", "State", "Written", "Ends", "Actions"]}
    rows={[...(secret.status?.versions ?? [])].reverse()}
    key={({ version }) => version}
  >
    {#snippet cells(row)}
      {const { version, state } = $derived(row)}
      <td class="number">{version}</td>
      <td>
        {#if state !== "active" || !row.retired}<Badge tone={toneOf(row)}>{state}</Badge>{/if}
        {#if row.retired}<Badge tone="neutral">revoked</Badge>{/if}
        {#if version === secret.status?.version}<Badge tone="info">current</Badge>{/if}
      </td>
      <td>
        <Time value={row.created} /> by <Name value={row.author || "unknown"} />
        {#if row.message}<p class="muted"><Name value={row.message} /></p>{/if}
      </td>
      <td>
        {#if row.valid_until}<p>Overlap: <Time value={row.valid_until} /></p>{/if}
        {#if row.expires || !row.valid_until}<Time value={row.expires} />{/if}
      </td>
      <td>
        {#if state !== "destroyed"}
          <div class="row">
            {#if can("put") && version !== secret.status?.version && !row.retired}
              <button class="small" onclick={() => rollBack(secret, version)}>Roll back</button>
            {/if}
            {#if can("put") && state !== "active"}
              <button class="small" onclick={() => undelete(secret, version)}>Undelete</button>
            {/if}
            {#if can("delete")}
              {#if state === "active"}<button class="small" onclick={() => remove(secret, version)}>Delete</button>{/if}
              <button class="small" onclick={() => destroy(secret, version)}>Destroy</button>
            {/if}
          </div>
        {/if}
      </td>
    {/snippet}
    {#snippet empty()}<Empty title="No value has been written">Write or rotate the secret.</Empty>{/snippet}
  </Table>
</Card>
