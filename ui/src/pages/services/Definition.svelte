<script lang="ts">
  import type { GetServiceResponse } from "../../api/types";
  import Card from "../../components/Card.svelte";
  import { enumText } from "../../components/format";
  import Name from "../../components/Name.svelte";

  let { data }: { data: GetServiceResponse } = $props();
</script>

{#if data.service}
  {const { protocol, ports, metadata, fail_closed, tls, source } = $derived(data.service)}
  <Card title="Definition" description={data.defined ? undefined : "The service has none, so the defaults apply."}>
    <dl class="facts">
      <dt>Protocol</dt>
      <dd>{enumText(protocol, "PROTOCOL_").replace("unspecified", "http (default)")}{tls ? " over TLS" : ""}</dd>
      {#if ports.length}
        <dt>Named ports</dt>
        <dd>{ports.map(({ name, port }) => (port ? `${name} (${port})` : name)).join(", ")}</dd>
      {/if}
      <dt>If all fail</dt>
      <dd>Clients receive {fail_closed ? "no endpoints" : "the last known endpoints"}</dd>
      {#if Object.keys(metadata).length}
        <dt>Metadata</dt>
        <dd>
          {#each Object.entries(metadata) as [key, value] (key)}<div><Name value={key} />: <Name {value} /></div>{/each}
        </dd>
      {/if}
      {#if source}
        <dt>Written</dt>
        <dd>In {source.region}, at revision {source.revision}</dd>
      {/if}
    </dl>
  </Card>
{/if}
