<!-- Names the Consul session that a lease belongs to. -->
<script lang="ts">
  import type { LeaseSession } from "../../api/types";
  import Name from "../../components/Name.svelte";

  let { session }: { session?: LeaseSession } = $props();
</script>

{#if session}
  <div>
    Consul session <strong><Name value={session.name} /></strong>
    {#if session.node}on node <Name value={session.node} />{/if}
  </div>
  <small class="muted mono nowrap">{session.id}</small>
{/if}
