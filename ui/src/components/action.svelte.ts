// Every change goes through a dialog that shows the equivalent CLI command. A dialog belongs to the URL
// at which it was opened: the router closes it before the page, the tenant or the namespace changes.
import type { Snippet } from "svelte";

export interface Action {
  /** A question or an instruction, such as "Delete the route shop?". */
  title: string;
  /** The consequences. */
  text?: string;
  /** The label of the button that runs the action. */
  confirm: string;
  destructive?: boolean;
  /** Text that the user must type first, for changes that cannot be undone. */
  retype?: string;
  /** Inputs or a preview. */
  form?: Snippet;
  /** Keeps the action from being confirmed while it returns false, as until a preview has loaded. */
  ready?: () => boolean;
  /** Returns the command. It is called again when the form changes. */
  command: () => string;
  /** Performs the change. If it throws, the dialog stays open and shows the error. */
  run: () => Promise<unknown>;
  /** The message after success. The `warnings` of the result are shown too. */
  done: string;
}

export interface Toast {
  id: number;
  text: string;
  tone: "good" | "warning";
}

class Actions {
  open = $state.raw<Action & { close: (succeeded: boolean) => void }>();
  /** True while the request of the open dialog is in flight. */
  busy = $state(false);
  toasts = $state.raw<Toast[]>([]);
}

export const actions = new Actions();

/** Opens the dialog, and resolves to true if the action ran and succeeded. */
export function act(action: Action): Promise<boolean> {
  actions.open?.close(false);
  return new Promise((resolve) => {
    const opened = {
      ...action,
      close(succeeded: boolean) {
        if (actions.open === opened) [actions.open, actions.busy] = [undefined, false];
        resolve(succeeded);
      },
    };
    actions.open = opened;
  });
}

let lastToast = 0;

export function dismiss(id: number): void {
  actions.toasts = actions.toasts.filter((other) => other.id !== id);
}

/** Shows a message, in place of an identical one. A warning stays until it is dismissed. */
export function toast(text: string, tone: Toast["tone"] = "good"): void {
  const id = ++lastToast;
  actions.toasts = [...actions.toasts.filter((other) => other.text !== text).slice(-4), { id, text, tone }];
  if (tone === "good") setTimeout(() => dismiss(id), 5000);
}
