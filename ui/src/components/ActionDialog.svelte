<script lang="ts">
  import { notify } from "../api/changes.svelte";
  import { session } from "../api/session.svelte";
  import { actions, toast } from "./action.svelte";
  import Command from "./Command.svelte";
  import ErrorNote from "./ErrorNote.svelte";
  import Field from "./Field.svelte";
  import Name from "./Name.svelte";

  let error = $state.raw<unknown>();
  const busy = $derived(actions.busy);
  let typed = $state("");

  function show(dialog: HTMLDialogElement): () => void {
    const opener = document.activeElement as HTMLElement | null;
    [error, typed] = [undefined, ""];
    dialog.showModal();
    // Enter must not confirm a destructive action that has only just appeared.
    dialog.querySelector<HTMLElement>("input, select, textarea, footer button")?.focus();
    return () => queueMicrotask(() => opener?.focus());
  }

  async function submit(event: SubmitEvent): Promise<void> {
    event.preventDefault();
    const action = actions.open;
    if (!action || busy) return;
    const identity = session.identity;
    [error, actions.busy] = [undefined, true];
    try {
      const result = (await action.run()) as { warnings?: string[] } | undefined;
      if (session.identity !== identity) return;
      toast(action.done);
      for (const warning of result?.warnings ?? []) toast(warning, "warning");
      action.close(true);
      notify("all");
    } catch (cause) {
      if (actions.open === action) [error, actions.busy] = [cause, false];
    }
  }

  function cancel(event: Event): void {
    event.preventDefault();
    if (!busy) actions.open?.close(false);
  }
</script>

{#each actions.open ? [actions.open] : [] as action (action)}
  <dialog aria-labelledby="action-title" oncancel={cancel} onclose={() => action.close(false)} {@attach show}>
    <form class="stack" onsubmit={submit}>
      <h2 id="action-title"><Name value={action.title} /></h2>
      {#if action.text}<p><Name value={action.text} /></p>{/if}
      {@render action.form?.()}
      {#if action.retype}
        <Field label="Type {action.retype} to confirm"><input autocomplete="off" bind:value={typed} /></Field>
      {/if}
      <div>
        <small class="muted">
          Equivalent command{#if session.user?.region}, for a CLI connected to {session.user.region}{/if}
        </small>
        <Command text={action.command()} />
      </div>
      {#if error}<ErrorNote {error} />{/if}
      <footer class="row">
        <button type="button" disabled={busy} onclick={cancel}>Cancel</button>
        <button
          class={action.destructive ? "danger" : "primary"}
          disabled={busy || action.ready?.() === false || typed !== (action.retype ?? "")}
        >
          {busy ? "Working…" : action.confirm}
        </button>
      </footer>
    </form>
  </dialog>
{/each}

<style>
  h2 {
    font-size: 17px;
  }
  small {
    display: block;
    margin-bottom: 4px;
  }
  footer {
    justify-content: flex-end;
  }
</style>
