<script lang="ts">
  import { api } from "../../api/http";
  import { query } from "../../api/query.svelte";
  import type { GetKeyResponse, KeyValue } from "../../api/types";
  import Card from "../../components/Card.svelte";
  import Load from "../../components/Load.svelte";
  import { href, navigate, scope } from "../../shell/router.svelte";
  import { fromBase64, fromHex, label, toBase64 } from "./bytes";
  import { mayUse, remove } from "./change";
  import LeaseLink from "./LeaseLink.svelte";
  import Value from "./Value.svelte";
  import WriteButton from "./WriteButton.svelte";

  let { hex }: { hex: string } = $props();

  async function read(): Promise<KeyValue | undefined> {
    return (await api.get<GetKeyResponse>("/kv/key", { ...scope, key: toBase64(fromHex(hex)) })).kv;
  }
  const stored = query(read, { poll: 5000 });

  async function removeAndLeave(kv: KeyValue): Promise<void> {
    if (await remove(kv)) navigate(href(["keys"]), { replace: true });
  }
</script>

<Load query={stored}>
  {#snippet children(kv)}
    {#if kv}
      {const key = $derived(fromBase64(kv.key))}
      <Card title={label(key)}>
        {#snippet actions()}
          {#if mayUse("put", key)}<WriteButton {kv} />{/if}
          {#if mayUse("delete", key)}<button onclick={() => removeAndLeave(kv)}>Delete</button>{/if}
        {/snippet}
        <dl class="facts">
          <dt>Version</dt>
          <dd>{kv.version}</dd>
          <dt>Created</dt>
          <dd>Revision {kv.create_revision}</dd>
          <dt>Modified</dt>
          <dd>Revision {kv.modify_revision}</dd>
          {#if kv.flags}
            <dt>Flags</dt>
            <dd>{kv.flags}</dd>
          {/if}
          <dt>Lease</dt>
          <dd><LeaseLink id={kv.lease} /></dd>
        </dl>
      </Card>
      <Value base64={kv.value} />
    {/if}
  {/snippet}
</Load>
