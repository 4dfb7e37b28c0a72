import type { Page } from "@playwright/test";
import { editor, namespace, prepend, replaceText } from "./editing";
import { expect, test } from "./fixtures";

const stored = (page: Page) => page.evaluate(() => JSON.stringify(sessionStorage));

async function signIn(page: Page, token: string): Promise<void> {
  await page.getByRole("dialog", { name: "Sign in" }).getByLabel("Token").fill(token);
  await page.getByRole("button", { name: "Sign in", exact: true }).click();
}

test("another identity starts with a clean page in every tab, in its own tenant @long", async ({
  page,
  context,
  dev,
}) => {
  await dev.sh(`supercluster tenant create first
    supercluster tenant create second
    supercluster secret put db password=hunter2 -t first
    supercluster config put app stored -t first`);
  const token = await dev.token("leaving", "first", "admin");
  await page.goto(dev.url(`secrets/db?tenant=first#as=${token}`));
  const [editing, asking] = [await context.newPage(), await context.newPage()];
  await editing.goto(dev.url("config/app?tenant=first"));
  await prepend(editing, "unsaved ");
  expect(await stored(editing)).toContain("unsaved");
  await asking.goto(dev.url("secrets?tenant=first"));
  await asking.getByRole("button", { name: "New secret" }).click();
  await asking.getByLabel("Value 1").fill("typed");
  await page.getByRole("button", { name: "Reveal" }).click();
  await expect(page.getByTestId("value")).toHaveText("hunter2");

  await dev.sh("supercluster token revoke leaving -t first");
  await signIn(page, await dev.token("arriving", "second", "reader"));
  for (const tab of [page, editing, asking]) {
    await expect(tab.getByText("second/token:arriving").first()).toBeVisible();
    await expect(tab).toHaveURL(dev.url());
    await expect(tab.getByRole("dialog")).toHaveCount(0);
    await expect(tab.locator("body")).not.toContainText(/hunter2|unsaved/);
    expect(await stored(tab)).toBe("{}");
  }
});

test("a draft does not pass to another identity through a reload", async ({ page, dev }) => {
  const entries = await namespace(dev, "draft-owner");
  await entries.put("app", "stored");
  const [first, second] = await Promise.all(["owner-1", "owner-2"].map((name) => dev.token(name, "default", "editor")));
  await page.goto(`${entries.url("app")}#as=${first}`);
  await prepend(page, "unsaved ");
  page.on("dialog", (dialog) => void dialog.accept());
  await page.evaluate((token) => localStorage.setItem("supercluster.token", token), second);
  await page.reload();
  await expect(editor(page)).toHaveText("stored");
  expect(await stored(page)).toBe("{}");
});

test("a draft that may contain a credential stays out of the session storage", async ({ page, dev }) => {
  const entries = await namespace(dev, "draft-storage");
  await Promise.all([entries.put("app", "plain"), entries.put("old", "password: x"), entries.put("db/password", "x")]);
  page.on("dialog", (dialog) => void dialog.accept());
  await page.goto(entries.url("app"));
  const assigned = ["password: x", '{"apiKey": "x"}', "DB_PASS=x", "db_pw: x", "key: x", "passcode=1234"];
  for (const text of [...assigned, "url: postgres://app:x@db/main", "a: sct_x"]) {
    await replaceText(page, "harmless");
    await expect.poll(() => stored(page)).toContain("harmless");
    await replaceText(page, text);
    await expect.poll(() => stored(page), text).toBe("{}");
  }
  // The credential can also be in the text that the user started from, or be the whole value.
  for (const name of ["old", "db/password"]) {
    await page.goto(entries.url(name));
    // The editor of a page that has just loaded can miss the first input.
    await expect(async () => {
      await replaceText(page, "harmless");
      await expect(page.getByText("too confidential")).toBeVisible({ timeout: 2000 });
    }).toPass();
    expect(await stored(page)).toBe("{}");
  }
});
