<!-- The buttons that save and delete a resource, with their dialogs. -->
<script lang="ts">
  import { api, ApiError } from "../api/http";
  import type { KindInfo, PutResourceResponse } from "../api/types";
  import { act, actions, toast } from "../components/action.svelte";
  import Field from "../components/Field.svelte";
  import type { Checked } from "./check";
  import { deleteCommand, fileFor, putCommand } from "./commands";
  import Diff from "./Diff.svelte";
  import { allowed, noun, placeOf } from "./kinds";
  import { pathOf, read, readLatest } from "./read";
  import type { Content, Stored, Target } from "./types";

  interface Props {
    kind: KindInfo;
    /** It has no name on the page for a new resource. */
    target: Target;
    asValue: boolean;
    stored: Stored | null;
    content: Content;
    writable: boolean;
    savable: boolean;
    check: () => Promise<Checked>;
    /** Called after a write, with the token for reading it. */
    onwritten: (target: Target, session: string) => Promise<void>;
    onconflict: (theirs: Stored | null) => void;
    ondeleted: () => void;
  }
  let { kind, target, asValue, stored, content, writable, savable, check, onwritten, onconflict, ondeleted }: Props =
    $props();

  let message = $state("");
  let saving = $state.raw<{ before: Content | null; after: Content }>();
  let checking = false;

  /** Ends the dialog if the resource is no longer at the version that the dialog showed. */
  async function requireUnchanged(before: Stored | null): Promise<void> {
    const theirs = await readLatest(kind, target, asValue);
    if (theirs?.revision === before?.revision) return;
    // A promotion changes only the revision, so the page has no conflict to show.
    if (theirs?.text === before?.text)
      toast(`Nothing was saved: the ${noun(kind)} has a new revision. Save it again.`, "warning");
    onconflict(theirs);
    actions.open?.close(false);
    throw new ApiError({ kind: "conflict", message: `the ${noun(kind)} has changed` });
  }

  async function put(write: NonNullable<Checked["write"]>, before: Stored | null): Promise<{ warnings: string[] }> {
    const condition = kind.conditional_put ? { expect_revision: before?.revision, create_only: !before } : {};
    if (!kind.conditional_put && target.name) await requireUnchanged(before);
    else if (!kind.conditional_put && (await read(kind, write.target, asValue))) {
      throw new ApiError({
        kind: "exists",
        message: `this ${noun(kind)} already exists`,
        hint: "open it from the list",
      });
    }
    const body = { resource: write.resource, ...condition, options: { message } };
    const response = await api.put<PutResourceResponse>("/resources", body).catch(async (error: unknown) => {
      if (target.name && ["conflict", "exists", "not-found"].includes(ApiError.from(error).kind)) {
        await requireUnchanged(before);
      }
      throw error;
    });
    await onwritten(write.target, response.header?.session_token ?? "");
    const rollout = "A rollout has started. The new version becomes the policy once it has passed all steps.";
    return { warnings: response.rolling_out ? [...response.warnings, rollout] : response.warnings };
  }

  async function save(): Promise<void> {
    if (checking) return;
    const [before, after] = [stored, content];
    checking = true;
    const { write } = await check().finally(() => (checking = false));
    if (!write || after.text !== content.text) return;
    [saving, message] = [{ before, after }, ""];
    const condition = kind.conditional_put ? { revision: before?.revision, create: !before } : {};
    await act({
      title: `${before ? "Save" : "Create"} the ${noun(kind)} ${write.target.name}`,
      confirm: before ? "Save" : "Create",
      form: saveForm,
      command: () => putCommand(write.target, after, asValue, { ...condition, message }),
      run: () => put(write, before),
      done: `The ${noun(kind)} was ${before ? "saved" : "created"}.`,
    });
  }

  /** Describes what a rollback cannot restore after a delete, if anything. */
  function lossOfDelete({ conditional_delete }: typeof kind): string | undefined {
    // The kinds without a conditional delete are those that contain or control other resources.
    if (conditional_delete) return undefined;
    return "This also affects whatever it contains or controls, and a rollback restores only the resource itself.";
  }

  async function remove({ revision: current }: Stored): Promise<void> {
    const revision = kind.conditional_delete ? current : undefined;
    const [what, deleted] = [target, ondeleted];
    const irreversible = lossOfDelete(kind);
    const reversible =
      kind.name === "secret"
        ? "Its versions cannot be read until you undelete them on the secret's page. A secret without versions is removed."
        : "Its history is kept, so you can restore it.";
    message = "";
    const done = await act({
      title: `Delete the ${noun(kind)} ${what.name}?`,
      text: irreversible ?? reversible,
      confirm: "Delete",
      destructive: true,
      retype: irreversible && what.name,
      form: messageField,
      command: () => deleteCommand(what, { revision, message }),
      run: () =>
        api.delete(`/resources/${pathOf(what)}`, {
          ...placeOf(what),
          expect_revision: revision,
          "options.message": message,
        }),
      done: `The ${noun(kind)} was deleted.`,
    });
    if (done) deleted();
  }

  function download(after: Content): void {
    const link = document.createElement("a");
    link.href = URL.createObjectURL(new Blob([after.text], { type: "application/octet-stream" }));
    link.download = fileFor(after);
    link.click();
    URL.revokeObjectURL(link.href);
  }
</script>

{#snippet messageField()}
  <Field label="Message" hint="Optional. The history shows it."><input bind:value={message} /></Field>
{/snippet}

{#snippet saveForm()}
  {#if saving}
    {const { before, after } = $derived(saving)}
    {#if before}<Diff {before} {after} label="Your changes" compact />{/if}
    {@render messageField()}
    {#if fileFor(after)}
      <p class="row muted">
        The command reads the text from a file.
        <button type="button" class="small" onclick={() => download(after)}>Download {fileFor(after)}</button>
      </p>
    {/if}
  {/if}
{/snippet}

{#if stored && allowed("delete", target)}<button onclick={() => remove(stored)}>Delete</button>{/if}
{#if writable}<button class="primary" disabled={!savable} onclick={save}>{stored ? "Save" : "Create"}</button>{/if}
