<script lang="ts">
  import { session, signOut } from "../api/session.svelte";
  import { readToken } from "../api/token";
  import Icon from "../components/Icon.svelte";
  import ScopePicker from "./ScopePicker.svelte";
  import Search from "./Search.svelte";
  import ThemeButton from "./ThemeButton.svelte";

  let { menu = $bindable() }: { menu: boolean } = $props();
</script>

<header>
  <button
    class="quiet icon menu"
    aria-label="Menu"
    aria-controls="navigation"
    aria-expanded={menu}
    onclick={() => (menu = !menu)}
  >
    <Icon path="M4 6h16M4 12h16M4 18h16" size={18} />
  </button>
  <ScopePicker />
  <div class="search"><Search /></div>
  <ThemeButton />
  <bdi class="user muted" title={session.user?.name}>{session.user?.name}</bdi>
  {#if session.epoch && readToken()}
    <button class="quiet icon" aria-label="Sign out" title="Sign out" onclick={signOut}>
      <Icon path="M10 4H5v16h5M15 8l4 4-4 4M19 12H9" size={18} />
    </button>
  {/if}
</header>

<style>
  header {
    position: sticky;
    top: 0;
    z-index: 10;
    display: flex;
    align-items: center;
    gap: 8px;
    height: 56px;
    padding: 0 clamp(8px, 2.5vw, 32px);
    border-bottom: 1px solid var(--border);
    background: var(--surface);
  }
  .search {
    display: flex;
    flex: 1;
    justify-content: flex-end;
  }
  .user {
    max-width: 220px;
    overflow: hidden;
    text-overflow: ellipsis;
    white-space: nowrap;
  }
  @media (width > 860px) {
    .menu {
      display: none;
    }
  }
  @media (width <= 860px) {
    header {
      gap: 4px;
    }
    .user {
      display: none;
    }
  }
</style>
