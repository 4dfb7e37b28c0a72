<!-- Creates a key, or replaces the value of one. -->
<script lang="ts">
  import { api } from "../../api/http";
  import type { KeyValue } from "../../api/types";
  import { act } from "../../components/action.svelte";
  import { withInput } from "../../components/cli";
  import Field from "../../components/Field.svelte";
  import { navigate, scope } from "../../shell/router.svelte";
  import { fromBase64, fromHex, fromText, label, toBase64, toHex, toLine, toText } from "./bytes";
  import { command, keyHref, unchanged } from "./change";

  let { kv, prefix = "" }: { kv?: KeyValue; prefix?: string } = $props();

  let draft = $state({ key: "", value: "", hex: false, creating: true });
  const encode = (text: string) => (draft.hex ? fromHex(text) : fromText(text));

  /** A text area would change carriage returns, so such a value is edited in hex too. */
  function draftOf(stored: KeyValue): typeof draft {
    const [name, data] = [fromBase64(stored.key), fromBase64(stored.value)];
    const [key, value] = [toLine(name), toText(data)];
    return key === undefined || value === undefined || value.includes("\r")
      ? { key: toHex(name), value: toHex(data), hex: true, creating: false }
      : { key, value, hex: false, creating: false };
  }

  function equivalent(revision: string): string {
    const flags = [
      ...(draft.hex ? ["--hex"] : []),
      ...(draft.creating ? [] : ["--keep-lease", "--keep-flags"]),
      "--if-revision",
      revision,
    ];
    const [key, value] = [draft.key, draft.value].map((text) => (draft.hex ? text.replace(/\s/g, "") : text));
    return value === "-" || value.includes("\n")
      ? withInput(command("put", [key || "KEY", "-"], flags), value)
      : command("put", [key || "KEY", value], flags);
  }

  async function write(): Promise<void> {
    const [revision, place] = [kv?.modify_revision ?? "0", { ...scope }];
    draft = kv ? draftOf(kv) : { key: prefix, value: "", hex: false, creating: true };
    const written = await act({
      title: kv ? `Edit the key ${label(fromBase64(kv.key))}` : "Create a key",
      confirm: "Save",
      form,
      command: () => equivalent(revision),
      async run() {
        const put = {
          key: toBase64(encode(draft.key)),
          value: toBase64(encode(draft.value)),
          keep_lease: !draft.creating,
        };
        return api.post("/kv/put", {
          ...place,
          put,
          keep_flags: !draft.creating || undefined,
          compare: unchanged(put.key, revision),
        });
      },
      done: "The key was saved.",
    });
    if (written && draft.creating) navigate(keyHref(encode(draft.key)));
  }
</script>

{#snippet form()}
  {#if draft.creating}
    <Field label="Key"><input required autocomplete="off" spellcheck="false" bind:value={draft.key} /></Field>
  {/if}
  <Field label={draft.hex ? "Value in hex" : "Value"}>
    <textarea class="mono" rows="6" spellcheck="false" bind:value={draft.value}></textarea>
  </Field>
  {#if draft.creating}
    <label class="row"><input type="checkbox" bind:checked={draft.hex} /> The key and the value are hex</label>
  {/if}
{/snippet}

<button class="primary" onclick={write}>{kv ? "Edit" : "New key"}</button>
