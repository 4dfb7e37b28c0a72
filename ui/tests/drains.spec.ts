import { confirm, expect, review, test } from "./fixtures";
import { Server } from "./server";

// The tests move traffic and cut a link, so they have regions of their own.
let regions: Server;
test.beforeAll(async () => {
  regions = await Server.dev("--regions", "2");
  await regions.sh(`register="supercluster service register --address 127.0.0.1"
    $register web --id web-1 --port 1 --zone a
    $register web --id web-2 --port 2 --server 127.0.0.1:${8512 + regions.offset}
    $register ledger --id ledger-1 --port 3`);
  await expect.poll(() => regions.sh("supercluster lookup web --all-regions")).toContain("web-2");
});
test.afterAll(() => regions.close());

test("an operator previews, starts and ends a drain, and reads its report", async ({ page }) => {
  await page.goto(regions.url("drains"));
  await expect(page.getByText("Nothing has been drained")).toBeVisible();
  await page.getByRole("button", { name: "Start a drain" }).click();
  const dialog = page.getByRole("dialog");
  const drain = dialog.getByRole("button", { name: "Drain", exact: true });
  await expect(drain).toBeDisabled();
  await expect(dialog).toContainText("only that of the namespaces shared with dc1");
  await dialog.getByLabel("Region").selectOption("dc2");
  await expect(dialog).toContainText('Namespaces that region "dc2" does not share are not drained');
  await review(page, "drains-remote");
  await dialog.getByLabel("Region").selectOption("dc1");
  await dialog.getByLabel("Zone").fill("nowhere");
  await expect(dialog.getByRole("alert")).toContainText("No instance is in zone nowhere");
  await expect(drain).toBeDisabled();
  await dialog.getByLabel("Zone").clear();
  await dialog.getByLabel("Move the traffic").selectOption("At once");
  await expect(dialog.getByRole("row", { name: /^web \S+ dc1 dc2 100% no capacity set/ })).toBeVisible();
  await expect(dialog.getByRole("row").nth(1)).toContainText(/ledger.*cannot move/s);
  expect(await regions.sh("supercluster region drains")).not.toContain("dc1");
  await review(page, "drains-dialog");
  expect(await confirm(page, "Drain")).toBe("supercluster region drain dc1");

  await expect(page.getByRole("heading", { level: 1 })).toHaveText("Drain of dc1");
  await expect(page.getByText("drained", { exact: true })).toBeVisible();
  await expect(page.getByText("1 service cannot move")).toBeVisible();
  await expect(page.getByRole("row", { name: /^web \S+ dc1 .* dc1 100% dc2 100%/ })).toBeVisible();
  expect(await regions.sh("supercluster region drains")).toMatch(/dc1 +- +drained +100%/);
  await review(page, "drains-report");

  const report = page.url();
  await page.getByRole("link", { name: "Overview" }).click();
  await page.getByRole("link", { name: "Open the drain" }).click();
  await expect(page).toHaveURL(report);
  await page.getByRole("button", { name: "End drain" }).click();
  expect(await confirm(page, "End drain")).toBe("supercluster region undrain dc1");
  await expect(page.getByText("ended", { exact: true })).toBeVisible();
  await expect(page.getByRole("button", { name: "End drain" })).toBeHidden();
  await expect(page.getByRole("row", { name: /^web \S+ dc1 / })).toBeVisible();

  await page.goto(regions.url("drains"));
  await page
    .getByRole("row", { name: /undrain/i })
    .getByRole("link")
    .first()
    .click();
  await expect(page.getByRole("row", { name: /^web \S+ dc1 – – dc1 100%/ })).toBeVisible();

  await page.goto(regions.url("drains/unknown"));
  await expect(page.getByRole("alert")).toContainText("unknown");
});

test("a rehearsal of a zone has its flags, and a reader cannot change it", async ({ page }) => {
  await page.goto(regions.url("drains"));
  await page.getByRole("button", { name: "Start a drain" }).click();
  const dialog = page.getByRole("dialog");
  await dialog.getByLabel("Region").selectOption("dc1");
  await dialog.getByLabel("Zone").fill("a");
  await dialog.getByLabel("Duration").selectOption("Rehearse for 5 minutes");
  await expect(dialog.getByTestId("command")).toContainText("--over 1m --for 5m");
  await expect(dialog.getByRole("option", { name: "Over 5 minutes" })).toHaveAttribute("disabled");
  await dialog.getByLabel("Duration").selectOption("Rehearse for 1 minute");
  await expect(dialog.getByTestId("command")).toContainText("--zone a --for 1m");
  await expect(dialog.getByRole("button", { name: "Drain", exact: true })).toBeEnabled();
  await dialog.getByLabel("Duration").selectOption("Rehearse for 30 minutes");
  await dialog.getByLabel("Move the traffic").selectOption("Over 10 minutes");
  expect(await confirm(page, "Drain")).toBe("supercluster region drain dc1 --zone a --over 10m --for 30m");
  await expect(page.getByRole("heading", { level: 1 })).toHaveText("Rehearsal of zone a of dc1");
  await expect(page.getByText("in 30 min")).toBeVisible();

  await page.goto(regions.url("drains"));
  const row = page.getByRole("row", { name: /^zone a of dc1 rehearsal draining.* 10%/ });
  await expect(row.getByRole("button", { name: "End drain" })).toBeVisible();
  await review(page, "drains-list");

  const checked = page.waitForResponse((r) => !!r.request().postData()?.includes('"name":"dc1"'));
  await page.goto(regions.url(`drains#as=${await regions.token("watcher", "*", "reader")}`));
  await checked;
  await expect(row).toBeVisible();
  await expect(page.getByRole("button", { name: /End drain|Start a drain/ })).toHaveCount(0);
  await regions.sh("supercluster region undrain dc1 --zone a --detach");
  await expect(row).toBeHidden();
});

test("a dry run names the route that keeps a service in the region", async () => {
  await regions.apply("{kind: route, name: pinned, hosts: [pinned.example], backends: [{service: web, region: dc1}]}");
  await expect
    .poll(() => regions.sh("supercluster region drain dc1 --dry-run 2>&1"))
    .toContain("a route names the region: default/pinned");
  await regions.sh("supercluster delete route pinned");
});

test("a dry run says that permissions limit its list", async ({ page }) => {
  await regions.apply(`{kind: role, tenant: "*", name: drainer, rules: [
    {verbs: [admin], kinds: [region]}, {verbs: [get], kinds: [federation]}]}`);
  await page.goto(regions.url(`drains#as=${await regions.token("drainer", "*", "drainer")}`));
  await page.getByRole("button", { name: "Start a drain" }).click();
  const dialog = page.getByRole("dialog");
  await dialog.getByLabel("Region").selectOption("dc1");
  await expect(dialog).toContainText("Your permissions limit this list");
  await expect(dialog).not.toContainText("ledger");
});

test("ending the drain of another region warns about what that region keeps", async ({ page }) => {
  const dc2 = { SUPERCLUSTER_SERVER: `127.0.0.1:${8512 + regions.offset}` };
  await regions.sh(
    `supercluster tenant create private
    for z in x y; do supercluster service register web -t private --id $z --zone $z --address 127.0.0.1 --port 4; done
    supercluster region drain dc2 --zone x`,
    dc2,
  );
  await page.goto(regions.url("drains"));
  await page
    .getByRole("row", { name: /^zone x of dc2 drain drained/ })
    .getByRole("button", { name: "End drain" })
    .click();
  await expect(page.getByRole("dialog")).toContainText('Region "dc2" ordered the drain, and keeps it');
  await confirm(page, "End drain");
  await expect(page.getByRole("status", { name: "Notifications" })).toContainText("undrain dc2 --zone x there too");
  await expect(page.getByRole("main")).toContainText('Region "dc2" keeps the drain');
  await regions.sh("supercluster region undrain dc2 --zone x", dc2);
});

// A real pause requires proxies and a minute of traffic, so the test adds one to the server's response.
test("a paused drain names the service whose errors rose, and can be continued", async ({ page }) => {
  const { drain } = JSON.parse(await regions.sh("supercluster region drain dc1 --over 1h --detach -o json"));
  await page.route(`**/api/v1/drains/${drain.id}`, async (route) => {
    const { report } = await (await route.fetch()).json();
    Object.assign(report.drain, { state: "paused", paused_by: "dc1" });
    Object.assign(report.services.find(({ name }: { name: string }) => name === "web") ?? {}, {
      errors_rose: true,
      responses_before: { responses: 200, errors: 0, p50: "0.004s", p99: "0.020s" },
      responses_during: { responses: 200, errors: 50, p50: "0.040s", p99: "0.200s" },
    });
    await route.fulfill({ json: { report } });
  });
  await page.goto(regions.url(`drains/${drain.id}`));
  await expect(page.getByText("Errors rose for the callers in dc1")).toBeVisible();
  await expect(page.getByRole("row", { name: /^web errors rose .* 0% → 25% 4 ms → 40 ms/ })).toBeVisible();
  await review(page, "drains-paused");
  await page.getByRole("button", { name: "Continue" }).click();
  expect(await confirm(page, "Drain")).toBe("supercluster region drain dc1 --over 10m");
  await expect(page).not.toHaveURL(new RegExp(drain.id));
  await page.unrouteAll({ behavior: "ignoreErrors" });
  await regions.sh("supercluster region undrain dc1 --detach");
});

test("the overview lists a critical service and a silent region as problems @long", async ({ page }) => {
  const clear = page.getByText("No problems found");
  const findings = page.getByRole("list", { name: "Findings" });
  await page.goto(regions.url());
  await expect(clear).toBeVisible();
  await regions.sh("supercluster service register mail --id mail-1 --address 127.0.0.1 --port 9 --check ttl:1h");
  await expect(findings).toContainText("1 service is critical in tenant default: default/mail");
  await expect(clear).toBeHidden();
  await review(page, "overview-critical");
  await regions.sh("supercluster service deregister mail mail-1");
  await expect(clear).toBeVisible();

  // Doctor keeps its earlier result, as it does in the first seconds of a silence.
  const report = await (await page.request.get(regions.url("../api/v1/doctor"))).json();
  await page.route("**/api/v1/doctor", (route) => route.fulfill({ json: report }));
  const admin = `--admin 127.0.0.1:${8505 + regions.offset}`;
  await regions.sh(`supercluster dev cut dc1 dc2 ${admin}`);
  await expect(findings).toContainText(/1 link is (silent|cut): dc1–dc2/);
  await expect(clear).toBeHidden();
  await regions.sh(`supercluster dev heal ${admin}`);
  await expect(clear).toBeVisible();
});
