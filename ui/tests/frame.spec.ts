import { once } from "node:events";
import { cpSync, readFileSync, writeFileSync } from "node:fs";
import { createServer } from "node:http";
import type { AddressInfo } from "node:net";
import { join, resolve } from "node:path";
import { expect, test } from "./fixtures";
import { freeOffset, Server } from "./server";

test("seven tabs share one stream, which passes on when its tab is closed @long", async ({ page, context, dev }) => {
  let streams = 0;
  context.on("request", (request) => request.url().endsWith("/api/v1/changes") && streams++);
  const tabs = [page, ...(await Promise.all(Array.from({ length: 6 }, () => context.newPage())))];
  for (const tab of tabs) {
    await tab.goto(dev.url("access"));
    await expect(tab.getByRole("row", { name: /^default/ }).first()).toBeVisible();
  }
  await dev.sh("supercluster tenant create seven-tabs");
  for (const tab of tabs) await expect(tab.getByRole("row", { name: /seven-tabs/ })).toBeVisible();
  expect(streams).toBe(1);

  await page.close();
  await dev.sh("supercluster tenant delete seven-tabs --yes");
  for (const tab of tabs.slice(1)) await expect(tab.getByRole("row", { name: /seven-tabs/ })).toBeHidden();
  await expect.poll(() => streams).toBe(2);
});

test("a tab from before an upgrade keeps working and offers to reload @long", async ({ page }) => {
  const server = new Server(await freeOffset());
  const dir = join(server.dir, "ui");
  cpSync(resolve(process.env.UI_DIR ?? join(import.meta.dirname, "../dist")), dir, { recursive: true });
  const args = ["dev", "--port-offset", String(server.offset), "--data-dir", "data", "--ui-dir", dir];
  try {
    await server.start(args, /ready in/);
    await page.goto(server.url("access"));
    await expect(page.getByRole("row", { name: /^default/ }).first()).toBeVisible();
    await server.kill("SIGTERM");
    await expect(page.getByText("Live updates have stopped")).toBeVisible();

    // The new version has another entry script, which loads the same code.
    const index = readFileSync(join(dir, "index.html"), "utf8");
    const entry = /assets\/(index-[\w-]+\.js)/.exec(index)![1];
    writeFileSync(join(dir, "assets/index-next.js"), `import "./${entry}";`);
    writeFileSync(join(dir, "index.html"), index.replace(entry, "index-next.js"));
    await server.start(args, /ready in/);
    await server.sh("supercluster tenant create upgraded");
    await expect(page.getByRole("row", { name: /upgraded/ })).toBeVisible();
    await expect(page.getByText("another version of the UI")).toBeVisible();

    await page.getByRole("button", { name: "Reload" }).click();
    await expect(page.locator("script[src$='index-next.js']")).toBeAttached();
    await expect(page.getByRole("row", { name: /upgraded/ })).toBeVisible();
    await expect(page.getByText("another version of the UI")).toBeHidden();
  } finally {
    await server.close();
  }
});

test("a page of another origin can link to the UI, but not read, write or frame it", async ({
  page,
  dev,
  problems,
}) => {
  const html = `<a href="${dev.url("access")}">Open</a><iframe src="${dev.url("access")}"></iframe>`;
  const site = createServer((_, response) => response.setHeader("Content-Type", "text/html").end(html));
  await once(site.listen(0, "127.0.0.1"), "listening");
  const api = new URL("/api/v1/tenants", dev.url()).href;
  try {
    for (const host of ["127.0.0.1", "localhost"]) {
      await page.goto(`http://${host}:${(site.address() as AddressInfo).port}/`);
      const outcomes = await page.evaluate(async (url) => {
        const body = JSON.stringify({ tenant: { name: "foreign" } });
        const attempts: RequestInit[] = [
          {},
          { method: "POST", body, mode: "no-cors" },
          { method: "POST", body, headers: { "Content-Type": "application/json" } },
        ];
        const read = (init: RequestInit) => fetch(url, init).then((response) => response.text());
        return Promise.all(attempts.map((init) => read(init).catch(() => "")));
      }, api);
      expect(outcomes).toEqual(["", "", ""]);
      await expect(page.frameLocator("iframe").getByRole("navigation")).toHaveCount(0);
      await page.getByRole("link", { name: "Open" }).click();
      await expect(page.getByRole("row", { name: /^default/ }).first()).toBeVisible();
    }
    expect(await dev.sh("supercluster tenant list")).not.toContain("foreign");
    expect(problems.splice(0).filter((problem) => !problem.includes("blocked by CORS policy"))).toEqual([]);
  } finally {
    site.close().closeAllConnections();
  }
});

test("a page whose code cannot be fetched offers to try again", async ({ page, dev }) => {
  await page.route("**/assets/Keys-*.js", (request) => request.abort());
  await page.goto(dev.url("keys"));
  await expect(page.getByRole("heading", { level: 1 })).toHaveText("This page could not be loaded");
  await page.unrouteAll();
  await page.getByRole("button", { name: "Try again" }).click();
  await expect(page.getByRole("heading", { level: 1 })).toContainText("Keys");
});
