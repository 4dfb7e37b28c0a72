<!-- Shows the last 15 minutes of a service, route or proxy in the selected namespace. -->
<script lang="ts">
  import { api } from "../api/http";
  import { query } from "../api/query.svelte";
  import type { GetTrafficHistoryResponse } from "../api/types";
  import { cli, scopeFlags } from "../components/cli";
  import Empty from "../components/Empty.svelte";
  import ErrorNote from "../components/ErrorNote.svelte";
  import Load from "../components/Load.svelte";
  import { scope } from "../shell/router.svelte";

  let { by, name }: { by: "service" | "route" | "proxy"; name: string } = $props();

  // Derived strings keep the charts in place when the parent passes the same values again.
  const kind = $derived(`TRAFFIC_BY_${by.toUpperCase()}`);
  const subject = $derived(name);
  const history = query(
    () => api.get<GetTrafficHistoryResponse>("/traffic/history", { ...scope, by: kind, name: subject }),
    { poll: 5000 },
  );
</script>

<Load query={history}>
  {#snippet children({ points, silent_nodes })}
    <div class="stack">
      {#if silent_nodes.length}
        <p class="note warning">The traffic that was reported to {silent_nodes.join(", ")} is missing.</p>
      {/if}
      {#if points.length}
        {#await import("./HistoryCharts.svelte")}
          <p class="muted" role="status" aria-busy="true">Loading the charts…</p>
        {:then { default: HistoryCharts }}
          <HistoryCharts {points} />
        {:catch error}
          <ErrorNote {error} retry={() => location.reload()} />
        {/await}
      {:else}
        <Empty title="No requests in the last 15 minutes" command={cli("traffic", "top", "--by", by, scopeFlags())}>
          Charts appear within 20 seconds after a proxy in this region handles a request.
        </Empty>
      {/if}
    </div>
  {/snippet}
</Load>
