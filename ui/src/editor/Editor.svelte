<!-- Edits text with highlighting. It is a textarea if the code of the editor cannot be loaded. -->
<script lang="ts">
  import { untrack } from "svelte";
  import { sentence } from "../components/format";
  import Message from "../components/Message.svelte";
  import type { CodeEditor } from "./codemirror";
  import { fromEditor, layoutOf, toEditor, type Layout } from "./text";
  import type { Language, Problem } from "./types";

  interface Props {
    /** The exact text, with its byte order mark and line endings. */
    value: string;
    language: Language;
    label: string;
    readonly?: boolean;
    problems?: Problem[];
    onchange?: (value: string) => void;
  }
  let { value, language, label, readonly = false, problems = [], onchange }: Props = $props();

  let editor = $state.raw<CodeEditor>();
  let failed = $state(false);
  let textarea = $state<HTMLTextAreaElement>();

  interface Shown {
    value: string;
    text: string;
    layout: Layout;
  }
  // The layout is determined again only for a value that the user has not typed.
  let typed: Shown | undefined;
  const shown = $derived.by((): Shown => {
    if (typed?.value === value) return typed;
    const layout = layoutOf(value);
    return { value, layout, text: toEditor(value, layout) };
  });

  function changed(text: string): void {
    typed = { text, layout: shown.layout, value: fromEditor(text, shown.layout) };
    onchange?.(typed.value);
  }

  function load(host: HTMLElement): () => void {
    let removed = false;
    // The page sees the host as the target of a key, and would take typing for a shortcut.
    host.addEventListener("keydown", (event) => {
      if (event.key.length === 1 && !event.ctrlKey && !event.metaKey) event.stopPropagation();
    });
    import("./codemirror")
      .then(({ mount }) => {
        if (!removed) editor = mount(host, shown.text, { language, label, readonly }, changed);
      })
      .catch(() => (failed = true));
    return () => {
      removed = true;
      untrack(() => editor)?.destroy();
    };
  }

  $effect(() => {
    const { text } = shown;
    untrack(() => editor)?.setText(text);
  });
  $effect(() => editor?.configure({ language, label, readonly }));
  $effect(() => editor?.setProblems(problems));

  function goTo({ line, column }: Problem): void {
    editor?.goTo(line, column);
    const start = shown.text.split("\n", line - 1).reduce((sum, text) => sum + text.length + 1, 0);
    textarea?.focus();
    textarea?.setSelectionRange(start, start);
  }

  /**
   * The editor draws only the lines in view, so the browser cannot search it. Pressing the shortcut
   * again in the search field opens the browser's own search.
   */
  function find(event: KeyboardEvent): void {
    const modifier = /Mac|iP/.test(navigator.platform) ? event.metaKey : event.ctrlKey;
    if (!editor || !modifier || event.key.toLowerCase() !== "f" || event.altKey || event.shiftKey) return;
    const [target] = event.composedPath();
    if (document.querySelector("dialog[open]") || (target instanceof Element && target.closest(".cm-search"))) return;
    event.preventDefault();
    editor.openSearch();
  }
</script>

<svelte:window onkeydown={find} />

<div class="editor" dir="ltr">
  {#if failed}
    <textarea
      aria-label={label}
      spellcheck="false"
      {readonly}
      value={shown.text}
      oninput={(event) => changed(event.currentTarget.value)}
      bind:this={textarea}></textarea>
  {:else}
    <div class="host" aria-busy={!editor} {@attach load}></div>
  {/if}
</div>
{#if failed}
  <p class="muted fallback">
    Syntax highlighting could not be loaded. To try again, reload the page. Your text is kept.
  </p>
{/if}
<div aria-live="polite" data-testid="problems">
  {#each problems as problem, i (i)}
    <p class="problem {problem.severity === 'error' ? 'bad' : 'warning'}">
      {#if problem.line}
        <button type="button" class="small" onclick={() => goTo(problem)}>Line {problem.line}</button>
      {:else}
        <strong>{sentence(`${problem.severity} `)}</strong>
      {/if}
      <Message text={problem.message} />
    </p>
  {/each}
</div>

<style>
  .editor {
    --code-key: var(--accent);
    --code-string: var(--good);
    --code-literal: var(--warning);
    --code-muted: var(--muted);
    --code-text: var(--text);
    --code-error: var(--bad);
    --code-gutter: var(--subtle);
    --code-border: var(--border-strong);
    position: relative;
    z-index: 0;
    font: 13px / 1.6 var(--mono);
  }
  .editor:focus-within::after {
    position: absolute;
    z-index: 300;
    inset: 0;
    border: 2px solid var(--accent);
    content: "";
    pointer-events: none;
  }
  .host {
    min-height: 220px;
  }
  textarea {
    display: block;
    width: 100%;
    height: 50vh;
    padding: 8px 16px;
    border: 0;
    border-radius: 0;
    outline: none;
    resize: vertical;
  }
  p {
    padding: 8px 16px;
    border-top: 1px solid var(--border);
    font-size: 13px;
  }
  .problem {
    display: flex;
    align-items: baseline;
    gap: 10px;
    background: var(--soft);
    color: var(--tone);
  }
</style>
