// Keeps unsaved text in sessionStorage, so that it survives a reload and a sign-in. Browsers can
// write that storage to disk, so text that contains a secret stays in memory.
import { session } from "../api/session.svelte";
import { beforeLeave } from "../shell/router.svelte";
import { looksConfidential } from "./confidential";
import type { Content } from "./types";

export interface Draft extends Content {
  /** The name of a new config entry. */
  name: string;
  /** The content that the user started from. It is null if the resource did not exist. */
  base: Content | null;
}

const prefix = "supercluster.draft:";

const ownPrefix = (): string => `${prefix}${session.identity}:`;

/** Removes the drafts of everybody but the user. An expired session keeps its user, and so its drafts. */
export function dropOtherDrafts(): void {
  const own = ownPrefix();
  for (const key of Object.keys(sessionStorage)) {
    if (key.startsWith(prefix) && !key.startsWith(own)) sessionStorage.removeItem(key);
  }
}

function restore(key: string): Draft | undefined {
  try {
    const draft = JSON.parse(sessionStorage.getItem(key) ?? "") as Draft;
    return typeof draft.text === "string" ? draft : undefined;
  } catch {
    return undefined;
  }
}

/** The draft of one editor. Create it while a component initializes. */
export class DraftStore {
  #draft = $state.raw<Draft>();
  #key: string;
  #name: string;
  #timer?: number;
  /** True if the draft is only in memory, because it contains a secret or the storage is full. */
  unstored = $state(false);

  constructor(id: string, name: string) {
    [this.#key, this.#name] = [ownPrefix() + id, name];
    this.#draft = restore(this.#key);
    $effect(() => {
      const unload = (event: Event): void => {
        this.#store();
        if (this.#draft) event.preventDefault();
      };
      addEventListener("beforeunload", unload);
      const unguard = beforeLeave(() => {
        if (this.#draft && !confirm("Leave this page and discard your unsaved changes?")) return false;
        this.value = undefined;
        return true;
      });
      return () => {
        removeEventListener("beforeunload", unload);
        unguard();
        clearTimeout(this.#timer);
      };
    });
  }

  get value(): Draft | undefined {
    return this.#draft;
  }

  set value(draft: Draft | undefined) {
    this.#draft = draft;
    // Storing a large text on every keystroke would slow down typing.
    if (draft && draft.text.length > 50_000) this.#timer ??= setTimeout(() => this.#store(), 500);
    else this.#store();
  }

  #store(): void {
    clearTimeout(this.#timer);
    this.#timer = undefined;
    sessionStorage.removeItem(this.#key);
    const draft = this.#draft;
    this.unstored = !!draft && [this.#name, draft.name, draft.text, draft.base?.text ?? ""].some(looksConfidential);
    if (this.unstored) return;
    try {
      if (draft && this.#key.startsWith(ownPrefix())) sessionStorage.setItem(this.#key, JSON.stringify(draft));
    } catch {
      this.unstored = true;
    }
  }
}
