<!-- The button that opens the search, and its keyboard shortcuts. -->
<script lang="ts">
  import Icon from "../components/Icon.svelte";
  import SearchDialog from "./SearchDialog.svelte";

  let open = $state(false);

  function shortcut(event: KeyboardEvent): void {
    const target = event.composedPath()[0];
    const typing =
      target instanceof HTMLElement && (target.isContentEditable || target.matches("input, textarea, select"));
    const modified = event.ctrlKey || event.metaKey;
    const pressed = modified ? event.key === "k" : event.key === "/" && !typing;
    if (!pressed || event.defaultPrevented || event.altKey || document.querySelector("dialog[open]")) return;
    event.preventDefault();
    open = true;
  }
</script>

<svelte:window onkeydown={shortcut} />

<button aria-label="Search" aria-haspopup="dialog" aria-keyshortcuts="/ Control+K Meta+K" onclick={() => (open = true)}>
  <Icon path="M11 4a7 7 0 100 14 7 7 0 000-14zM16 16l5 5" />
  <span>Search</span>
  <kbd aria-hidden="true">/</kbd>
</button>
{#if open}<SearchDialog close={() => (open = false)} />{/if}

<style>
  button {
    flex: 0 1 280px;
    justify-content: flex-start;
    gap: 8px;
    padding-inline: 10px 6px;
    color: var(--muted);
    font-weight: 400;
  }
  kbd {
    margin-left: auto;
    padding: 0 6px;
    border: 1px solid var(--border);
    border-radius: 4px;
    font: 12px / 18px var(--mono);
  }
  @media (width <= 860px) {
    button {
      flex: none;
      padding-inline: 8px;
      border-color: transparent;
    }
    span,
    kbd {
      display: none;
    }
  }
</style>
