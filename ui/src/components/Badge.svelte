<script lang="ts" module>
  export type Tone = "good" | "warning" | "bad" | "info" | "neutral";
</script>

<script lang="ts">
  import type { Snippet } from "svelte";
  import Icon from "./Icon.svelte";

  let { tone = "neutral", children }: { tone?: Tone; children: Snippet } = $props();

  // A shape repeats the colour, for people who cannot tell the colours apart.
  const icons: Partial<Record<Tone, string>> = {
    good: "M4 13l5 5L20 7",
    warning: "M12 3L2 21h20zM12 10v4M12 17.5v.1",
    bad: "M6 6l12 12M18 6L6 18",
  };
</script>

<span class={tone}>
  {#if icons[tone]}<Icon path={icons[tone]} size={12} />{/if}{@render children()}
</span>

<style>
  span {
    display: inline-flex;
    align-items: center;
    gap: 4px;
    padding: 1px 8px;
    border-radius: 10px;
    background: var(--soft, var(--neutral-soft));
    color: var(--tone, var(--muted));
    font-size: 12px;
    font-weight: 550;
    white-space: nowrap;
  }
  span :global(svg) {
    stroke-width: 2.8;
  }
</style>
