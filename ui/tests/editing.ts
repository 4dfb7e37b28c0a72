// Helpers for the tests of the editor.
import type { Page } from "@playwright/test";
import { confirm, expect } from "./fixtures";
import type { Server } from "./server";

export const editor = (page: Page) => page.getByRole("textbox", { name: /^(Value|Document)$/ });

export const button = (page: Page, name: string) => page.getByRole("main").getByRole("button", { name, exact: true });

/** Waits until the editor is writable, and presses a key in it. */
async function start(page: Page, key: string): Promise<void> {
  await expect(page.getByRole("main").getByRole("button", { name: /^(Save|Create)$/ })).toBeVisible();
  await editor(page).press(key);
}

export async function replaceText(page: Page, text: string): Promise<void> {
  await start(page, "Control+a");
  await page.keyboard.insertText(text);
}

/** Types at the start of the text. */
export async function prepend(page: Page, text: string): Promise<void> {
  await start(page, "Control+Home");
  await page.keyboard.insertText(text);
}

/** Clicks a button and confirms its dialog. It returns the command that the dialog showed. */
export async function perform(page: Page, name: string, message?: string): Promise<string> {
  await button(page, name).click();
  if (message) await page.getByRole("dialog").getByLabel("Message").fill(message);
  return confirm(page, name);
}

export async function call(server: Server, method: string, path: string, body?: unknown) {
  const url = server.url().replace("/ui/", `/api/v1${path}`);
  const response = await fetch(url, { method, body: JSON.stringify(body) });
  const result = await response.json();
  if (!response.ok) throw new Error(`${method} ${path}: ${result.message}`);
  return result;
}

/** Creates a namespace for one test, with functions that read and write its config entries. */
export async function namespace(server: Server, name: string) {
  await call(server, "PUT", "/resources", { resource: { namespace: { name } } });
  const path = (entry: string) => entry.split("/").map(encodeURIComponent).join("/");
  return {
    url: (entry = "") => server.url(`config/${path(entry)}?namespace=${name}`),
    put: (entry: string, text: string, format = "FORMAT_TEXT", message = "") =>
      call(server, "PUT", "/resources", {
        resource: { config: { namespace: name, name: entry, format, value: Buffer.from(text).toString("base64") } },
        options: { message },
      }),
    async get(entry: string): Promise<string> {
      const { config } = await call(server, "GET", `/config/${path(entry)}?namespace=${name}`);
      return Buffer.from(config.value, "base64").toString();
    },
  };
}

/** Returns a command with its condition replaced by one that holds now, so that it can run again. */
export async function again(server: Server, command: string, resource: string): Promise<string> {
  expect(command).toMatch(/--if-revision \d+/);
  const [kind] = resource.split("/");
  const current = (await call(server, "GET", `/resources/${resource}`)).resource[kind];
  return command.replace(/--if-revision \d+/, `--if-revision ${current.meta.modify_revision}`);
}
