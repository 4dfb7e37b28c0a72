import { expect, hostile, review, test } from "./fixtures";
import { Server } from "./server";

test("the overview shows three regions, their links and the checks", async ({ page, demo }) => {
  await page.goto(demo.url());
  const map = page.getByRole("img", { name: "Map of 3 regions and 3 links, none of them cut" });
  // The regions run with a delay of 15 ms in each direction.
  await expect(map.getByText(/^([3-9]\d|\d{3}) ms$/)).toHaveCount(3);
  await expect(map.getByText(/^lag \d/)).toHaveCount(2);
  const { counts } = await (await page.request.get(demo.url().replace("/ui/", "/api/v1/services"))).json();
  await expect(page.getByRole("link", { name: new RegExp(`^Services ${counts.total} .*passing`) })).toBeVisible();
  await expect(page.getByRole("row", { name: /n1 leader alive voter/ })).toBeVisible();
  await expect(page.getByText("No problems found")).toBeVisible();
  await expect(map.locator(".flow").first()).toContainText(/dc1 sends [\d.]+\/s to dc[23]/, { timeout: 60_000 });
  await expect(page.getByRole("row", { name: /^dc1 .* to dc[23].* of [\d.]+\/s \d+% / })).toBeVisible();
  await review(page, "overview");

  await page.getByRole("button", { name: "Show as table" }).click();
  await page.getByRole("button", { name: "Show all checks" }).click();
  await page.reload();
  await expect(page.getByRole("row", { name: /dc2 dc3 up \d+ ms/ })).toBeVisible();
  const findings = page.getByRole("list", { name: "Findings" }).getByRole("listitem");
  await expect(findings.filter({ hasText: "one voter fails" })).toContainText(/fine in dev.*members add NAME/);
  await expect(findings.filter({ hasText: "Ports" })).toContainText("skipped");
});

test("a tenant's user sees only that tenant, and how to start", async ({ page, dev }) => {
  await dev.sh("supercluster tenant create florist");
  const token = await dev.token("florist", "florist", "editor");
  const rejected: string[] = [];
  page.on("response", (response) => response.status() >= 400 && rejected.push(response.url()));
  await page.goto(dev.url(`#as=${token}`));
  await expect(page.getByText("florist/default has no services yet")).toBeVisible();
  await expect(page.getByText("supercluster dev --demo")).toBeVisible();
  await expect(page.getByText("shown to users with a region-wide role")).toBeVisible();
  await expect(page.getByRole("heading", { name: /Problems|Regions|Members/ })).toHaveCount(0);
  await review(page, "overview-tenant");

  await dev.sh((await page.getByText("service register").textContent())!);
  await expect(page.getByRole("link", { name: "Services 1 1 passing" })).toBeVisible();
  await dev.sh("supercluster service register mail --address 127.0.0.1 --port 9 --check ttl:1h -t florist");
  await expect(page.getByRole("row", { name: "mail critical 0 of 1" })).toBeVisible();

  for (const [link, heading] of [
    ["Federation", "Placements"],
    ["Operations", "Gateway certificates"],
  ]) {
    await page.getByRole("link", { name: link, exact: true }).click();
    await expect(page.getByRole("heading", { level: 2 })).toHaveText([heading]);
    await expect(page.locator("[aria-busy=true]")).toHaveCount(0);
  }
  expect(rejected).toEqual([]);
});

test("the overview finds what makes requests fail, and says what it has checked", async ({ page, dev }) => {
  const clear = page.getByText("No problems found");
  const findings = page.getByRole("list", { name: "Findings" });
  // The test provides the proxies, drains, tenants and results of doctor, which other tests of this server affect.
  let [proxies, drains]: object[][] = [[], []];
  await page.route("**/api/v1/proxies?*", (route) => route.fulfill({ json: { proxies } }));
  await page.route("**/api/v1/drains", (route) => route.fulfill({ json: { drains } }));
  await page.route("**/api/v1/doctor", (route) => route.fulfill({ json: { findings: [], members: [] } }));
  await page.route("**/api/v1/tenants?*", (route) => route.fulfill({ json: { tenants: [{ name: "faults" }] } }));
  await dev.sh("supercluster tenant create faults; supercluster namespace create other -t faults");
  await page.goto(dev.url("?tenant=faults"));
  await expect(clear).toBeVisible();
  await expect(page.getByText("Services: those that you may list in all tenants")).toBeVisible();

  await dev.sh("supercluster service register mail -t faults -n other --address 127.0.0.1 --port 9 --check ttl:1h");
  await dev.apply(
    `{kind: service, name: idle}
---
{kind: route, name: shop, hosts: [shop.example], mirror: {service: copy},
  backends: [{service: idle}, {service: ghost}, {service: mail, namespace: other}, {service: unused, weight: 0}]}`,
    "-t faults",
  );
  proxies = [{ id: "edge-1", types: [{ nack: "no such directory", held_back: [] }] }];
  drains = [{ id: "1", region: "dc1", zone: "a", state: "paused", paused_by: "dc2", percent: 0 }];
  await expect(findings).toContainText("1 service is critical in tenant faults: other/mail");
  await expect(findings).toContainText("2 routed services have no instance: default/idle, default/ghost");
  await expect(findings).toContainText("1 proxy has rejected configuration: edge-1");
  await expect(findings).toContainText("The drain of zone a of dc1 has paused");
  await review(page, "overview-problems");

  await dev.apply(`{kind: role, tenant: "*", name: servers, rules: [{verbs: [get, list], kinds: [cluster]}]}`);
  await page.goto(dev.url(`?tenant=faults#as=${await dev.token("servers", "*", "servers")}`));
  await expect(clear).toBeVisible();
  await expect(page.getByText("because of your permissions: services, routes, proxies, drains")).toBeVisible();
});

test.describe("with a server of its own", () => {
  let own: Server;
  test.beforeAll(async () => void (own = await Server.dev()));
  test.afterAll(() => own.close());
  test.beforeEach(({ page }) =>
    page.route("**/api/v1/doctor", (route) => route.fulfill({ json: { findings: [], members: [] } })),
  );

  test("the overview does not report success from old results", async ({ page }) => {
    const clear = page.getByText("No problems found");
    await page.goto(own.url());
    await expect(clear).toBeVisible();
    // The change stream stays live, so only the missing response can hide the verdict.
    let resume = () => {};
    const resumed = new Promise<void>((done) => (resume = done));
    await page.route("**/api/v1/doctor", (route) => resumed.then(() => route.fallback()));
    await expect(page.getByText("Checking the regions and services")).toBeVisible();
    await expect(clear).toBeHidden();
    resume();
    await expect(clear).toBeVisible();

    own.process!.kill("SIGSTOP");
    try {
      await expect(page.getByText("Offline", { exact: true })).toBeVisible({ timeout: 60_000 });
      await expect(page.getByText("These results are out of date")).toBeVisible();
      await expect(clear).toBeHidden();
    } finally {
      own.process!.kill("SIGCONT");
    }
    await expect(clear).toBeVisible({ timeout: 60_000 });
  });

  test("the overview finds routes to a missing port, an empty region and draining instances", async ({ page }) => {
    await own.sh(`supercluster tenant create routes
      supercluster service register web -t routes --id web-1 --address 127.0.0.1 --port 9
      supercluster route put web -t routes --host web.example --service web`);
    await page.route("**/api/v1/tenants?*", (route) => route.fulfill({ json: { tenants: [{ name: "routes" }] } }));
    await page.goto(own.url("?tenant=routes"));
    await expect(page.getByText("No problems found")).toBeVisible();
    const findings = page.getByRole("list", { name: "Findings" });
    await own.apply(
      `{kind: route, name: bad, hosts: [bad.example], backends: [{service: web, port: nope}, {service: web, region: dc2}]}`,
      "-t routes",
    );
    await expect(findings).toContainText("2 routed services have no instance: default/web:nope, default/web in dc2");
    await own.sh("supercluster service deregister web web-1 -t routes --drain 5m");
    await expect(findings).toContainText("3 routed services have no instance");
  });

  test("the overview checks other tenants, served namespaces and the proxies of gateways", async ({ page }) => {
    const findings = page.getByRole("list", { name: "Findings" });
    let proxies: object[] = [];
    await page.route("**/api/v1/proxies?*", (route) => route.fulfill({ json: { proxies } }));
    await page.goto(own.url());
    await expect(page.getByText("No problems found")).toBeVisible();
    await own.sh(`supercluster tenant create shop
      supercluster service register mail -t shop --address 127.0.0.1 --port 9 --check ttl:1h`);
    await expect(findings).toContainText("1 service is critical in tenant shop: default/mail");
    await expect(findings.getByRole("link", { name: "List the critical" })).toHaveAttribute("href", /tenant=shop/);

    await own.apply(`{kind: gateway, name: edge, proxies: ["*"], listeners: [{name: http, port: 8080}],
      serves: [{tenant: shop, hosts: [shop.example]}]}`);
    await expect(findings).toContainText("1 gateway has no proxy in this region: edge");
    await own.apply("{kind: route, name: shop, hosts: [shop.example], service: ghost}", "-t shop");
    await expect(findings).toContainText("1 routed service has no instance: shop/default/ghost");

    const types = [{ type: "route", pending: true, version_acked: "1", held_back: [] }];
    proxies = [{ id: "edge-1", tenant: "default", namespace: "default", gateway: "edge", types }];
    await expect(findings).toContainText("1 proxy does not acknowledge a change: edge-1", { timeout: 60_000 });
    await expect(findings).not.toContainText("no proxy");
    types[0].pending = false;
    await expect(findings).not.toContainText("edge-1");
  });
});

// One machine cannot run this many regions, so the test adds them to the server's responses.
test("the map stays legible with 1, 5 and 20 regions @long", async ({ page, dev }) => {
  const peer = (i: number) => ({ id: `id${i}`, name: i === 1 ? "r".repeat(63) : `region-${i}`, addresses: [] });
  let peers = 0;
  await page.route("**/api/v1/federation", async (route) => {
    const status = await (await route.fetch()).json();
    const all = Array.from({ length: peers }, (_, i) => peer(i));
    status.peers = all.map((region, i) => ({ region, alias: i, link: i === 2 ? "connecting" : "up", age: "0.4s" }));
    status.reachability.regions = all.map(({ id }, i) => ({ region_id: id, round_trip: `${0.012 * (i + 1)}s` }));
    status.reachability.rows = all.map(({ id }, i) => ({
      region_id: id,
      age: "1s",
      seen: all.map((other, k) => ({ region_id: other.id, reached: i !== 0 || k !== 3, round_trip: "0.08s" })),
    }));
    await route.fulfill({ json: status });
  });
  await page.route("**/api/v1/doctor", async (route) => {
    const report = await (await route.fetch()).json();
    for (const detail of Object.values(hostile)) {
      report.findings.push({ check: "backups", result: "failed", detail, advice: `see \`${detail}\`` });
    }
    await route.fulfill({ json: report });
  });

  for (const [regions, links] of [
    [1, "0 links, none"],
    [5, "10 links, 2"],
    [20, "190 links, 2"],
  ] as const) {
    peers = regions - 1;
    await page.goto(dev.url());
    const map = page.getByRole("img", { name: new RegExp(`^Map of ${regions} regions? and ${links} of`) });
    for (const width of [390, 1360]) {
      await page.setViewportSize({ width, height: 860 });
      await expect(map.locator(".region")).toHaveCount(regions);
      const collisions = (svg: Element) => {
        const frame = svg.getBoundingClientRect();
        const boxes = [...svg.querySelectorAll(".region, .label:has(*)")].map((one) => one.getBoundingClientRect());
        const apart = (a: DOMRect, b: DOMRect) =>
          a === b || a.right <= b.left || b.right <= a.left || a.bottom <= b.top || b.bottom <= a.top;
        return boxes.filter((a) => a.left < frame.left || a.right > frame.right || !boxes.every((b) => apart(a, b)));
      };
      await expect.poll(() => map.evaluate(collisions)).toEqual([]);
    }
    if (regions === 20 || process.env.SCREENSHOTS) await review(page, `overview-${regions}`);
  }
  await expect(page.getByText("dc1 to region-2, region-0 to region-3")).toBeVisible();
  await expect(page.getByRole("list", { name: "Findings" })).toContainText(hostile.markup);
  await page.unrouteAll({ behavior: "ignoreErrors" });
});
