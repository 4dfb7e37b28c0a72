<script lang="ts">
  import { api } from "../../api/http";
  import { query } from "../../api/query.svelte";
  import type { GetStatusResponse, MemberReport } from "../../api/types";
  import Badge from "../../components/Badge.svelte";
  import Card from "../../components/Card.svelte";
  import { bytes, count, number } from "../../components/format";
  import Load from "../../components/Load.svelte";
  import Name from "../../components/Name.svelte";

  let { members }: { members: MemberReport[] } = $props();

  const status = query(() => api.get<GetStatusResponse>("/status"), { poll: 5000 });
  const versions = $derived(Object.entries(Object.groupBy(members, ({ version }) => version || "unknown")));
</script>

<div class="grid wide">
  <Card title="Versions">
    <Load query={status}>
      {#snippet children({ feature_level, version_level, nodes_behind, manual_finish })}
        <dl class="facts">
          <dt>Running</dt>
          <dd>
            {#each versions as [version, nodes = []] (version)}
              <div>
                <Name value={version} />
                <span class="muted">on <Name value={nodes.map(({ member }) => member?.node?.name).join(", ")} /></span>
              </div>
            {/each}
          </dd>
          <dt>Feature level</dt>
          <dd>
            {feature_level}
            {#if feature_level < version_level}
              <Badge tone="warning">{version_level} is available</Badge>
            {:else}
              <Badge tone="good">current</Badge>
            {/if}
          </dd>
          <dt>Upgrade</dt>
          <dd>
            {#if nodes_behind.length}
              Waiting for <Name value={nodes_behind.join(", ")} />. Continue with
              <code>supercluster upgrade check</code>.
            {:else if feature_level < version_level && manual_finish}
              When you no longer need to roll back, run <code>supercluster upgrade finish</code>.
            {:else if feature_level < version_level}
              Finishing.
            {:else}
              Before you start one, run <code>supercluster upgrade check</code>.
            {/if}
          </dd>
        </dl>
      {/snippet}
    </Load>
  </Card>
  <Card title="Store">
    <Load query={status}>
      {#snippet children(store)}
        <dl class="facts">
          <dt>Region</dt>
          <dd><Name value={store.region} /> <code class="muted">{store.region_id}</code></dd>
          <dt>Size</dt>
          <dd>{count(store.keys, "record")}, {bytes(store.bytes)}</dd>
          <dt>Revision</dt>
          <dd>{number(store.revision)} <span class="muted">in Raft term {number(store.term)}</span></dd>
          {#each store.alarms as alarm, i (i)}
            <dt><Badge tone="bad">alarm</Badge></dt>
            <dd><Name value={alarm} /></dd>
          {/each}
        </dl>
      {/snippet}
    </Load>
  </Card>
</div>
