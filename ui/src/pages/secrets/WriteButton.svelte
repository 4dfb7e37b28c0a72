<!-- Creates a secret, or writes a new version of one, without reading its values. -->
<script lang="ts">
  import { api, ApiError, segment } from "../../api/http";
  import type { Secret } from "../../api/types";
  import { act } from "../../components/action.svelte";
  import Field from "../../components/Field.svelte";
  import { visible } from "../../components/format";
  import Name from "../../components/Name.svelte";
  import { href, navigate, scope } from "../../shell/router.svelte";
  import { command, type Place } from "./change";
  import { currentOf } from "./metadata";

  let { secret }: { secret?: Secret } = $props();

  /** The types of the current version are encrypted with its values, so the server keeps them. */
  type Type = "kept" | "text" | "json";
  interface Row {
    field: string;
    value: string;
    type: Type;
    action: "keep" | "change" | "remove" | "add";
  }

  let name = $state("");
  /** The fields of the current version. */
  let existing = $state<Row[]>([]);
  let added = $state<Row[]>([]);

  const blank = (): Row => ({ field: "", value: "", type: "text", action: "add" });
  const used = ({ field, value }: Row): boolean => !!field.trim() || !!value;
  const chosen = (action: Row["action"]): Row[] => existing.filter((row) => row.action === action);
  const removed = $derived(chosen("remove").map(({ field }) => field));
  const written = $derived([
    ...chosen("change"),
    ...added.filter(used).map((row) => ({ ...row, field: row.field.trim() })),
  ]);
  const fieldsOf = (type: Type): string[] => written.filter((row) => row.type === type).map(({ field }) => field);
  const repeated = (flag: string, fields: string[]): string[] => fields.flatMap((field) => [flag, field]);

  function checkNames(): void {
    const names = existing.map(({ field }) => field.trim());
    for (const field of added.filter(used).map((row) => row.field.trim())) {
      if (names.includes(field)) {
        const hint = "select Change for that field, or use another name";
        throw new ApiError({ kind: "invalid", message: `there is already a field "${field}"`, hint });
      }
      names.push(field);
    }
  }

  async function put({ name, ...place }: Place, options: object): Promise<unknown> {
    checkNames();
    const fields = Object.fromEntries(written.map(({ field, value }) => [field, value]));
    const value = { fields, json_fields: fieldsOf("json") };
    const body = { ...place, ...options, value, keep_types: fieldsOf("kept"), remove_fields: removed };
    return api.put(`/secrets/${segment(name)}`, body);
  }

  function explain(version: string, state?: string): string | undefined {
    if (state === "destroyed") return `Version ${version} was destroyed, so none of its fields can be kept.`;
    if (!state || state === "active") return undefined;
    return `Version ${version} is ${state}. The fields that you keep can be read again in the new version.`;
  }

  async function write(): Promise<void> {
    const state = secret && currentOf(secret)?.state;
    const version = secret?.status?.version ?? "0";
    name = secret?.name ?? "";
    existing = (secret?.status?.fields ?? []).map((field) => ({ field, value: "", type: "kept", action: "keep" }));
    added = existing.length ? [] : [blank()];
    const merge = existing.length > 0;
    const inactive = merge && state !== "active";
    const done = await act({
      title: secret ? `Write a new version of ${secret.name}` : "Create a secret",
      text: explain(version, state),
      confirm: "Write",
      form,
      ready: () => written.length > 0 || (chosen("keep").length > 0 && (inactive || removed.length > 0)),
      // A field without a value makes the command prompt for it.
      command: () =>
        command(
          "put",
          { ...scope, name: name || "NAME" },
          [
            ...(merge ? [inactive ? "--merge-inactive" : "--merge"] : []),
            ...["--if-version", version],
            ...repeated("--remove", removed),
            ...repeated("--keep-type", fieldsOf("kept")),
            ...repeated("--json-field", fieldsOf("json")),
          ],
          written.map(({ field }) => field),
        ),
      run: () => put({ ...scope, name }, { merge, merge_inactive: inactive || undefined, expect_version: version }),
      done: "The secret was written.",
    });
    [existing, added] = [[], []];
    if (done && !secret) navigate(href(["secrets", name]));
  }
</script>

<!-- The inputs of an existing field are below its name, so only their accessible labels repeat it. -->
{#snippet inputs(row: Row, number?: number)}
  {const label = (word: string) => (number ? undefined : `${word} of ${visible(row.field)}`)}
  <Field label="Value {number ?? ''}">
    <textarea
      class="mono"
      rows="1"
      aria-label={label("Value")}
      required={used(row)}
      autocomplete="off"
      spellcheck="false"
      bind:value={row.value}></textarea>
  </Field>
  <Field label="Type {number ?? ''}">
    <select aria-label={label("Type")} bind:value={row.type}>
      {#if row.action !== "add"}<option value="kept">Unchanged</option>{/if}
      <option value="text">Text</option>
      <option value="json">JSON</option>
    </select>
  </Field>
{/snippet}

{#snippet form()}
  {#if !secret}
    <Field label="Name" hint="Slashes separate folders, as in db/main.">
      <input required autocomplete="off" spellcheck="false" bind:value={name} />
    </Field>
  {/if}
  {#if existing.length}
    <ul aria-label="Current fields">
      {#each existing as row (row.field)}
        <li>
          <span class={["mono", row.action]}><Name value={row.field} /></span>
          <select aria-label="Action for {visible(row.field)}" bind:value={row.action}>
            <option value="keep">Keep</option>
            <option value="change">Change</option>
            <option value="remove">Remove</option>
          </select>
          {#if row.action === "change"}{@render inputs(row)}{/if}
        </li>
      {/each}
    </ul>
  {/if}
  {#each added as row, index (index)}
    <div class="field">
      <Field label="Field {index + 1}">
        <input required={used(row)} pattern=".*\S.*" autocomplete="off" spellcheck="false" bind:value={row.field} />
      </Field>
      {@render inputs(row, index + 1)}
    </div>
  {/each}
  <div>
    <button type="button" class="small" onclick={() => added.push(blank())}>Add a field</button>
  </div>
{/snippet}

<button class="primary" onclick={write}>{secret ? "New version" : "New secret"}</button>

<style>
  ul {
    margin: 0;
    padding: 0;
    border-top: 1px solid var(--border);
    list-style: none;
  }
  li {
    display: grid;
    grid-template-columns: minmax(0, 1fr) 132px;
    align-items: center;
    gap: 8px 12px;
    padding: 8px 0;
    border-bottom: 1px solid var(--border);
    overflow-wrap: anywhere;
  }
  .remove {
    text-decoration: line-through;
  }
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
