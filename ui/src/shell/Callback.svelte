<!-- The page that a single sign-on provider redirects to. It is shown instead of App. -->
<script lang="ts">
  import { continueLogin, type Outcome } from "../api/sso";
  import ErrorNote from "../components/ErrorNote.svelte";
  import Message from "../components/Message.svelte";
  import logo from "./logo.svg";

  let outcome = $state.raw<Outcome>();

  void continueLogin().then((result) => {
    const clean = result && !result.error && !result.warnings?.length;
    if (clean && result.back) return location.replace(result.back);
    outcome = result;
    if (clean) window.close();
  });
</script>

<svelte:head><title>Sign in · SuperCluster</title></svelte:head>

<main class="stack">
  <img src={logo} alt="" width="40" height="40" />
  {#if outcome}
    <h1>{outcome.error ? "The sign-in failed" : "You are signed in"}</h1>
    {#if outcome.error}<ErrorNote error={outcome.error} />{/if}
    {#each outcome.warnings ?? [] as warning (warning)}
      <p class="note warning"><Message text={warning} /></p>
    {/each}
    {#if outcome.back}
      <button class="primary" onclick={() => location.replace(outcome?.back ?? "/ui/")}>
        {outcome.error ? "Back to sign-in" : "Continue"}
      </button>
    {:else}
      <p>Close this tab, and continue in the one that you came from.</p>
    {/if}
  {:else}
    <h1 aria-busy="true">Signing in…</h1>
  {/if}
</main>

<style>
  main {
    width: min(400px, 100% - 32px);
    margin: 20vh auto 0;
    padding: 32px;
    border: 1px solid var(--border);
    border-radius: var(--radius);
    background: var(--surface);
  }
</style>
