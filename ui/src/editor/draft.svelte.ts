// Keeps unsaved text in sessionStorage, so that it survives a reload and a sign-in. That storage
// belongs to one tab and ends with it, which matters because a draft can contain a private key.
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

// Signing out removes the drafts. An expired session keeps its user, so it does not.
$effect.root(() => {
  let signedIn = false;
  $effect(() => {
    if (signedIn && !session.user) {
      for (const key of Object.keys(sessionStorage)) if (key.startsWith(prefix)) sessionStorage.removeItem(key);
    }
    signedIn = !!session.user;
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
  /** True if the browser has refused to store the draft. */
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
    try {
      if (this.#draft && session.user) sessionStorage.setItem(this.#key, JSON.stringify(this.#draft));
      this.unstored = false;
    } catch {
      this.unstored = true;
    }
  }
}
