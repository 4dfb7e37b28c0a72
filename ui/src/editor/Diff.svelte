<!-- Shows the lines that differ between two texts. -->
<script lang="ts">
  import { count, visible } from "../components/format";
  import { compare, type DiffRow } from "./compare";
  import type { Content } from "./types";

  interface Props {
    /** A content of null stands for a resource that does not exist. */
    before: Content | null;
    after: Content | null;
    label: string;
    /** Limits the height, as for a dialog. */
    compact?: boolean;
  }
  let { before, after, label, compact = false }: Props = $props();

  const step = 300;
  const maxLine = 2000;
  const signs = { added: "+", removed: "−", same: "", gap: "" };
  let limit = $state(step);

  const beforeText = $derived(before?.text ?? "");
  const afterText = $derived(after?.text ?? "");
  const result = $derived(compare(beforeText, afterText));
  const endingsDiffer = $derived(
    !!beforeText && !!afterText && beforeText.includes("\r\n") !== afterText.includes("\r\n"),
  );

  function line({ text }: DiffRow): string {
    const bare = text.replace(endingsDiffer ? /\n$/ : /\r?\n$/, "");
    const start = visible(bare.slice(0, maxLine)).replaceAll("\ufeff", "\\ufeff");
    return bare.length > maxLine ? `${start}… (${count(bare.length - maxLine, "more character")})` : start;
  }
</script>

<div class="diff">
  <p class="muted">
    {#if result.added || result.removed}
      {count(result.added, "line")} added, {result.removed.toLocaleString("en")} removed.
    {:else}
      The text is the same.
    {/if}
    {#if before && after && before.language !== after.language}
      The format changes from {before.language} to {after.language}.
    {/if}
    {#if !result.minimal}There are too many changes to match up, so the whole changed part is shown.{/if}
  </p>
  {#if result.added || result.removed}
    <!-- svelte-ignore a11y_no_noninteractive_tabindex (the keyboard must be able to scroll it) -->
    <div class={["lines mono", { compact }]} role="group" aria-label={label} tabindex="0" dir="ltr">
      {#each result.rows.slice(0, limit) as row, i (i)}
        <div class={row.type}>
          <span class="position" aria-hidden="true">{row.before || ""}</span>
          <span class="position" aria-hidden="true">{row.after || ""}</span>
          <span class="sign">{signs[row.type]}</span>
          <svelte:element this={row.type === "added" ? "ins" : row.type === "removed" ? "del" : "span"} class="text">
            <bdi dir="ltr">{line(row)}</bdi>{#if signs[row.type] && !row.text.endsWith("\n")}<small>
                no final newline
              </small>{/if}
          </svelte:element>
        </div>
      {/each}
    </div>
    {#if result.rows.length > limit}
      <p class="row muted">
        Showing {limit} of {count(result.rows.length, "line")}.
        <button type="button" class="small" onclick={() => (limit += 3 * step)}>Show more</button>
      </p>
    {/if}
  {/if}
</div>

<style>
  .diff {
    display: grid;
    grid-template-columns: minmax(0, 1fr);
    gap: 6px;
  }
  p {
    font-size: 13px;
  }
  .lines {
    max-height: 420px;
    overflow-y: auto;
    border: 1px solid var(--border);
    border-radius: var(--radius);
    background: var(--surface);
    line-height: 1.6;
  }
  .compact {
    max-height: 220px;
  }
  .lines > div {
    display: grid;
    grid-template-columns: minmax(4ch, max-content) minmax(4ch, max-content) 3ch minmax(0, 1fr);
  }
  .position {
    padding-left: 1ch;
    color: var(--muted);
    text-align: right;
    user-select: none;
  }
  .sign {
    text-align: center;
    user-select: none;
  }
  .text {
    text-decoration: none;
    white-space: pre-wrap;
  }
  small {
    margin-left: 2ch;
    color: var(--muted);
    font-family: var(--sans);
    font-size: 11.5px;
    user-select: none;
  }
  .added {
    background: var(--good-soft);
  }
  .removed {
    background: var(--bad-soft);
  }
  .gap {
    background: var(--subtle);
    color: var(--muted);
  }
</style>
