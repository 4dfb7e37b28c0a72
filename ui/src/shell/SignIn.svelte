<script lang="ts">
  import { ApiError } from "../api/http";
  import { servers } from "../api/servers.svelte";
  import { session, signIn, signOut } from "../api/session.svelte";
  import { listProviders, startLogin, startLoginInNewTab } from "../api/sso";
  import { readToken } from "../api/token";
  import ErrorNote from "../components/ErrorNote.svelte";
  import Field from "../components/Field.svelte";
  import logo from "./logo.svg";

  let token = $state("");
  let error = $state.raw<ApiError>();
  let busy = $state(false);
  let providers = $state.raw<string[]>([]);

  // The token form works without the list.
  listProviders().then(
    (names) => (providers = names),
    () => {},
  );

  async function attempt(action: () => Promise<void> | void): Promise<void> {
    [busy, error] = [true, undefined];
    try {
      await action();
    } catch (cause) {
      error = ApiError.from(cause);
    }
    busy = false;
  }

  function submit(event: SubmitEvent): void {
    event.preventDefault();
    void attempt(() => {
      if (!/^[!-~]+$/.test(token.trim())) throw new Error("a token contains only ASCII characters and no spaces");
      return signIn(token.trim());
    });
  }

  const signInWith = (issuer: string): Promise<void> =>
    attempt(() =>
      session.user ? startLoginInNewTab(issuer) : startLogin(issuer, location.pathname + location.search),
    );
</script>

<svelte:head><title>Sign in · SuperCluster</title></svelte:head>

<!-- A modal dialog covers the page, so that the page and its unsaved text survive an expired session. -->
<dialog
  aria-labelledby="sign-in"
  closedby="none"
  oncancel={(event) => event.preventDefault()}
  {@attach (dialog) => dialog.showModal()}
>
  <form class="stack" onsubmit={submit}>
    <img src={logo} alt="" width="40" height="40" />
    <div>
      <h1 id="sign-in">Sign in to SuperCluster</h1>
      {#if servers.region}<p class="muted">Region {servers.region}</p>{/if}
    </div>
    {#if session.user}
      <p class="note warning">Your session has ended. If you sign in as the same user, unsaved changes are kept.</p>
    {/if}
    {#if servers.proxied}
      <p>
        This page uses the credentials of the command line. Open the URL that <code>supercluster ui</code> printed. If
        your login has expired, run <code>supercluster login</code> first.
      </p>
      {#if readToken()}
        <button type="button" class="primary" disabled={busy} onclick={() => attempt(() => signIn(readToken()))}>
          Try again
        </button>
      {/if}
    {:else}
      {#each providers as issuer (issuer)}
        <button type="button" class="primary" disabled={busy} onclick={() => signInWith(issuer)}>
          Continue with {issuer}
        </button>
      {/each}
      {#if providers.length}<p class="or muted">or</p>{/if}
      <Field label="Token" hint="An API token, which starts with sct_.">
        <input type="password" autocomplete="off" required bind:value={token} />
      </Field>
      <button class={providers.length ? "" : "primary"} disabled={busy}>Sign in</button>
    {/if}
    {#if error}<ErrorNote {error} />{/if}
    {#if session.error && readToken() && !session.user && !servers.proxied}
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
  button {
    height: auto;
    min-height: 32px;
    white-space: normal;
    overflow-wrap: anywhere;
  }
  .or {
    display: flex;
    align-items: center;
    gap: 12px;
  }
  .or::before,
  .or::after {
    flex: 1;
    border-top: 1px solid var(--border);
    content: "";
  }
</style>
