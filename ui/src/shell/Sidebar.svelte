<script lang="ts">
  import { connection } from "../api/changes.svelte";
  import { servers } from "../api/servers.svelte";
  import { session } from "../api/session.svelte";
  import Badge from "../components/Badge.svelte";
  import Icon from "../components/Icon.svelte";
  import { oldCopiesOnPage } from "../editor/stale.svelte";
  import logo from "./logo.svg";
  import { pages } from "./pages";
  import { href, route } from "./router.svelte";

  let { open = $bindable() }: { open: boolean } = $props();

  const shown = $derived(pages.filter((page) => page.visible?.() !== false));
  const states = {
    connecting: { tone: "neutral", text: "Connecting" },
    live: { tone: "good", text: "Live" },
    stale: { tone: "warning", text: "Old copies" },
    lost: { tone: "bad", text: "Offline" },
  } as const;
  const { tone, text } = $derived(
    states[connection.state === "live" && oldCopiesOnPage().length ? "stale" : connection.state],
  );
</script>

<svelte:window onkeydown={(event) => event.key === "Escape" && (open = false)} />

<nav id="navigation" aria-label="Main" class={{ open }}>
  <a class="brand" href={href([])} onclick={() => (open = false)}>
    <img src={logo} alt="" width="26" height="26" /> SuperCluster
  </a>
  <ul>
    {#each shown as page, i (page.path)}
      <li class={{ divided: page.order >= 100 && shown[i - 1]?.order < 100 }}>
        <a
          href={href([page.path])}
          aria-current={page.path === route.page ? "page" : undefined}
          onclick={() => (open = false)}
        >
          <Icon path={page.icon} size={18} />{page.title}
        </a>
      </li>
    {/each}
  </ul>
  <p data-testid="connection">
    <span>
      <strong>{session.user?.region}</strong>
      {#if servers.node}<span class="muted">· {servers.node}</span>{/if}
    </span>
    <Badge {tone}>{text}</Badge>
  </p>
</nav>

<style>
  nav {
    position: sticky;
    top: 0;
    display: flex;
    flex: none;
    flex-direction: column;
    width: 216px;
    height: 100vh;
    padding: 0 10px;
    overflow-y: auto;
    border-right: 1px solid var(--border);
    background: var(--surface);
  }
  a {
    display: flex;
    align-items: center;
    gap: 10px;
    padding: 7px 10px;
    border-radius: var(--radius);
    color: var(--muted);
    font-weight: 500;
    text-decoration: none;
  }
  .brand {
    flex: none;
    height: 56px;
    padding-left: 6px;
    color: var(--text);
    font-size: 16px;
    font-weight: 650;
  }
  ul {
    display: grid;
    gap: 2px;
    margin: 8px 0 auto;
    padding: 0;
    list-style: none;
  }
  .divided {
    margin-top: 8px;
    padding-top: 10px;
    border-top: 1px solid var(--border);
  }
  li a:hover {
    background: var(--subtle);
    color: var(--text);
  }
  li a[aria-current] {
    background: var(--accent-soft);
    color: var(--accent);
  }
  p {
    display: flex;
    align-items: center;
    justify-content: space-between;
    gap: 8px;
    padding: 14px 6px;
    border-top: 1px solid var(--border);
  }
  @media (width <= 860px) {
    nav {
      position: fixed;
      top: 56px;
      z-index: 20;
      display: none;
      height: calc(100dvh - 56px);
      box-shadow: var(--shadow-large);
    }
    nav.open {
      display: flex;
    }
  }
</style>
