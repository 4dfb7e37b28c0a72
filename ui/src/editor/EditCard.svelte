<!-- Edits one resource: its draft, the checks while the user types, and conflicts with other writers. -->
<script lang="ts">
  import { untrack } from "svelte";
  import { ApiError } from "../api/http";
  import { localLabel, session } from "../api/session.svelte";
  import type { KindInfo } from "../api/types";
  import { actions } from "../components/action.svelte";
  import Badge from "../components/Badge.svelte";
  import Card from "../components/Card.svelte";
  import Empty from "../components/Empty.svelte";
  import Field from "../components/Field.svelte";
  import Name from "../components/Name.svelte";
  import Time from "../components/Time.svelte";
  import Changes from "./Changes.svelte";
  import { checkDocument, checkValue, isInvalid, type Checked } from "./check";
  import Conflict from "./Conflict.svelte";
  import { DraftStore, type Draft } from "./draft.svelte";
  import Editor from "./Editor.svelte";
  import { allowed, noun } from "./kinds";
  import PendingNote from "./PendingNote.svelte";
  import { readLatest } from "./read";
  import { languages, type Content, type Stored, type Target } from "./types";

  interface Props {
    kind: KindInfo;
    /** It has no name for a new resource, and must not change. */
    target: Target;
    /** Edits the value of a config entry instead of a document. */
    asValue: boolean;
    stored: Stored | null;
    /** Reports a newer state of the resource than `stored`. */
    onread?: (stored: Stored | null) => void;
    oncreated?: (target: Target) => void;
  }
  let { kind, target, asValue, stored, onread, oncreated }: Props = $props();

  const drafts = untrack(() => new DraftStore(JSON.stringify([target, asValue]), target.name));
  const draft = $derived(drafts.value);
  const blank = $derived<Content>({ text: asValue ? "" : kind.example, language: asValue ? "text" : "yaml" });
  const content = $derived<Content>(draft ?? stored ?? blank);
  const name = $derived(target.name || draft?.name || "");
  const writable = $derived(!target.name || !!allowed(stored || !kind.conditional_put ? "put" : "create", target));

  const same = (a: Content | null, b: Content | null): boolean => a?.text === b?.text && a?.language === b?.language;
  const bare = (from: Content | null): Content | null => from && { text: from.text, language: from.language };
  const conflict = $derived(!!draft && !same(draft.base, stored) && !same(draft, stored));
  const dirty = $derived(!!draft && !same(draft, stored));

  function edit(change: Partial<Draft>): void {
    const base = draft && dirty ? draft.base : bare(stored);
    const next = { text: content.text, language: content.language, name: draft?.name ?? "", base, ...change };
    drafts.value = same(next, stored ?? blank) && !next.name ? undefined : next;
  }

  function rename(name: string): void {
    const language = languages.find((language) => name.replace(/\.yml$/, ".yaml").endsWith(`.${language}`));
    edit(language ? { name, language } : { name });
  }

  function discard(): void {
    if (confirm("Discard your unsaved changes?")) drafts.value = undefined;
  }

  let latest = $state.raw<Checked>();
  const problems = $derived(latest?.problems ?? []);
  let checks = 0;

  async function check(): Promise<Checked> {
    const number = ++checks;
    const pending = asValue
      ? checkValue({ ...target, name }, content)
      : checkDocument(target, content, stored?.pending);
    const checked = await pending.catch((error): Checked => {
      const cause = ApiError.from(error);
      const message = `the text could not be checked: ${cause.message}`;
      const incomplete = !isInvalid(cause) && cause.kind !== "denied";
      return { problems: [{ severity: "error", message, line: 0, column: 0 }], incomplete };
    });
    if (number === checks) latest = checked;
    return checked;
  }

  $effect(() => {
    checks++;
    if (!draft) latest = undefined;
    if (!draft || session.needsSignIn) return;
    const timer = setTimeout(check, draft.text.length > 50_000 ? 1000 : 300);
    return () => clearTimeout(timer);
  });

  $effect(() => {
    if (!latest?.incomplete || session.needsSignIn) return;
    const timer = setTimeout(check, 2000);
    return () => clearTimeout(timer);
  });

  async function written(at: Target, token: string): Promise<void> {
    if (target.name) {
      // If this read fails, the next live update shows the write.
      await readLatest(kind, target, asValue, token).then(onread, () => {});
    }
    drafts.value = undefined;
    if (!target.name) oncreated?.(at);
  }
</script>

<!-- While a dialog is open, the change can be the user's own. -->
{#if draft && conflict && !actions.open}
  <Conflict
    noun={noun(kind)}
    base={draft.base}
    theirs={stored}
    onkeep={() => edit({ base: bare(stored) })}
    ondiscard={() => (drafts.value = undefined)}
  />
{/if}
{#if stored?.pending}<PendingNote revision={stored.revision} {writable} />{/if}
{#if drafts.unstored}
  <p class="note warning" role="alert">
    Your text is too large or too confidential for the browser to store. Save it before you reload this page.
  </p>
{/if}

<Card flush>
  {#if target.name && !stored && !draft}
    <Empty title="There is no such {noun(kind)}">
      Check the name, the tenant and the namespace. If it was deleted, you can restore it from its history.
    </Empty>
  {:else}
    <div class="toolbar row">
      <div class="row about">
        {#if asValue && !target.name}
          <div class="name">
            <Field label="Name" hint="Slashes separate folders, as in shop/limits.json.">
              <input autocomplete="off" spellcheck="false" bind:value={() => name, rename} />
            </Field>
          </div>
        {:else if stored}
          <span class="muted">
            Revision {stored.revision}
            {#if stored.author}by <Name value={stored.author} />{/if}
            {#if stored.time}· <Time value={stored.time} />{/if}
          </span>
          {#if stored.region && stored.region !== localLabel()}
            <Badge tone="info">Owned by {stored.region}</Badge>
          {/if}
          {#if dirty}<Badge tone="warning">Unsaved</Badge>{/if}
          {#if allowed("put", target) === false}<Badge>Read-only</Badge>{/if}
        {:else}
          <span class="muted">A document in the format of <code>supercluster apply</code></span>
        {/if}
      </div>
      <div class="row">
        {#if asValue}
          <select
            aria-label="Format"
            disabled={!writable}
            bind:value={() => content.language, (language) => edit({ language })}
          >
            {#each languages as language (language)}
              <option value={language}>{language === "text" ? "Text" : language.toUpperCase()}</option>
            {/each}
          </select>
        {/if}
        {#if dirty}<button onclick={discard}>Discard</button>{/if}
        <Changes
          {kind}
          {target}
          {asValue}
          {stored}
          {content}
          {writable}
          savable={!conflict && (dirty || !stored)}
          {check}
          onwritten={written}
          onconflict={(theirs) => onread?.(theirs)}
          ondeleted={() => (drafts.value = undefined)}
        />
      </div>
    </div>
    <Editor
      value={content.text}
      language={content.language}
      label={asValue ? "Value" : "Document"}
      readonly={!writable}
      {problems}
      onchange={(text) => edit({ text })}
    />
    {#if stored?.region && stored.region !== localLabel()}
      <p class="muted home">
        This is a copy. Changes are forwarded to {stored.region}, the home region of this {noun(kind)}.
      </p>
    {/if}
  {/if}
</Card>

<style>
  .toolbar {
    justify-content: space-between;
    padding: 10px 16px;
    border-bottom: 1px solid var(--border);
  }
  .about {
    flex: 1 1 240px;
    min-width: 0;
  }
  .name {
    flex: 0 1 420px;
  }
  .home {
    padding: 8px 16px;
    border-top: 1px solid var(--border);
    font-size: 13px;
  }
</style>
