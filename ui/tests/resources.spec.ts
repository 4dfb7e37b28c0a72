import { once } from "node:events";
import { createServer } from "node:http";
import type { AddressInfo } from "node:net";
import { compare } from "../src/editor/compare";
import { fromBase64, fromEditor, layoutOf, toBase64, toEditor } from "../src/editor/text";
import { again, button, call, editor, namespace, perform, prepend, replaceText } from "./editing";
import { confirm, expect, hostile, review, test } from "./fixtures";

test("a resource is created, edited, rolled back and deleted, and the commands do the same", async ({ page, dev }) => {
  await namespace(dev, "generic");
  await page.goto(dev.url("resources?namespace=generic"));
  await expect(page.getByRole("link", { name: /Backup schedules/ })).toBeVisible();
  await review(page, "resources-kinds");
  await page.getByRole("link", { name: /Limits/ }).click();
  await page.getByRole("link", { name: "Start from an example" }).click();
  const create = await perform(page, "Create", Object.values(hostile).join(" "));
  await expect(page).toHaveURL(dev.url("resources/limit/example?namespace=generic"));
  await expect(page.getByRole("status", { name: "Notifications" })).toContainText('There is no service "web"');

  const problems = page.getByTestId("problems");
  const limit = (name: string, rate: string) =>
    `kind: limit\nname: ${name}\ntarget: {kind: namespace}\nrates:\n  - ${rate}\n`;
  await replaceText(page, limit("other", "{requests: 5, per: 1s}"));
  await expect(problems).toContainText(/Line 2\s*The name must remain "example"/);
  await replaceText(page, limit("example", "{reqests: 5, per: 1s}"));
  await expect(problems).toContainText(/Line 5.*did you mean "requests"/s);
  await review(page, "resources-editor");
  await replaceText(page, limit("example", "{requests: 5, per: 1s}"));
  const save = await perform(page, "Save");
  await expect(editor(page)).toContainText("- requests: 5");
  await page.getByRole("list", { name: "Versions" }).getByRole("button").nth(1).click();
  await button(page, "Roll back to this version").click();
  const rollback = await confirm(page, "Roll back");
  await expect(editor(page)).toContainText("requests: 100");
  const remove = await perform(page, "Delete");

  await page.getByRole("link", { name: "Limits" }).click();
  await expect(page.getByText("There are no limits here")).toBeVisible();
  await dev.sh(create);
  await expect(page.getByRole("row", { name: /example/ })).toContainText(hostile.markup);
  await review(page, "resources-list");
  const resource = "limit/example?namespace=generic";
  await dev.sh(await again(dev, save, resource));
  expect(await dev.sh("supercluster get limit example -n generic")).toContain("requests: 5");
  await dev.sh(await again(dev, rollback, resource));
  expect(await dev.sh("supercluster get limit example -n generic")).toContain("requests: 100");
  await dev.sh(await again(dev, remove, resource));
  await expect(page.getByText("There are no limits here")).toBeVisible();
});

test("a region-wide role has the tenant *", async ({ page, dev }) => {
  await page.goto(dev.url("resources/role"));
  await page.getByLabel("Scope").selectOption("Region-wide");
  await page.getByRole("link", { name: "New role" }).click();
  const create = await perform(page, "Create");
  await expect(page).toHaveURL(/resources\/role\/example\?region-wide/);
  await expect(editor(page)).toContainText("tenant: '*'");
  await expect(page.getByRole("list", { name: "Versions" })).toContainText("Current");
  await button(page, "Delete").click();
  await page.getByLabel("Type example to confirm").fill("example");
  const remove = await confirm(page, "Delete");
  await expect(editor(page)).toBeHidden();
  await dev.sh(create);
  await expect(editor(page)).toContainText("tenant: '*'");
  await dev.sh(remove);
  await expect(editor(page)).toBeHidden();
});

test("every kind can be opened and saved unchanged, which keeps its write-only fields @long", async ({ page, dev }) => {
  const receiver = createServer((_, response) => response.end()).listen(0, "127.0.0.1");
  await once(receiver.unref(), "listening");
  const [key, chain] = (
    await dev.sh(
      "openssl req -x509 -newkey ec -pkeyopt ec_paramgen_curve:P-256 -nodes -subj /CN=walk -days 90 -keyout -",
    )
  ).split(/(?=-----BEGIN)/);
  // The placeholders of the examples, and the destinations that must stay within this test.
  const filled = (example: string) =>
    example
      .replace(/^chain: \|[^]*/m, `chain: ${JSON.stringify(chain)}\nkey: ${JSON.stringify(key)}\n`)
      .replace("whsec_...", `whsec_${Buffer.alloc(32, 7).toString("base64")}`)
      .replace(/^url: .*/m, `url: http://127.0.0.1:${(receiver.address() as AddressInfo).port}`)
      .replace(/^to: \/.*/m, `to: ${dev.dir}/walk`);

  await call(dev, "PUT", "/resources", { resource: { tenant: { name: "walk" } } });
  const { kinds } = await call(dev, "GET", "/kinds");
  expect(kinds.length).toBeGreaterThan(20);
  await page.goto(dev.url("resources?tenant=walk"));
  for (const kind of kinds) {
    await test.step(kind.name, async () => {
      const parse = async (text: string) => {
        const { documents, errors } = await call(dev, "POST", "/document-parse", { text, tenant: "walk" });
        expect(errors).toEqual([]);
        return documents[0];
      };
      const { document, name, tenant } = await parse(filled(kind.example));
      await call(dev, "PUT", "/resources", { resource: document.resource });
      const path = `/resources/${kind.name}/${encodeURIComponent(name)}${tenant && `?tenant=${tenant}`}`;
      const read = async () => {
        const { resource } = await call(dev, "GET", path);
        return (await call(dev, "POST", "/document-format", { resources: [resource] })).texts[0];
      };
      const before = await read();

      await page.getByRole("link", { name: new RegExp(`kind: ${kind.name}$`) }).click();
      await page.getByRole("table").getByRole("link", { name, exact: true }).click();
      await prepend(page, "# unchanged\n");
      await perform(page, "Save", "saved in the editor");
      await expect(editor(page)).not.toContainText("# unchanged");
      expect(await read()).toBe(before);
      expect(before).not.toMatch(/PRIVATE KEY|whsec_/);
      // A write without the secret succeeds only if the server still has the stored one.
      await call(dev, "PUT", "/resources", { resource: (await parse(before)).document.resource });
      await page
        .getByRole("navigation", { name: "Breadcrumb" })
        .getByRole("link", { name: "Resources", exact: true })
        .click();
      if (name !== "/") await call(dev, "DELETE", path); // a namespace stays federated
    });
  }
  receiver.close();
});

/** Returns a function that generates the same texts in every run. */
function texts(parts: string[]): () => string {
  let seed = 1;
  const next = (n: number) => (seed = (seed * 48_271) % 2_147_483_647) % n;
  return () => Array.from({ length: next(30) }, () => parts[next(parts.length)]).join("");
}

test("any text passes through the editor's conversions unchanged", () => {
  const next = texts(["\r\n", "\r\n", "\r", "\n", "\ufeff", "␍", "\u{f0000}", "é😀", "a", "\0"]);
  const changed = Array.from({ length: 5000 }, next).filter((text) => {
    const layout = layoutOf(text);
    const shown = toEditor(text, layout);
    return shown.includes("\r") || fromBase64(toBase64(fromEditor(shown, layout))) !== text;
  });
  expect(changed).toEqual([]);
});

test("a diff turns one text into the other, also when its time runs out", () => {
  const patched = (before: string, after: string) => {
    const { rows, minimal } = compare(before, after);
    const removed = new Set(rows.filter(({ type }) => type === "removed").map((row) => row.before));
    const lines = before.split(/(?<=\n)/).filter((_, i) => !removed.has(i + 1));
    for (const row of rows) if (row.type === "added") lines.splice(row.after - 1, 0, row.text);
    return { correct: lines.join("") === after, minimal };
  };
  const next = texts(["a\n", "a\n", "a\n", "a\n", "a\n", "b\n", "a\r\n", "c"]);
  const pairs = Array.from({ length: 2000 }, () => [next(), next()]);
  expect(pairs.filter(([before, after]) => !patched(before, after).correct)).toEqual([]);
  const lines = Array.from({ length: 50_000 }, (_, i) => `line ${i}\n`);
  expect(patched(lines.join(""), lines.toReversed().join(""))).toEqual({ correct: true, minimal: false });
});

test("the list of routes has hosts, paths and destinations, and filters by them", async ({ page, dev }) => {
  await dev.apply(`{kind: namespace, name: route-list}
---
{kind: route, namespace: route-list, name: a, hosts: [shop.example, b.example, c.example, d.example], prefix: /cart,
  backends: [{service: cart, weight: 3}, {service: next, weight: 1}]}
---
{kind: route, namespace: route-list, name: b, hosts: ["*"], match: {path: /ping}, answer: {status: 204}}
---
{kind: route, namespace: route-list, name: c, hosts: [old.example], redirect: {scheme: https, host: new.example, status: 301}}
---
{kind: route, namespace: route-list, name: d, hosts: [own.example], to: ["127.0.0.1:11500"]}
---
{kind: route, namespace: route-list, name: e, hosts: [own.example], prefix: /admin,
  match: {clients: [10.0.0.0/8], except: {methods: [DELETE]}}, backends: [{service: cart, weight: 3}, {status: 503}]}`);
  await page.goto(dev.url("resources/route?namespace=route-list"));
  const split = page.getByRole("row", { name: /^a shop.example .*and 1 more \/cart cart 75% next 25%/ });
  const answer = page.getByRole("row", { name: /^b \* \/ping responds with 204/ });
  await expect(split).toBeVisible();
  await expect(answer).toBeVisible();
  await review(page, "resources-routes");
  const filter = page.getByLabel("Filter by name, host, path or destination");
  await filter.fill("d.example");
  await expect(answer).toBeHidden();
  await expect(split).toBeVisible();

  const rows = page.getByRole("table", { name: "Routes" }).locator("tbody tr");
  for (const [text, row] of [
    ["new.example", "redirects with 301 to https://new.example"],
    [":11500", "127.0.0.1:11500"],
    ["10.0.0", "/admin if client in 10.0.0.0/8 unless method DELETE"],
    ["503", /cart\s*75%\s*responds with 503 to 25% of the requests/],
  ] as const) {
    await filter.fill(text);
    await expect(rows).toHaveCount(1);
    await expect(rows).toContainText(row);
  }
});
