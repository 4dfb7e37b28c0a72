<script lang="ts" generics="T">
  import type { Snippet } from "svelte";

  interface Props {
    label: string;
    /** A heading that starts with ">" is aligned right. "Actions" is visible only to screen readers. */
    columns: string[];
    rows: readonly T[];
    /** Identifies a row. It must be unique. */
    key: (row: T, index: number) => string | number;
    /** Renders the cells of a row. */
    cells: Snippet<[T]>;
    /** Replaces the table if there are no rows. */
    empty?: Snippet;
  }
  let { label, columns, rows, key, cells, empty }: Props = $props();

  const step = 200;
  let limit = $state(step);
</script>

{#if rows.length || !empty}
  <!-- svelte-ignore a11y_no_noninteractive_tabindex (the keyboard must be able to scroll it) -->
  <div class="scroll" role="group" aria-label={label} tabindex="0">
    <table aria-label={label}>
      <thead>
        <tr>
          {#each columns as column (column)}
            <th scope="col" class={{ number: column.startsWith(">") }}>
              <span class={{ "visually-hidden": column === "Actions" }}>{column.replace(/^>/, "")}</span>
            </th>
          {/each}
        </tr>
      </thead>
      <tbody>
        {#each rows.slice(0, limit) as row, index (key(row, index))}<tr>{@render cells(row)}</tr>{/each}
      </tbody>
    </table>
  </div>
  {#if rows.length > limit}
    <p class="row muted">
      Showing {limit} of {rows.length}. <button class="small" onclick={() => (limit += step)}>Show more</button>
    </p>
  {/if}
{:else}
  {@render empty()}
{/if}

<style>
  .scroll {
    position: relative;
    overflow-x: auto;
    outline-offset: -2px;
  }
  p {
    padding: 10px 16px;
    border-top: 1px solid var(--border);
  }
</style>
