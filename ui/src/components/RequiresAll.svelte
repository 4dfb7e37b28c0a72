<!-- Shows its children to users who may list all resources of some kinds, and tells others what they lack. -->
<script lang="ts">
  import type { Snippet } from "svelte";
  import { may } from "../api/access.svelte";

  let { action, kinds, children }: { action: string; kinds: string[]; children: Snippet } = $props();

  const missing = $derived(kinds.filter((kind) => !may("list", kind)));
</script>

{#if !missing.length}
  {@render children()}
{:else if missing.every((kind) => may("list", kind) === false)}
  <p class="note">
    {action} depends on resources that your roles do not cover. Ask an administrator for <code>list</code> on every name
    of:
    {missing.join(", ")}.
  </p>
{/if}
