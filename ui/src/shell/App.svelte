<script lang="ts">
  import { notify } from "../api/changes.svelte";
  import { servers } from "../api/servers.svelte";
  import { session } from "../api/session.svelte";
  import ActionDialog from "../components/ActionDialog.svelte";
  import Empty from "../components/Empty.svelte";
  import ErrorNote from "../components/ErrorNote.svelte";
  import Page from "../components/Page.svelte";
  import Toasts from "../components/Toasts.svelte";
  import { dropOtherDrafts } from "../editor/draft.svelte";
  import RemotePage from "../remote/RemotePage.svelte";
  import Banners from "./Banners.svelte";
  import { pages, preloadPages } from "./pages";
  import { href, remoteRegion, route, scope } from "./router.svelte";
  import Sidebar from "./Sidebar.svelte";
  import SignIn from "./SignIn.svelte";
  import TopBar from "./TopBar.svelte";

  const page = $derived(pages.find(({ path }) => path === route.page));
  const view = $derived([route.page, scope.tenant, scope.namespace, remoteRegion()].join("/"));
  let menu = $state(false);
  let main = $state<HTMLElement>();

  // A page that stayed open while the session was expired reads everything again.
  $effect(() => void (session.epoch > 1 && queueMicrotask(() => notify("all"))));

  // Until the first credential is accepted, it is not known whose drafts the tab may keep.
  $effect(() => void (session.epoch && dropOtherDrafts()));

  // Requests can fail over to another member, but files come only from the server that the tab was opened on.
  $effect(() => void (servers.several && setTimeout(preloadPages, 1000)));

  let shown = route.page;
  $effect(() => {
    if (route.page !== shown) main?.focus({ preventScroll: true });
    shown = route.page;
  });
</script>

{#if session.user}
  {#key session.identity}
    <div class="app" inert={session.needsSignIn}>
      <a class="skip" href="#main">Skip to the content</a>
      <Sidebar bind:open={menu} />
      <div class="column">
        <TopBar bind:menu />
        <main id="main" tabindex="-1" bind:this={main}>
          <Banners />
          {#key view}
            <svelte:boundary onerror={(error) => console.error(error)}>
              {#if page && remoteRegion()}
                <RemotePage {page} region={remoteRegion()} />
              {:else if typeof page?.component === "function"}
                <page.component />
              {:else if page}
                {#await page.component.load()}
                  <p class="muted" role="status" aria-busy="true">Loading the page…</p>
                {:then { default: Loaded }}
                  <Loaded />
                {:catch error}
                  <Page title="This page could not be loaded">
                    <ErrorNote {error} retry={() => location.reload()} />
                  </Page>
                {/await}
              {:else}
                <Page title="Page not found">
                  <Empty title="There is no page at this address">
                    Check the address, or open the <a href={href([])}>overview</a>.
                  </Empty>
                </Page>
              {/if}
              {#snippet failed(error, reset)}
                <Page title="This page could not be displayed"><ErrorNote {error} retry={reset} /></Page>
              {/snippet}
            </svelte:boundary>
          {/key}
        </main>
      </div>
    </div>
  {/key}
  <ActionDialog />
  <Toasts />
{:else if !session.needsSignIn}
  <main>
    <h1 class="visually-hidden">SuperCluster</h1>
    {#if session.error}<ErrorNote error={session.error} />{:else}<p class="muted" role="status">Connecting…</p>{/if}
  </main>
{/if}
{#if session.needsSignIn}<SignIn />{/if}

<style>
  .app {
    display: flex;
    min-height: 100vh;
  }
  .column {
    flex: 1;
    min-width: 0;
  }
  main {
    max-width: 1480px;
    margin: 0 auto;
    padding: 24px clamp(12px, 2.5vw, 32px) 48px;
    outline: none;
  }
  .skip {
    position: fixed;
    top: -60px;
    left: 8px;
    z-index: 30;
    padding: 8px 12px;
    border-radius: var(--radius);
    background: var(--surface);
  }
  .skip:focus {
    top: 8px;
  }
</style>
