<script lang="ts">
  import { may } from "../../api/access.svelte";
  import type { Flag } from "../../api/types";
  import Name from "../../components/Name.svelte";
  import { href } from "../../shell/router.svelte";
  import { setDefault, toggleRules } from "./change";
  import { describe } from "./rules";
  import Switch from "./Switch.svelte";

  let { flag }: { flag: Flag } = $props();

  const shownRules = 5;
  const readOnly = $derived(!may("put", "flag", flag.name));
  const variants = $derived(Object.keys(flag.variants).sort());
  const value = $derived(flag.variants[flag.default_variant]);
  /** The variant that a toggle switches to, if the flag has exactly one for true and one for false. */
  const opposite = $derived(
    variants.length === 2 && typeof value === "boolean"
      ? variants.find((variant) => flag.variants[variant] === !value)
      : undefined,
  );

  function choose(select: HTMLSelectElement): void {
    const variant = select.value;
    select.value = flag.default_variant; // it follows the stored flag, like the toggles
    void setDefault(flag, variant);
  }
</script>

<td>
  <a href={href(["resources", "flag", flag.name])}><Name value={flag.name} /></a>
  {#if flag.description}<p class="muted"><Name value={flag.description} /></p>{/if}
</td>
<td>
  {#if opposite}
    <div class="control">
      <Switch label={flag.name} on={value === true} disabled={readOnly} onclick={() => setDefault(flag, opposite)} />
      <Name value={flag.default_variant} />
    </div>
  {:else}
    <select
      aria-label="Default variant of {flag.name}"
      value={flag.default_variant}
      disabled={readOnly}
      onchange={(event) => choose(event.currentTarget)}
    >
      {#each variants as variant (variant)}<option value={variant}>{variant}</option>{/each}
    </select>
  {/if}
</td>
<td>
  {#if flag.rules.length}
    <div class="control">
      <Switch label="Rules of {flag.name}" on={!flag.disabled} disabled={readOnly} onclick={() => toggleRules(flag)} />
      <ul class={{ muted: flag.disabled }}>
        {#if flag.disabled}<li>Disabled</li>{/if}
        {#each flag.rules.slice(0, shownRules) as rule, index (index)}<li><Name value={describe(rule)} /></li>{/each}
        {#if flag.rules.length > shownRules}<li class="muted">and {flag.rules.length - shownRules} more</li>{/if}
      </ul>
    </div>
  {:else}
    <span class="muted">None</span>
  {/if}
</td>

<style>
  .control {
    display: flex;
    align-items: center;
    gap: 10px;
  }
  ul {
    margin: 0;
    padding: 0;
    list-style: none;
  }
  select {
    max-width: 200px;
  }
</style>
