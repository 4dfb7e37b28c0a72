<script lang="ts">
  import { may } from "../../api/access.svelte";
  import { api, segment } from "../../api/http";
  import { query } from "../../api/query.svelte";
  import type { GetLeaseResponse, Lease } from "../../api/types";
  import Card from "../../components/Card.svelte";
  import Empty from "../../components/Empty.svelte";
  import { duration } from "../../components/format";
  import Load from "../../components/Load.svelte";
  import Name from "../../components/Name.svelte";
  import Table from "../../components/Table.svelte";
  import { href, navigate, scope } from "../../shell/router.svelte";
  import { fromBase64, label, leaseHex } from "./bytes";
  import { keyHref, revoke } from "./change";
  import Session from "./Session.svelte";

  let { id }: { id: string } = $props();

  // The keys require more permissions than the lease, and can be many.
  const read = (keys: boolean): Promise<GetLeaseResponse> => api.get(`/leases/${segment(id)}`, { ...scope, keys });
  const stored = query(() => read(false), { poll: 1000 });
  const attached = query(() => read(true), { poll: 5000 });

  async function revokeAndLeave(lease: Lease): Promise<void> {
    if (await revoke(lease)) navigate(href(["keys"], { tab: "leases" }), { replace: true });
  }
</script>

<Load query={stored}>
  {#snippet children({ lease })}
    {#if lease}
      <Card title="Lease {leaseHex(lease.id)}">
        {#snippet actions()}
          {#if may("delete", "lease")}<button onclick={() => revokeAndLeave(lease)}>Revoke</button>{/if}
        {/snippet}
        <dl class="facts">
          {#if lease.session}
            <dt>Belongs to</dt>
            <dd><Session session={lease.session} /></dd>
          {/if}
          <dt>Remaining</dt>
          <dd>{lease.session?.no_ttl ? "No TTL" : `${duration(lease.remaining)} of ${duration(lease.ttl)}`}</dd>
          <dt>Owner</dt>
          <dd><Name value={lease.owner} /></dd>
          <dt>Decimal ID</dt>
          <dd class="mono">{lease.id}</dd>
          <dt>When it ends</dt>
          <dd>Its keys are {lease.keep_keys ? "detached" : "deleted"}</dd>
        </dl>
      </Card>
      <Load query={attached}>
        {#snippet children(response)}
          <Card flush>
            <Table
              label="Attached keys"
              columns={["Attached key"]}
              rows={response.lease?.keys ?? []}
              key={(key) => key}
            >
              {#snippet cells(base64)}
                {const key = $derived(fromBase64(base64))}
                <td><a class="mono" href={keyHref(key)}><Name value={label(key)} /></a></td>
              {/snippet}
              {#snippet empty()}<Empty title="This lease has no keys" />{/snippet}
            </Table>
          </Card>
        {/snippet}
      </Load>
    {/if}
  {/snippet}
</Load>
