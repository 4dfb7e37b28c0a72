<script lang="ts">
  import { ApiError } from "../api/http";
  import { session, signIn, signOut } from "../api/session.svelte";
  import { readToken } from "../api/token";
  import ErrorNote from "../components/ErrorNote.svelte";
  import Field from "../components/Field.svelte";
  import logo from "./logo.svg";

  let token = $state("");
  let error = $state.raw<ApiError>();
  let busy = $state(false);

  async function submit(event: SubmitEvent): Promise<void> {
    event.preventDefault();
    busy = true;
    try {
      if (/[^!-~]/.test(token.trim())) throw new Error("a token contains only ASCII characters and no spaces");
      await signIn(token.trim());
    } catch (cause) {
      error = ApiError.from(cause);
    }
    busy = false;
  }
</script>

<svelte:head><title>Sign in · SuperCluster</title></svelte:head>

<!-- A modal dialog covers the page, so that the page and its unsaved text survive an expired session. -->
<dialog aria-labelledby="sign-in" closedby="none" {@attach (dialog) => dialog.showModal()}>
  <form class="stack" onsubmit={submit}>
    <img src={logo} alt="" width="40" height="40" />
    <h1 id="sign-in">Sign in to SuperCluster</h1>
    {#if session.user}
      <p class="note warning">Your session has ended. Sign in again to continue; unsaved changes are kept.</p>
    {/if}
    <Field label="Token" hint="An administrator can create one with supercluster token create.">
      <input type="password" autocomplete="off" required bind:value={token} />
    </Field>
    {#if error}<ErrorNote {error} />{/if}
    <button class="primary" disabled={busy}>Sign in</button>
    {#if session.error && readToken()}
      <button type="button" class="quiet" onclick={signOut}>Forget the previous token</button>
    {/if}
  </form>
</dialog>

<style>
  dialog {
    width: 400px;
    padding: 32px;
  }
  dialog::backdrop {
    background: var(--background);
  }
</style>
