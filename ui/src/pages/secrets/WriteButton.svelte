<!-- Creates a secret, or writes a new version of one, without reading its values. -->
<script lang="ts">
  import { api, ApiError, segment } from "../../api/http";
  import type { Secret } from "../../api/types";
  import { act } from "../../components/action.svelte";
  import Field from "../../components/Field.svelte";
  import { href, navigate, scope } from "../../shell/router.svelte";
  import { command, type Place } from "./change";
  import { currentOf } from "./metadata";

  let { secret }: { secret?: Secret } = $props();

  /** The types of the current version are encrypted with its values, so the server keeps them. */
  type Type = "kept" | "text" | "json";
  interface Row {
    field: string;
    value: string;
    chosen?: Type;
  }

  let existing = $state.raw<string[]>([]);
  let name = $state("");
  let rows = $state<Row[]>([]);
  const filled = $derived(rows.filter(({ field, value }) => field || value));

  const typeOf = ({ field, chosen = "kept" }: Row): Type =>
    chosen === "kept" && !existing.includes(field) ? "text" : chosen;
  const fieldsOf = (type: Type): string[] => filled.filter((row) => typeOf(row) === type).map(({ field }) => field);
  const flagsOf = (flag: string, type: Type): string[] => fieldsOf(type).flatMap((field) => [flag, field]);

  function put({ name, ...place }: Place, merge: boolean, expect_version: string): Promise<unknown> {
    const fields = Object.fromEntries(filled.map(({ field, value }) => [field, value]));
    if (Object.keys(fields).length < filled.length) {
      throw new ApiError({ kind: "invalid", message: "two fields have the same name" });
    }
    const value = { fields, json_fields: fieldsOf("json") };
    const keep_types = fieldsOf("kept").length ? fieldsOf("kept") : undefined;
    return api.put(`/secrets/${segment(name)}`, { ...place, value, keep_types, merge, expect_version });
  }

  async function write(): Promise<void> {
    [name, rows] = [secret?.name ?? "", [{ field: "", value: "" }]];
    const merge = !!secret && currentOf(secret)?.state === "active";
    existing = (merge && secret?.status?.fields) || [];
    const version = secret?.status?.version ?? "0";
    const flags = [...(merge ? ["--merge"] : []), "--if-version", version];
    const written = await act({
      title: secret ? `Write a new version of ${secret.name}` : "Create a secret",
      text: merge ? "Fields that you do not enter keep their values." : undefined,
      confirm: "Write",
      form,
      // A field without a value makes the command prompt for it.
      command: () =>
        command(
          "put",
          { ...scope, name: name || "NAME" },
          [...flags, ...flagsOf("--keep-type", "kept"), ...flagsOf("--json-field", "json")],
          filled.map(({ field }) => field),
        ),
      run: async () => put({ ...scope, name }, merge, version),
      done: "The secret was written.",
    });
    rows = [];
    if (written && !secret) navigate(href(["secrets", name]));
  }
</script>

{#snippet form()}
  {#if !secret}
    <Field label="Name" hint="Slashes separate folders, as in db/main.">
      <input required autocomplete="off" spellcheck="false" bind:value={name} />
    </Field>
  {/if}
  {#each rows as row, index (index)}
    <div class="field">
      <Field label="Field {index + 1}">
        <input required={index === 0} autocomplete="off" spellcheck="false" bind:value={row.field} />
      </Field>
      <Field label="Value {index + 1}">
        <textarea class="mono" rows="1" autocomplete="off" spellcheck="false" bind:value={row.value}></textarea>
      </Field>
      <Field label="Type {index + 1}">
        <select bind:value={() => typeOf(row), (type) => (row.chosen = type)}>
          <option value="text">Text</option>
          <option value="json">JSON</option>
          <option value="kept" disabled={!existing.includes(row.field)}>Unchanged</option>
        </select>
      </Field>
    </div>
  {/each}
  <div>
    <button type="button" class="small" onclick={() => rows.push({ field: "", value: "" })}>Add a field</button>
  </div>
{/snippet}

<button class="primary" onclick={write}>{secret ? "New version" : "New secret"}</button>

<style>
  .field {
    display: grid;
    grid-template-columns: minmax(0, 2fr) minmax(0, 3fr) auto;
    gap: 12px;
  }
  input,
  textarea {
    width: 100%;
  }
  textarea:not(:focus) {
    -webkit-text-security: disc;
  }
</style>
