<script lang="ts">
  import { may } from "../../api/access.svelte";
  import { api } from "../../api/http";
  import { query } from "../../api/query.svelte";
  import type { ListLeasesResponse } from "../../api/types";
  import Card from "../../components/Card.svelte";
  import { cli, scopeFlags } from "../../components/cli";
  import Empty from "../../components/Empty.svelte";
  import { duration, number } from "../../components/format";
  import Load from "../../components/Load.svelte";
  import Name from "../../components/Name.svelte";
  import Table from "../../components/Table.svelte";
  import { route, scope } from "../../shell/router.svelte";
  import { leaseHex } from "./bytes";
  import { revoke } from "./change";
  import LeaseLink from "./LeaseLink.svelte";
  import Pager from "./Pager.svelte";
  import Session from "./Session.svelte";

  const leases = query(
    () => api.get<ListLeasesResponse>("/leases", { ...scope, page_size: 100, page_token: route.param("page") }),
    { poll: 1000 },
  );
</script>

<Load query={leases}>
  {#snippet children(page)}
    <Card flush>
      <Table
        label="Leases"
        columns={["Lease", "Owner", ">Remaining", ">TTL", ">Keys", "Actions"]}
        rows={page.leases}
        key={(lease) => lease.id}
      >
        {#snippet cells(lease)}
          <td><LeaseLink id={lease.id} /><Session session={lease.session} /></td>
          <td><Name value={lease.owner} /></td>
          <td class="number">{lease.session?.no_ttl ? "–" : duration(lease.remaining)}</td>
          <td class="number">{lease.session?.no_ttl ? "No TTL" : duration(lease.ttl)}</td>
          <td class="number">{number(lease.key_count)}</td>
          <td class="actions">
            {#if may("delete", "lease")}
              <button class="small" aria-label="Revoke {leaseHex(lease.id)}" onclick={() => revoke(lease)}>
                Revoke
              </button>
            {/if}
          </td>
        {/snippet}
        {#snippet empty()}
          {#if route.param("page")}
            <Empty title="There are no more leases" />
          {:else}
            <Empty title="This namespace has no leases" command={cli("lease", "grant", "60s", scopeFlags())}>
              A lease deletes its keys unless a program keeps it alive.
            </Empty>
          {/if}
        {/snippet}
      </Table>
    </Card>
    <Pager next={page.next_page_token} />
  {/snippet}
</Load>
