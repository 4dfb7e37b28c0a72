<script lang="ts">
  import { actions, dismiss } from "./action.svelte";
  import Icon from "./Icon.svelte";
  import Message from "./Message.svelte";
  import Name from "./Name.svelte";
</script>

<div class="toasts" role="status" aria-label="Notifications">
  {#each actions.toasts as { id, text, tone } (id)}
    <div class="note {tone}">
      {#if tone === "warning"}<Message {text} />{:else}<Name value={text} />{/if}
      <button class="quiet icon small" aria-label="Dismiss" onclick={() => dismiss(id)}>
        <Icon path="M6 6l12 12M18 6L6 18" />
      </button>
    </div>
  {/each}
</div>

<style>
  .toasts {
    position: fixed;
    right: 16px;
    bottom: 16px;
    z-index: 30;
    display: grid;
    gap: 8px;
    width: min(420px, 100vw - 32px);
  }
  .note {
    display: flex;
    align-items: center;
    justify-content: space-between;
    gap: 8px;
    box-shadow: var(--shadow-large);
  }
</style>
