import type { Page } from "@playwright/test";
import { button, call, editor, perform, replaceText } from "./editing";
import { confirm, expect, review, test } from "./fixtures";
import type { Server } from "./server";

/** Creates a namespace with a stable transform. Without proxies, its rollouts wait. */
async function stable(dev: Server, namespace: string) {
  const document = (header: string) =>
    `{kind: transform, namespace: ${namespace}, name: web, target: {kind: namespace},
      request: {headers: {set: {${header}: "1"}}}, rollout: {wait: 1h}}`;
  await dev.apply(`{kind: namespace, name: ${namespace}}\n---\n${document("x-stable")}`, "--at-once");
  const rollout = async () =>
    (await call(dev, "GET", `/rollouts?namespace=${namespace}&kind=transform&name=web`)).rollouts[0];
  return { document, rollout, url: dev.url(`resources/transform/web?namespace=${namespace}`) };
}

const version = (page: Page, text: string) =>
  page.getByRole("list", { name: "Versions" }).getByRole("button").filter({ hasText: text });

test("a second save during a rollout is a conflict, and the history keeps both", async ({ page, browser, dev }) => {
  const { document, rollout, url } = await stable(dev, "two-writers");
  const other = await browser.newPage();
  await Promise.all([page.goto(url), other.goto(url)]);
  await replaceText(page, document("x-b"));
  await button(page, "Save").click();
  await expect(page.getByRole("dialog")).toContainText("x-b");

  await replaceText(other, document("x-a"));
  await perform(other, "Save", "adds x-a");
  await expect(other.getByText("has not been promoted yet")).toBeVisible();
  await expect(editor(other)).toContainText("x-a");
  await other.close();

  await page.getByRole("dialog").getByRole("button", { name: "Save" }).click();
  const conflict = page.getByRole("region", { name: "Conflict" });
  await expect(conflict).toContainText("adds x-a");
  await expect(conflict.getByRole("insertion")).toContainText("x-a");
  await expect(button(page, "Save")).toBeDisabled();
  expect((await rollout()).candidate.message).toBe("adds x-a");
  await review(page, "rollout-conflict");

  await button(page, "Keep my text").click();
  await perform(page, "Save", "adds x-b");
  await expect(version(page, "adds x-b")).toContainText("Pending");
  await expect(version(page, "adds x-a")).toContainText("Discarded");
  await version(page, "adds x-a").click();
  await expect(page.getByRole("group", { name: "Changes in this version" }).getByRole("insertion")).toContainText(
    "x-a",
  );
  await button(page, "Roll back to this version").click();
  await confirm(page, "Roll back");
  await expect(editor(page)).toContainText("x-a");
  expect(await dev.sh("supercluster get transform web -n two-writers")).toContain("x-stable");
});

test("Promote shows a version, and releases no other", async ({ page, dev }) => {
  const { document, rollout } = await stable(dev, "promotion");
  await dev.apply(document("x-a"), "-m 'adds x-a'");
  const { revision, candidate } = await rollout();
  await page.goto(
    dev.url(`traffic?tab=rollouts&namespace=promotion#as=${await dev.token("promoter", "default", "editor")}`),
  );
  await page.getByRole("button", { name: "Promote transform web" }).click();
  const dialog = page.getByRole("dialog");
  await expect(dialog.getByRole("definition")).toHaveText([revision, candidate.author, "adds x-a"]);
  await expect(dialog.getByRole("insertion")).toContainText("x-a");
  await expect(dialog.getByRole("deletion")).toContainText("x-stable");
  await review(page, "rollout-promote");

  const replace = `printf %s "$TEXT" | supercluster put transform web -n promotion -f - --if-revision ${revision} -m 'adds x-b'`;
  await dev.sh(replace, { TEXT: document("x-b") });
  await dialog.getByRole("button", { name: "Promote" }).click();
  await expect(dialog.getByRole("alert")).toContainText("adds x-b");
  expect(await dev.sh("supercluster get transform web -n promotion")).toContain("x-stable");

  await page.keyboard.press("Escape");
  await page.getByRole("button", { name: "Promote transform web" }).click();
  await expect(dialog.getByRole("insertion")).toContainText("x-b");
  expect(await confirm(page, "Promote")).toContain(`--if-revision ${(await rollout()).revision}`);
  expect(await dev.sh("supercluster get transform web -n promotion")).toContain("x-b");
});
