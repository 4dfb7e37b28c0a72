<script lang="ts">
  import { listableNames, limitOf } from "../../api/access.svelte";
  import { api, listAll } from "../../api/http";
  import { query } from "../../api/query.svelte";
  import type { ListLocksResponse, Lock } from "../../api/types";
  import Badge from "../../components/Badge.svelte";
  import Card from "../../components/Card.svelte";
  import { cli, scopeFlags } from "../../components/cli";
  import Empty from "../../components/Empty.svelte";
  import { count } from "../../components/format";
  import Limited from "../../components/Limited.svelte";
  import Load from "../../components/Load.svelte";
  import Name from "../../components/Name.svelte";
  import Table from "../../components/Table.svelte";
  import { route, scope, setParams } from "../../shell/router.svelte";
  import { fromBase64, fromText, label } from "./bytes";
  import LeaseLink from "./LeaseLink.svelte";
  import Pager from "./Pager.svelte";
  import Session from "./Session.svelte";

  const prefix = $derived(route.param("prefix"));

  async function read(): Promise<Pick<ListLocksResponse, "locks" | "next_page_token">> {
    const [params, page_token] = [{ ...scope, prefix }, route.param("page")];
    const limit = await listableNames("kv", params);
    const within = limit?.prefixes.filter((allowed) => allowed.startsWith(params.prefix)) ?? [];
    if (within.length < 2)
      return api.get("/locks", { ...params, prefix: within[0] ?? params.prefix, page_size: 20, page_token });
    // A page token belongs to one prefix.
    const lists = within.map((prefix) =>
      listAll("/locks", { ...params, prefix, page_size: 1000 }, (page: ListLocksResponse) => page.locks),
    );
    return { locks: (await Promise.all(lists)).flat(), next_page_token: "" };
  }
  const locks = query(read, { poll: 2000 });

  const queueOf = ({ holders, waiters }: Lock) => [
    ...holders.map((holder) => ({ ...holder, place: 0 })),
    ...waiters.map((waiter, index) => ({ ...waiter, place: index + 1 })),
  ];

  function summary({ holders, limit, waiters, waiter_count }: Lock): string {
    if (holders[0]?.session) return "A key that a Consul session has acquired. Its waiters are not known.";
    const held = limit > 1 ? `${holders.length} of ${limit} permits held` : "1 holder";
    const shown = waiters.length < waiter_count ? `, of which the first ${waiters.length} are shown` : "";
    return `${held}, ${count(waiter_count, "waiter")}${shown}`;
  }
</script>

<div class="row">
  <input
    type="search"
    aria-label="Lock prefix"
    placeholder="Lock prefix"
    spellcheck="false"
    value={prefix}
    oninput={(event) => setParams({ prefix: event.currentTarget.value, page: "" })}
  />
</div>
<Limited kind="kv" />
<Load query={locks}>
  {#snippet children(page)}
    {#each page.locks as lock, index (index)}
      {const name = $derived(label(fromText(lock.name)))}
      <Card title={name} description={summary(lock)} flush>
        <Table
          label="Queue of {name}"
          columns={["State", ">Token", "Lease", "Value"]}
          rows={queueOf(lock)}
          key={(row) => row.lease}
        >
          {#snippet cells(row)}
            <td class="fixed">
              {#if row.place}<Badge>waiter {row.place}</Badge>{:else}<Badge tone="good">holder</Badge>{/if}
            </td>
            <td class="fixed number">{row.session ? "–" : row.token}</td>
            <td class="fixed"><LeaseLink id={row.lease} /><Session session={row.session} /></td>
            <td class="value mono"><Name value={label(fromBase64(row.value)) || "–"} /></td>
          {/snippet}
        </Table>
      </Card>
    {:else}
      <Card flush>
        {#if prefix || route.param("page") || limitOf("kv")}
          <Empty title="No lock matches" />
        {:else}
          <Empty title="No lock is held" command={cli("lock", "jobs/report", scopeFlags(), "--", "sleep", "60")}>
            Locks, semaphores and elections appear here while they have a holder.
          </Empty>
        {/if}
      </Card>
    {/each}
    <Pager next={page.next_page_token} />
  {/snippet}
</Load>

<style>
  .fixed {
    width: 16%;
  }
  .value {
    min-width: 160px;
  }
</style>
