// The region switcher, moves and superseded records. The tests change homes, so they have regions of their own.
import type { Page } from "@playwright/test";
import { replaceText } from "./editing";
import { confirm, expect, hostile, review, test } from "./fixtures";
import { Server } from "./server";

let regions: Server;
let reader: string;

const env = { MARKUP: hostile.markup };
const inDC2 = (script: string) =>
  regions.sh(script, { ...env, SUPERCLUSTER_SERVER: `127.0.0.1:${8512 + regions.offset}` });
const dev = (words: string) => regions.sh(`supercluster dev ${words} --admin 127.0.0.1:${8505 + regions.offset}`);
const switcher = (page: Page) => page.getByRole("banner").getByRole("combobox", { name: "Region" });
const open = (page: Page, name: string) =>
  page.getByRole("navigation", { name: "Main" }).getByRole("link", { name }).click();

test.beforeAll(async () => {
  regions = await Server.dev("--regions", "2");
  await regions.sh(
    `supercluster service register web --id near-1 --address 10.0.0.1 --port 80
     supercluster service maintenance web near-1 --enable
     supercluster service register near-only --address 10.0.0.1 --port 81
     supercluster config put ours near-value
     supercluster config put eu/text "$MARKUP"
     supercluster placement move eu --to dc2
     supercluster config put eu/text near-override --override 1h`,
    env,
  );
  await inDC2("supercluster service register web --id far-1 --address 10.0.0.2 --port 80");
  reader = await regions.token("viewer", "default", "reader");
});
test.afterAll(() => regions.close());

test("another region shows only its own services and records", async ({ page }) => {
  const main = page.getByRole("main");
  await page.goto(regions.url("services"));
  await expect(main.getByRole("row", { name: /web Warning/ })).toBeVisible();
  await switcher(page).selectOption({ label: "dc2 (up)" });
  await expect(page).toHaveURL(regions.url("services?region=dc2"));
  await expect(main.getByRole("row", { name: /web Passing 1 of 1/ })).toBeVisible();
  await expect(main).toContainText(/The copy is [\d.]+ m?s old/);
  await expect(main).not.toContainText("near-");
  await review(page, "remote-services");

  await main.getByRole("link", { name: "web" }).click();
  await page.reload();
  await expect(main).toContainText("far-1");
  await expect(switcher(page)).toHaveValue("dc2");
  await review(page, "remote-service");
  await expect(main).not.toContainText("near-");
  await expect(main.getByRole("button")).toHaveCount(0);

  await open(page, "Configuration");
  await expect(main.getByRole("table").getByRole("link")).toHaveText(["eu/text"]);
  await main.getByRole("link", { name: "eu/text" }).click();
  await expect(main.getByRole("group", { name: "Content" })).toHaveText(hostile.markup);
  await review(page, "remote-record");
  await page.goto(regions.url("config/ours?region=dc2"));
  await expect(main).toContainText("This record belongs to dc1");
  await expect(main).not.toContainText("near-");
  await page.goto(regions.url(`?region=${encodeURIComponent(hostile.markup)}`));
  await expect(main).toContainText("dc1 has no peer with this name");
});

test("a page that only the other region can serve links to it, without the token", async ({ page }) => {
  const refusal = page.getByText("This page is not available for another region");
  for (const path of ["resources/secret?", "config?new&", "keys?tab=locks&token=secret&"]) {
    await page.goto(regions.url(`${path}region=dc2`));
    await expect(refusal, path).toBeVisible();
  }
  await review(page, "remote-unavailable");
  await page.getByRole("link", { name: "Open in the UI of dc2" }).click();
  await expect(page).toHaveURL(regions.url("keys?tab=locks", 2));
  await expect(page.getByTestId("connection")).toContainText("dc2");

  // Neither a dialog nor an editor of dc1 stays open under the name dc2.
  await page.goto(regions.url("services/web?region=dc2"));
  await page.getByRole("link", { name: "Switch back to dc1" }).click();
  await page.getByRole("button", { name: "Deregister near-1" }).click();
  await page.goBack();
  await expect(page.getByRole("dialog")).toBeHidden();
  await page.goto(regions.url("config/ours"));
  await replaceText(page, "unsaved");
  await switcher(page).selectOption("dc2");
  await expect(switcher(page)).toHaveValue("");
});

test("a tenant's reader can switch regions, but not move a home", async ({ page }) => {
  await page.goto(regions.url(`homes#as=${reader}`));
  await expect(page.getByRole("row", { name: /eu dc2 dc1 Moved/ })).toBeVisible();
  await expect(switcher(page)).toContainText("dc2 (current)");
  await expect(page.getByRole("link", { name: "Readiness" })).toBeHidden();
  await expect(page.getByRole("button", { name: /^Move/ })).toHaveCount(0);
  await switcher(page).selectOption("dc2");
  await open(page, "Overview");
  await expect(page.getByRole("row", { name: /web Passing 1 of 1/ })).toBeVisible();
});

test("a move is confirmed after its dry run", async ({ page }) => {
  const dialog = page.getByRole("dialog");
  await page.goto(regions.url("homes"));
  await page.getByRole("button", { name: "Move default/default/eu" }).click();
  await expect(dialog.getByRole("button", { name: "Move" })).toBeDisabled();
  await dialog.getByLabel("New home").selectOption("dc1");
  await expect(dialog).toContainText("1 record will move from dc2 to dc1");
  expect(await regions.sh("supercluster placement ls")).toMatch(/eu +dc2/);
  await review(page, "homes-move");
  const command = await confirm(page, "Move");
  await expect(page.getByRole("row", { name: /eu dc1 this region dc2 Moved/ })).toBeVisible();
  await regions.sh(command.replace("dc1", "dc2"));
  await expect(page.getByRole("row", { name: /eu dc2 dc1 Moved/ })).toBeVisible();

  // A real move cannot be stopped halfway on demand. TestHomeChanges covers the server's side.
  await page.route("**/federation/placements", async (route) => {
    const json = await (await route.fetch()).json();
    json.changes.push({ ...json.changes[0], prefix: "", state: "stalled" });
    await route.fulfill({ json });
  });
  await expect(page.getByRole("row", { name: /Stalled move to dc2/ })).toBeVisible();
  await review(page, "homes-stalled");
  await page.unrouteAll({ behavior: "wait" });

  await page.getByRole("link", { name: "Readiness" }).click();
  const alone = page.getByRole("row", { name: /Services that run nowhere else/ });
  // The instance of web in dc1 is in maintenance, so web depends on dc2.
  for (const [column, service] of ["near-only", "web"].entries()) {
    const names = alone.locator("details").nth(column);
    await names.locator("summary").click();
    await expect(names.getByText(service)).toBeVisible();
  }
  await review(page, "homes-readiness");
});

test("the changes that a takeover superseded are restored and discarded @long", async ({ page }) => {
  test.slow();
  const dialog = page.getByRole("dialog");
  const button = (name: string) => page.getByRole("button", { name, exact: true });
  const card = (name: string) => page.locator("section", { has: page.getByRole("heading", { name, exact: true }) });
  await regions.sh(`supercluster config put eu/limit 1; supercluster config put eu/gone 1
    supercluster flag set eu-flag on; supercluster federation verify`);
  await dev("cut dc1 dc2");
  await inDC2(`supercluster config put eu/limit 2; supercluster config delete eu/gone
    supercluster flag set eu-flag off; supercluster config put "eu/limit$MARKUP" "$MARKUP"`);

  await page.goto(regions.url("services?region=dc2"));
  await expect(switcher(page)).toContainText("dc2 (cut)");
  await expect(page.getByRole("row", { name: /web Passing, .* old/ })).toBeVisible();
  await page.goto(regions.url("homes"));
  await button("Move default/default").click();
  await dialog.getByLabel("New home").selectOption("dc2");
  await expect(dialog.getByRole("alert")).toContainText("dc2", { timeout: 60_000 });
  await expect(button("Move")).toBeDisabled();
  await page.keyboard.press("Escape");

  await regions.sh("supercluster region adopt dc2 --force");
  await expect(page.getByRole("row", { name: /eu dc1 this region dc2 Taken over by force/ })).toBeVisible();
  await page.getByRole("link", { name: /^Superseded records of/ }).click();
  await expect(page.getByText("No superseded record has this prefix")).toBeVisible();
  await dev("heal");
  await expect(card("eu/limit").getByRole("group")).toHaveText(["2", "1"], { timeout: 60_000 });
  await expect(card("eu/gone")).toContainText("dc2 had deleted the record");
  await review(page, "superseded");

  await button("Restore: eu/limit").click();
  await regions.sh("supercluster config put eu/limit 3");
  await button("Restore").click();
  await expect(dialog.getByRole("alert")).toContainText("revision");
  await review(page, "superseded-conflict");
  await button("Cancel").click();
  await expect(card("eu/limit").getByRole("group")).toHaveText(["2", "3"]);
  for (const name of ["eu/limit", `eu/limit${hostile.markup}`]) {
    await button(`Restore: ${name}`).click();
    const command = await confirm(page, "Restore");
    await expect(card(name)).toContainText("with the same text");
    await regions.sh(command);
  }
  await button("Restore deletion: eu/gone").click();
  await confirm(page, "Delete");
  await expect(regions.sh("supercluster config get eu/gone")).rejects.toThrow(/there is no config entry/);

  await button("Discard: eu/limit").click();
  await expect(dialog.getByRole("listitem")).toHaveCount(2);
  await dialog.getByRole("textbox").fill("discard");
  await button("Discard").click();
  await expect(dialog.getByRole("alert")).toContainText("none of these changes");
  await review(page, "superseded-discard");
  await dialog.getByRole("link", { name: "Open in the UI of dc2" }).click();
  await expect(page.getByTestId("connection")).toContainText("dc2");
  await button("Restore: eu-flag").click();
  await confirm(page, "Restore");
  await expect(card("eu-flag")).toContainText("with the same text");
  await button("Discard all").click();
  await dialog.getByRole("textbox").fill("discard");
  await confirm(page, "Discard");
  await expect(page.getByText("No superseded record has this prefix")).toBeVisible();
});
