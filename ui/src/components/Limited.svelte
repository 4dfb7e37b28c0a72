<!-- Says that a list is incomplete, because the user's roles cover only some names. -->
<script lang="ts">
  import { limitOf, type Where } from "../api/access.svelte";
  import Name from "./Name.svelte";

  let { kind, where }: { kind: string; where?: Where } = $props();

  const shown = 8;
  const limit = $derived(limitOf(kind, where));
</script>

{#if limit}
  {const all = $derived([...limit.prefixes.map((prefix) => `${prefix}*`), ...limit.names])}
  <p class="note">
    Your roles limit this list to <Name
      value={all.slice(0, shown).join(", ") + (all.length > shown ? " and others" : "")}
    />.
    {#if limit.more}They cover too many names to list them all. Use the search.{/if}
  </p>
{/if}
