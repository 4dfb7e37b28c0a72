<script lang="ts">
  import { maySome } from "../../api/access.svelte";
  import { api, type Params } from "../../api/http";
  import { noneTitle } from "../../api/lists";
  import { query } from "../../api/query.svelte";
  import type { ListKeysResponse } from "../../api/types";
  import Card from "../../components/Card.svelte";
  import { cli, scopeFlags } from "../../components/cli";
  import Empty from "../../components/Empty.svelte";
  import Limited from "../../components/Limited.svelte";
  import Load from "../../components/Load.svelte";
  import Name from "../../components/Name.svelte";
  import Table from "../../components/Table.svelte";
  import { route, scope, setParams } from "../../shell/router.svelte";
  import { fromBase64, fromHex, fromText, label, prefixEnd, toBase64, toHex } from "./bytes";
  import { keyHref, mayUse } from "./change";
  import LeaseLink from "./LeaseLink.svelte";
  import Pager from "./Pager.svelte";
  import { partsOf, type Part } from "./ranges";
  import WriteButton from "./WriteButton.svelte";

  const pageSize = 100;
  const prefix = $derived(route.param("prefix"));
  const hex = $derived(route.has("hex"));

  // A page starts at a key. The page tokens of the API would keep showing an old revision.
  function rangeOf({ hex, exact }: Part, from: string): Params | undefined {
    if (from <= hex) return { "range.key": toBase64(fromHex(hex)), "range.prefix": !exact };
    if (exact || !from.startsWith(hex)) return undefined;
    const end = prefixEnd(fromHex(hex));
    return { "range.key": toBase64(fromHex(from)), "range.end": end && toBase64(end), "range.from_key": !end };
  }

  async function read(): Promise<{ kvs: ListKeysResponse["kvs"]; next: string }> {
    const [where, from] = [{ ...scope }, route.param("page")];
    const parts = await partsOf(toHex(hex ? fromHex(prefix) : fromText(prefix)), where);
    const ranges = parts.map((part) => rangeOf(part, from)).filter((range) => range !== undefined);
    const kvs: ListKeysResponse["kvs"] = [];
    for (const range of ranges) {
      const params = { ...where, ...range, keys_only: true, page_size: pageSize - kvs.length };
      const page = await api.get<ListKeysResponse>("/kv/keys", params);
      kvs.push(...page.kvs);
      if (kvs.length && (page.next_page_token || (kvs.length === pageSize && range !== ranges.at(-1)))) {
        return { kvs, next: `${toHex(fromBase64(kvs[kvs.length - 1].key))}00` };
      }
    }
    return { kvs, next: "" };
  }
  const keys = query(read, { poll: 2000 });
</script>

<div class="row">
  <input
    type="search"
    aria-label="Key prefix"
    placeholder="Key prefix"
    spellcheck="false"
    value={prefix}
    oninput={(event) => setParams({ prefix: event.currentTarget.value, page: "" })}
  />
  <label class="row">
    <input
      type="checkbox"
      checked={hex}
      onchange={(event) => setParams({ hex: event.currentTarget.checked, page: "" })}
    />
    Prefix is hex
  </label>
  {#if maySome("put", "kv") || mayUse("put", fromText(hex ? "" : prefix), { prefix: true })}
    <span class="end"><WriteButton prefix={hex ? "" : prefix} /></span>
  {/if}
</div>
<Limited kind="kv" />
<Load query={keys}>
  {#snippet children(page)}
    <Card flush>
      <Table
        label="Keys"
        columns={["Key", ">Version", ">Created", ">Modified", "Lease"]}
        rows={page.kvs}
        key={(kv) => kv.key}
      >
        {#snippet cells(kv)}
          {const key = $derived(fromBase64(kv.key))}
          <td class="key"><a class="mono" href={keyHref(key)}><Name value={label(key)} /></a></td>
          <td class="number">{kv.version}</td>
          <td class="number">{kv.create_revision}</td>
          <td class="number">{kv.modify_revision}</td>
          <td><LeaseLink id={kv.lease} /></td>
        {/snippet}
        {#snippet empty()}
          {#if route.param("page")}
            <Empty title="There are no more keys" />
          {:else if prefix}
            <Empty title="No key has this prefix">Change or clear the prefix.</Empty>
          {:else}
            <Empty title={noneTitle("kv", "keys")} command={cli("kv", "put", "greeting", "hello", scopeFlags())} />
          {/if}
        {/snippet}
      </Table>
    </Card>
    <Pager next={page.next} />
  {/snippet}
</Load>

<style>
  .end {
    margin-left: auto;
  }
  .key {
    min-width: 200px;
  }
</style>
