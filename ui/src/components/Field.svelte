<!-- Labels one input, select or textarea. -->
<script lang="ts">
  import type { Snippet } from "svelte";

  let { label, hint, children }: { label: string; hint?: string; children: Snippet } = $props();
  const id = $props.id();

  function connect(field: HTMLElement): void {
    const control = field.querySelector("input, select, textarea");
    control?.setAttribute("id", id);
    if (hint) control?.setAttribute("aria-describedby", `${id}-hint`);
  }
</script>

<div {@attach connect}>
  <label for={id}>{label}</label>
  {@render children()}
  {#if hint}<small id="{id}-hint" class="muted">{hint}</small>{/if}
</div>

<style>
  div {
    display: grid;
    grid-template-columns: minmax(0, 1fr);
    align-content: start;
    gap: 4px;
  }
  label {
    font-weight: 550;
  }
</style>
