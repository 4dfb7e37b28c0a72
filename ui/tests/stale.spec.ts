import { editor, replaceText } from "./editing";
import { expect, review, test } from "./fixtures";
import { Server } from "./server";

// The test cuts a link, so it has regions of its own.
let regions: Server;
test.beforeAll(async () => void (regions = await Server.dev("--regions", "2")));
test.afterAll(() => regions.close());

test("open pages show the age of copies during a cut, and recover after it @long", async ({ page, context }) => {
  test.slow();
  const dev = `--admin 127.0.0.1:${8505 + regions.offset}`;
  await regions.sh(
    `supercluster config put limits 1
     supercluster service register web --address 10.0.0.1 --port 80`,
  );
  const service = await context.newPage();
  await service.goto(regions.url("services/web", 2));
  const age = async () => Number(/([\d.]+) s old/.exec(await service.getByRole("main").innerText())?.[1] ?? 0);
  await expect(service.getByRole("row", { name: /dc1 .* old/ })).toBeVisible();
  await page.goto(regions.url("config/limits", 2));
  await expect(page.getByText("Oldest version in this region")).toBeVisible();
  const stale = page.getByText(/The copy from dc1 is [\d.]+ s old/);
  await expect(stale).toBeHidden();

  await regions.sh(`supercluster dev cut dc1 dc2 ${dev}`);
  await replaceText(page, "2");
  await expect(stale).toBeVisible({ timeout: 20_000 });
  await expect.poll(age).toBeGreaterThan(8);
  await expect(page.getByTestId("problems")).toContainText("The check is incomplete");

  await regions.sh(`supercluster dev heal ${dev}`);
  await expect(stale).toBeHidden({ timeout: 20_000 });
  await expect(page.getByTestId("problems")).toHaveText("");
  await expect.poll(age).toBeLessThan(5);
  await expect(editor(page)).toHaveText("2");
  await page.getByRole("button", { name: "Save" }).click();
  await expect(page.getByRole("dialog")).toContainText("for a CLI connected to dc2");
});

test("every page with an old copy says so @long", async ({ page }) => {
  test.slow();
  const dev = `--admin 127.0.0.1:${8505 + regions.offset}`;
  await regions.sh(
    `supercluster service register reviews --address 127.0.0.1 --port ${8500 + regions.offset} --check tcp
     supercluster route put reviews --host reviews.example --service reviews
     supercluster flag set reviews on
     supercluster secret put reviews password=x --regions dc2`,
  );
  await regions.apply("{kind: intention, name: reviews, source: web, destination: reviews, action: allow}");
  const paths = [
    "flags",
    "secrets",
    "secrets/reviews",
    "resources/secret",
    "mesh?tab=intentions",
    "traffic",
    "services/reviews?tab=checks",
    "services",
  ];
  const [main, status] = [page.getByRole("main"), page.getByTestId("connection")];
  const note = page.getByText(/The copy from dc1 is [\d.]+ (s|min) old/);
  const health = main.getByRole("row", { name: /reviews|tcp/ }).getByText(/^Passing/);
  for (const path of paths) {
    await page.goto(regions.url(path, 2));
    await expect(main).toContainText("reviews");
    await expect(page.getByText("The copy from")).toBeHidden();
  }
  await expect(health).toHaveText("Passing");

  await regions.sh(`supercluster dev cut dc1 dc2 ${dev}`);
  await expect(health).toHaveText(/Passing, .* old/, { timeout: 40_000 });
  await expect(health).not.toHaveClass(/good/);
  await review(page, "services-stale");

  const dc2 = `--server 127.0.0.1:${Number(new URL(regions.url("", 2)).port) + 2}`;
  await regions.apply(
    `{kind: role, name: few, rules: [{verbs: [get, list, watch], kinds: [flag], names: ["new*"]}]}\n---\n` +
      "{kind: binding, name: few, roles: [few], subjects: [{token: few}]}",
    dc2,
  );
  await page.goto(regions.url(`flags#as=${(await regions.sh(`supercluster token create few ${dc2}`)).trim()}`, 2));
  await expect(main).toContainText("Your roles limit this list to new*");
  await expect(note).toBeVisible();
  await page.getByRole("navigation", { name: "Main" }).getByRole("link", { name: "Resources" }).click();
  await expect(status).toContainText("Live");
  await page.evaluate(() => localStorage.clear());

  // These pages have no record from dc1, but dc1 could have written one since the cut.
  const empty = [
    "traffic?tab=rollouts",
    "traffic?tab=explain",
    "resources/fault",
    "resources/route/new",
    "config/new",
    "services/new",
  ];
  for (const path of ["", ...empty, "proxies?tab=delivery", ...paths]) {
    await page.goto(regions.url(path, 2));
    await expect(note, path).toBeVisible();
    await expect(status).toContainText("Old copies");
    if (!path) await expect(main.getByRole("link", { name: /^Services/ }).getByText(/passing/)).not.toHaveClass(/good/);
    if (path.startsWith("services") && !empty.includes(path)) await expect(health).toHaveText(/Passing, .* old/);
  }

  await regions.sh(`supercluster dev heal ${dev}`);
  await expect(health).toHaveText("Passing", { timeout: 40_000 });
  await expect(note).toBeHidden();
  await expect(status).toContainText("Live");
});
