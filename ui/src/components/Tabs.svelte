<script lang="ts" module>
  import { route } from "../shell/router.svelte";

  export interface Tab {
    id: string;
    title: string;
    count?: number;
  }

  /** Returns the tab that the URL selects, or the first one. */
  export const selectedTab = (tabs: Tab[]): string => (tabs.find(({ id }) => id === route.param("tab")) ?? tabs[0])?.id;
</script>

<script lang="ts">
  import type { Params } from "../api/http";
  import { href, remoteRegion } from "../shell/router.svelte";

  /** The links keep the parameters in `params`. */
  let { tabs, params }: { tabs: Tab[]; params?: Params } = $props();

  const link = (id: string): string =>
    href([route.page, ...route.rest], {
      ...params,
      tab: id === tabs[0].id ? "" : id,
      "region-wide": route.has("region-wide"),
    });
</script>

<nav aria-label="Sections">
  {#each tabs as { id, title, count } (id)}
    <a href={link(id)} aria-current={id === selectedTab(tabs) ? "page" : undefined}>
      {title}{#if count !== undefined}<span>{count}</span>{/if}
    </a>
  {/each}
</nav>
{#if route.param("tab") && route.param("tab") !== selectedTab(tabs)}
  <p class="note">
    {remoteRegion()
      ? "The tab in this address is not available for another region."
      : "The tab in this address does not exist here, or your roles do not allow it."}
  </p>
{/if}

<style>
  nav {
    display: flex;
    gap: 20px;
    overflow-x: auto;
    box-shadow: inset 0 -1px var(--border);
  }
  a {
    padding: 8px 2px;
    border-bottom: 2px solid transparent;
    color: var(--muted);
    font-weight: 500;
    text-decoration: none;
    white-space: nowrap;
    outline-offset: -2px;
  }
  a:hover {
    color: var(--text);
  }
  a[aria-current] {
    border-color: var(--accent);
    color: var(--text);
  }
  span {
    margin-left: 6px;
    padding: 1px 6px;
    border-radius: 10px;
    background: var(--neutral-soft);
    font-size: 12px;
  }
</style>
