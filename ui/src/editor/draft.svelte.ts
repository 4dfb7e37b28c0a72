// Keeps unsaved text in sessionStorage, so that it survives a reload and a sign-in. Browsers can
// write that storage to disk, so text that contains a secret stays in memory.
import { session } from "../api/session.svelte";
import { beforeLeave } from "../shell/router.svelte";
import type { Content } from "./types";

export interface Draft extends Content {
  /** The name of a new config entry. */
  name: string;
  /** The content that the user started from. It is null if the resource did not exist. */
  base: Content | null;
}

const prefix = "supercluster.draft:";

const confidential = /whsec_|PRIVATE KEY|secret["']?\s*[:=]/;

// Signing out or changing the user removes the drafts. An expired session keeps its user, so it does not.
$effect.root(() => {
  let owner: string | undefined;
  $effect(() => {
    if (owner !== undefined && owner !== session.user?.name) {
      for (const key of Object.keys(sessionStorage)) if (key.startsWith(prefix)) sessionStorage.removeItem(key);
    }
    owner = session.user?.name;
  });
});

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
  #timer?: number;
  /** True if the draft is only in memory, because it contains a secret or the storage is full. */
  unstored = $state(false);

  constructor(id: string) {
    this.#key = prefix + id;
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
    this.unstored = confidential.test(this.#draft?.text ?? "");
    if (this.unstored) return;
    try {
      if (this.#draft && session.user) sessionStorage.setItem(this.#key, JSON.stringify(this.#draft));
      this.unstored = false;
    } catch {
      this.unstored = true;
    }
  }
}
