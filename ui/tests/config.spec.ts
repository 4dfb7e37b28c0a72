import { again, button, call, editor, namespace, perform, prepend, replaceText } from "./editing";
import { confirm, expect, hostile, review, test } from "./fixtures";

test("an entry is created, edited, rolled back and deleted, and the commands do the same", async ({ page, dev }) => {
  const entries = await namespace(dev, "config-life");
  await page.goto(entries.url());
  await expect(page.getByText("This namespace has no config entries")).toBeVisible();
  await page.getByRole("link", { name: "New entry" }).click();
  await page.getByLabel("Name", { exact: true }).fill("shop/limits.json");
  await expect(page.getByLabel("Format")).toHaveValue("json");
  const [first, second] = [
    '{\n  "limit": 10,\n  "owner": "it\'s $HOME"\n}',
    '{\n  "limit": 20,\n  "owner": "it\'s $HOME"\n}\n',
  ];
  await replaceText(page, first);
  const create = await perform(page, "Create", "first version");
  await expect(page).toHaveURL(entries.url("shop/limits.json"));
  expect(await entries.get("shop/limits.json")).toBe(first);

  await replaceText(page, second);
  await button(page, "Save").click();
  await page.getByLabel("Message").fill(hostile.markup);
  await review(page, "config-save");
  const save = await confirm(page, "Save");
  const versions = page.getByRole("list", { name: "Versions" }).getByRole("button");
  await expect(versions).toHaveText([/Current.*<script>/s, /first version/]);
  await expect(page.getByLabel("Changes in this version").locator("ins").first()).toHaveText('  "limit": 20,');
  await review(page, "config-entry");

  await versions.last().click();
  await expect(page).toHaveURL(/version=\d+/);
  await button(page, "Roll back to this version").click();
  await expect(page.getByLabel("Changes of the rollback").locator("ins").first()).toContainText("10");
  const rollback = await confirm(page, "Roll back");
  await expect(editor(page)).toContainText('"limit": 10');
  const remove = await perform(page, "Delete");
  await expect(page.getByText("There is no such config entry")).toBeVisible();
  await expect(versions.first()).toContainText("Deleted");

  const resource = "config/shop/limits.json?namespace=config-life";
  await dev.sh(create);
  expect(await entries.get("shop/limits.json")).toBe(first);
  await expect(dev.sh(save)).rejects.toThrow(/revision/);
  await dev.sh(await again(dev, save, resource));
  expect(await entries.get("shop/limits.json")).toBe(second);
  await dev.sh(await again(dev, rollback, resource));
  await expect(editor(page)).toContainText('"limit": 10');
  await dev.sh(await again(dev, remove, resource));
  await expect(editor(page)).toBeHidden();
});

test("format and schema errors are shown at their line while typing", async ({ page, dev }) => {
  const entries = await namespace(dev, "config-errors");
  await entries.put("app", "name: shop\nlimit: 1\n", "FORMAT_YAML");
  const document = "properties: {limit: {type: integer, minimum: 1}}";
  await call(dev, "PUT", "/resources", {
    resource: { schema: { namespace: "config-errors", name: "limits", document } },
  });
  await page.goto(entries.url("app"));
  const problems = page.getByTestId("problems");
  await replaceText(page, "name: shop\nlimit: a: b\n");
  await expect(problems).toContainText(/Line 2\s*The value is not valid yaml/);

  await page.getByLabel("Format").selectOption("toml");
  await replaceText(page, '# The limits of the shop\nname = "shop"\nopen = true\nlimit = 0\n');
  await expect(problems).toContainText(/Line 4.*violates schema "limits"/s);
  await expect(page.locator(".cm-lintRange-error").first()).toContainText("limit");
  const colour = (text: string) =>
    editor(page)
      .getByText(text, { exact: true })
      .evaluate((e) => getComputedStyle(e).color);
  expect(await colour('"shop"')).not.toBe(await colour("true"));
  await review(page, "config-errors");
  await button(page, "Save").click();
  await button(page, "Line 4").click();
  await page.keyboard.press("End");
  await page.keyboard.press("Backspace");
  await page.keyboard.type("5");
  await expect(problems).toBeEmpty();
  await expect(page.getByRole("dialog")).toBeHidden();

  await page.keyboard.press("Shift+Tab");
  await expect(button(page, "Save")).toBeFocused();
  await editor(page).press("Tab");
  await expect(page.getByRole("list", { name: "Versions" }).getByRole("button")).toBeFocused();
});

const exact = { windows: "\ufeffa = ä\r\nb = 😀\r\n\r\nשלום", "-mixed": "a\r\nb\nc\rd ␍\n\n" };

for (const fallback of [false, true]) {
  test(`values keep their bytes in ${fallback ? "the textarea" : "the editor"}`, async ({ page, dev }) => {
    const entries = await namespace(dev, `config-bytes-${fallback}`);
    if (fallback) await page.route("**/assets/codemirror-*", (route) => route.abort());
    for (const [name, text] of Object.entries(exact)) {
      await entries.put(name, text);
      await page.goto(entries.url(name));
      await prepend(page, "x\n");
      await expect(page.locator("textarea")).toHaveCount(fallback ? 1 : 0);
      const command = await perform(page, "Save");
      const want = name === "windows" ? `\ufeffx\r\n${text.slice(1)}` : `x\n${text}`;
      expect(await entries.get(name)).toBe(want);
      if (fallback) continue;
      await entries.put(name, "");
      await dev.sh(await again(dev, command, `config/${name}?namespace=config-bytes-false`));
      expect(await entries.get(name)).toBe(want);
    }
  });
}

test("a value of 1 MiB is saved, and a larger one is rejected @long", async ({ page, dev }) => {
  const entries = await namespace(dev, "config-large");
  const text = Array.from({ length: 32_768 }, (_, i) => `${i}`.padEnd(31, " ")).join("\n");
  await entries.put("large", text);
  await page.goto(entries.url("large"));
  await prepend(page, "xy");
  await button(page, "Save").click();
  await expect(page.getByTestId("problems")).toContainText("at most 1 MiB: remove 1 B");
  await editor(page).press("Backspace");
  await button(page, "Save").click();
  const download = page.waitForEvent("download");
  await page.getByRole("button", { name: "Download edited.txt" }).click();
  await (await download).saveAs(`${dev.dir}/edited.txt`);
  const command = await confirm(page, "Save");
  await expect(page.getByLabel("Changes in this version").locator("ins")).toHaveText(/^x0/);
  expect((await entries.get("large")) === `x${text}`).toBe(true);
  await page.close();
  await entries.put("large", "");
  await dev.sh(await again(dev, command, "config/large?namespace=config-large"));
  expect((await entries.get("large")) === `x${text}`).toBe(true);
});

test("the second of two editors sees the other's change and chooses @long", async ({ page, dev }) => {
  const entries = await namespace(dev, "config-conflict");
  await entries.put("app", "limit: 1\n", "FORMAT_YAML");
  await page.goto(entries.url("app"));
  await prepend(page, "mine: true\n");
  await entries.put("app", "limit: 2\n", "FORMAT_YAML", "more room");
  const conflict = page.getByRole("region", { name: "Conflict" });
  await expect(conflict).toContainText("more room");
  await expect(conflict.locator("del, ins")).toHaveText(["limit: 1", "limit: 2"]);
  await expect(editor(page)).toContainText("mine: true");
  await expect(button(page, "Save")).toBeDisabled();
  await review(page, "config-conflict");
  await button(page, "Keep my text").click();

  // The other write arrives after the user has reviewed the save, so only the server can stop it.
  await button(page, "Save").click();
  await expect(page.getByLabel("Your changes").locator("del")).toHaveText("limit: 2");
  await entries.put("app", "limit: 3\n", "FORMAT_YAML");
  await confirm(page, "Save");
  await expect(conflict.locator("del, ins")).toHaveText(["limit: 2", "limit: 3"]);
  expect(await entries.get("app")).toBe("limit: 3\n");
  await button(page, "Use their version").click();
  await expect(editor(page)).toHaveText("limit: 3");

  await prepend(page, "mine: true\n");
  await call(dev, "DELETE", "/config/app?namespace=config-conflict");
  await expect(conflict).toContainText("was deleted");
  await button(page, "Keep my text").click();
  await perform(page, "Create");
  expect(await entries.get("app")).toBe("mine: true\nlimit: 3\n");
});

test("a new entry does not replace an existing one, and an empty one can be edited @long", async ({ page, dev }) => {
  const entries = await namespace(dev, "config-exists");
  await entries.put("app", "");
  await page.goto(`${entries.url()}&new`);
  await page.getByLabel("Name", { exact: true }).fill("app");
  await replaceText(page, "other");
  await button(page, "Create").click();
  const dialog = page.getByRole("dialog");
  await dialog.getByRole("button", { name: "Create" }).click();
  await expect(dialog.getByRole("alert")).toContainText("exists");
  expect(await entries.get("app")).toBe("");
  await dialog.getByRole("button", { name: "Cancel" }).click();
  page.once("dialog", (question) => question.accept());
  await page.getByRole("link", { name: "app", exact: true }).click();
  await expect(page.getByText("Oldest kept version")).toBeVisible();
  await prepend(page, "filled");
  await perform(page, "Save");
  expect(await entries.get("app")).toBe("filled");
  expect(await page.evaluate(() => sessionStorage.length)).toBe(0);
});

test("unsaved text survives a reload and an expired session, and leaving asks first @long", async ({ page, dev }) => {
  const entries = await namespace(dev, "config-draft");
  await entries.put("app", "stored");
  await page.goto(`${entries.url("app")}#as=${await dev.token("drafting", "default", "editor")}`);
  await prepend(page, "unsaved ");
  const asked: string[] = [];
  page.on("dialog", (dialog) => {
    asked.push(dialog.type());
    void (dialog.type() === "beforeunload" ? dialog.accept() : dialog.dismiss());
  });
  await page.getByRole("link", { name: "Resources" }).click();
  await expect(page).toHaveURL(entries.url("app"));
  await page.reload();
  await expect(editor(page)).toHaveText("unsaved stored");
  expect(asked).toEqual(["confirm", "beforeunload"]);

  await dev.sh("supercluster token revoke drafting");
  await page.getByLabel("Token").fill(await dev.token("drafting", "default", "editor"));
  await page.getByRole("button", { name: "Sign in", exact: true }).click();
  await perform(page, "Save");
  expect(await entries.get("app")).toBe("unsaved stored");
  await expect(page.getByRole("list", { name: "Versions" })).toContainText("drafting");
  expect(await page.evaluate(() => JSON.stringify(sessionStorage))).not.toContain("unsaved");
});

test("a reader is offered no change", async ({ page, dev }) => {
  const entries = await namespace(dev, "config-reader");
  await entries.put("app", "one");
  await entries.put("app", "two");
  await page.goto(`${entries.url("app")}#as=${await dev.token("config-reader", "default", "reader")}`);
  await expect(page.getByText("Read-only")).toBeVisible();
  await editor(page).press("x");
  await page.getByRole("list", { name: "Versions" }).getByRole("button").last().click();
  await expect(page.getByText("Oldest kept version")).toBeVisible();
  await expect(editor(page)).toHaveText("two");
  await expect(page.getByRole("button", { name: /Save|Delete|Roll back/ })).toHaveCount(0);
  await expect(page.getByRole("link", { name: "New entry" })).toHaveCount(0);
});

test("the tree shows and searches 10,000 entries, whatever their names @long", async ({ page, dev }) => {
  const entries = await namespace(dev, "config-tree");
  for (let batch = 0; batch < 10; batch++) {
    const names = Array.from(
      { length: 1000 },
      (_, i) => `${batch < 8 ? "flat" : `shop/team-${i % 4}`}/key-${batch}-${i}`,
    );
    const documents = names.map((name) => ({ resource: { config: { namespace: "config-tree", name } } }));
    await call(dev, "POST", "/resource-apply", { documents });
  }
  const odd = [...Object.values(hostile), "a b?c#d%2Fe:f+g,$h"];
  for (const name of odd) await entries.put(name, `value of ${name.length}`);
  await page.goto(entries.url());
  const tree = page.getByRole("navigation", { name: "Config entries" });
  await expect(tree.getByRole("status")).toHaveText("10,004 entries");
  await tree.getByRole("button", { name: /^shop/ }).click();
  await review(page, "config-tree");
  await tree.getByRole("button", { name: /^flat/ }).click();
  await expect(tree.getByRole("link", { name: /^key-/ })).toHaveCount(100);
  await expect(tree.getByRole("button", { name: "Show more (7,900 left)" })).toBeVisible();

  await page.getByLabel("Search entries").fill("TEAM 9-999");
  await expect(tree.getByRole("link")).toHaveText(["shop/team-3/key-9-999"]);
  await expect(page).toHaveURL(/q=TEAM/);
  for (const name of odd) {
    await page.getByLabel("Search entries").fill(name);
    await tree.getByRole("link").click();
    await expect(editor(page)).toHaveText(`value of ${name.length}`);
  }
});

test("an entry of another region names its home, and is saved there @long", async ({ page, demo }) => {
  await demo.sh("supercluster config put editor-test one");
  await page.goto(demo.url("config/editor-test", 2));
  await expect(page.getByText("Owned by dc1")).toBeVisible();
  for (const text of ["two", "three"]) {
    await replaceText(page, text);
    await perform(page, "Save");
    await expect(editor(page)).toHaveText(text);
  }
  expect(await demo.sh("supercluster config get editor-test")).toBe("three");
  await perform(page, "Delete");
  await expect(editor(page)).toBeHidden();
});

test("Ctrl-F searches the lines that the editor has not drawn", async ({ page, dev }) => {
  const entries = await namespace(dev, "haystack");
  await entries.put(
    "long",
    Array.from({ length: 1500 }, (_, n) => (n === 899 ? "a/needle" : `line ${n + 1}`)).join("\n"),
  );
  await page.goto(entries.url("long"));
  await expect(editor(page)).toContainText("line 1");
  await expect(editor(page)).not.toContainText("needle");
  await page.keyboard.press("Control+f");
  await expect(page.getByRole("textbox", { name: "Find" })).toBeFocused();
  await page.keyboard.type("a/needle");
  await page.keyboard.press("Enter");
  await expect(editor(page).getByText("a/needle")).toBeInViewport();
  if (process.env.SCREENSHOTS) await review(page, "config-search");
  await page.keyboard.press("Escape");
  await expect(editor(page)).toBeFocused();
});
