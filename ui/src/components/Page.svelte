<script lang="ts">
  import type { Snippet } from "svelte";
  import { ageText, oldCopiesOnPage } from "../editor/stale.svelte";
  import Name from "./Name.svelte";

  interface Props {
    title: string;
    description?: string;
    /** The pages above this one. */
    trail?: { title: string; href: string }[];
    actions?: Snippet;
    children: Snippet;
  }
  let { title, description, trail = [], actions, children }: Props = $props();
</script>

<svelte:head><title>{title} · SuperCluster</title></svelte:head>

<div class="heading">
  <div class="text">
    {#if trail.length}
      <nav aria-label="Breadcrumb">
        {#each trail as step (step.href)}<a href={step.href}><Name value={step.title} /></a><span>/</span>{/each}
      </nav>
    {/if}
    <h1><Name value={title} /></h1>
    {#if description}<p class="muted">{description}</p>{/if}
  </div>
  {#if actions}<div class="row">{@render actions()}</div>{/if}
</div>
<div class="stack">
  {#each oldCopiesOnPage() as copy (copy.region)}
    <p class="note warning">
      The copy from {copy.region} is {ageText(copy)}. Newer changes in {copy.region} are not shown.
    </p>
  {/each}
  {@render children()}
</div>

<style>
  .heading {
    display: flex;
    flex-wrap: wrap;
    align-items: flex-end;
    justify-content: space-between;
    gap: 12px;
    margin-bottom: 20px;
  }
  .text {
    display: grid;
    flex: 1 1 260px;
    gap: 2px;
  }
  nav {
    font-size: 13px;
  }
  nav span {
    margin: 0 6px;
    color: var(--muted);
  }
</style>
