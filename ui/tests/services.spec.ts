import { confirm, expect, hostile, review, test } from "./fixtures";

test("the list is filtered, is navigated by keyboard, and refreshes only changed rows @long", async ({ page, dev }) => {
  await dev.sh("supercluster tenant create fleet; supercluster namespace create other -t fleet");
  await page.goto(dev.url("services?tenant=fleet"));
  await expect(page.getByText("There are no services in this namespace")).toBeVisible();

  // More changes than one message of the stream can name.
  const instance = (name: string, rest = "") =>
    `{kind: instance, service: ${name}, address: 127.0.0.1, port: 1${rest}}`;
  const many = Array.from({ length: 1100 }, (_, i) => instance(`svc-${1000 + i}`));
  const others = [
    instance("broken", ", tags: [v1, canary], checks: [{type: ttl, ttl: 1h}]"),
    instance("elsewhere", ", namespace: other"),
    `{kind: service, name: ${"n".repeat(63)}}`,
  ];
  await dev.apply([...many, ...others].join("\n---\n"), "-t fleet");
  const table = page.getByRole("table", { name: "Services" });
  await expect(table).toHaveAttribute("aria-rowcount", "1103");
  expect(await table.getByRole("row").count()).toBeLessThan(40);
  await review(page, "services-list");

  const filter = page.getByRole("searchbox", { name: "Filter by name" });
  await filter.press("ArrowDown");
  await expect(page.getByRole("link", { name: "broken" })).toBeFocused();
  await page.keyboard.press("End");
  await page.keyboard.press("ArrowUp");
  await expect(page.getByRole("link", { name: "svc-2098" })).toBeFocused();
  await expect(page.getByRole("link", { name: "svc-2098" })).toBeInViewport();

  await filter.fill("SVC-110");
  await expect(table.getByRole("link")).toHaveCount(10);
  const refreshed = page.waitForRequest(/\/api\/v1\/services\?.*names=svc-1100\b/);
  await dev.sh("supercluster service register svc-1100 -t fleet --address 127.0.0.1 --port 2 --check ttl:1h");
  await refreshed;
  await expect(table.getByRole("row", { name: /svc-1100/ })).toContainText("1 of 2");
  await dev.sh("supercluster service deregister svc-1101 127.0.0.1-1 -t fleet");
  await expect(table.getByRole("link")).toHaveCount(9);

  await page.getByRole("button", { name: "Warning 1" }).click();
  await page.reload();
  await expect(table.getByRole("link")).toHaveText(["svc-1100"]);
  await filter.fill(hostile.markup);
  await page.getByRole("button", { name: "Clear the filters" }).click();
  await page.getByLabel("All namespaces").check();
  await filter.fill("else");
  await table.getByRole("link", { name: "elsewhere" }).click();
  await expect(page).toHaveURL(/services\/elsewhere\?tenant=fleet&namespace=other/);
});

test("an instance is registered, drained and deregistered, and the commands do the same", async ({ page, dev }) => {
  await dev.sh("supercluster namespace create kitchen");
  await page.goto(dev.url("services/oven?namespace=kitchen"));
  await expect(page.getByText("This service does not exist")).toBeVisible();
  await page.getByRole("button", { name: "Register instance" }).click();
  await page.getByLabel("Address", { exact: true }).fill("not an address");
  await page.getByLabel("Port").fill(new URL(dev.url()).port);
  await page.getByLabel("ID", { exact: true }).fill("-a:1");
  await page.getByLabel("Zone").fill("east");
  await page.getByLabel("Tags").fill("v1, hot");
  await page.getByLabel("Health check").selectOption("http");
  await page.getByRole("button", { name: "Register", exact: true }).click();
  await expect(page.getByRole("dialog").getByRole("alert")).toContainText("address");
  await page.getByLabel("Address", { exact: true }).fill("127.0.0.1");
  await page.getByLabel("Path").fill("/healthz");
  await review(page, "services-register");
  const register = await confirm(page, "Register");
  const stored = async () => {
    const { instances } = JSON.parse(await dev.sh("supercluster service get oven -n kitchen -o json"));
    return { ...instances[0], meta: null, source: null, health: null, check_status: null };
  };
  const registered = await stored();

  const row = page.getByRole("row", { name: /-a:1/ });
  await row.getByRole("button", { name: "Drain" }).click();
  await page.getByLabel("Period in seconds").fill("600");
  const drain = await confirm(page, "Drain");
  await expect(row).toContainText("Removal in 10 min");
  await row.getByRole("button", { name: "Deregister" }).click();
  const deregister = await confirm(page, "Deregister");
  await expect(row).toBeHidden();

  await dev.sh(register);
  expect(await stored()).toEqual(registered);
  await dev.sh(drain);
  await expect(row).toContainText("Removal in 10 min");
  await dev.sh(deregister);
  await expect(row).toBeHidden();
});

test("registering an instance again changes only the fields that were entered", async ({ page, dev }) => {
  await dev.sh(
    "supercluster service register grill --address 127.0.0.1 --port 9 --tag v1 --meta a=b --weight 5 --check tcp",
  );
  await page.goto(dev.url("services/grill"));
  await page.getByRole("button", { name: "Register instance" }).click();
  await page.getByLabel("Address", { exact: true }).fill("127.0.0.1");
  await page.getByLabel("Port").fill("9");
  await page.getByLabel("Zone").fill("east");
  await confirm(page, "Register");
  const { instances } = JSON.parse(await dev.sh("supercluster service get grill -o json"));
  const checks = [{ type: "CHECK_TYPE_TCP" }];
  expect(instances).toMatchObject([{ zone: "east", tags: ["v1"], metadata: { a: "b" }, weight: 5, checks }]);
});

test("a service shows checks, routes, policies and history, and a reader gets no actions @long", async ({
  page,
  dev,
}) => {
  const text = `${hostile.markup} ${hostile.rightToLeft} ${hostile.long}`;
  const policy = (name: string, target: string) =>
    `{kind: resilience, name: ${name}, target: ${target}, timeouts: {total: 3s}}`;
  await dev.sh("supercluster tenant create cellar");
  const documents = [
    `{kind: service, name: wine, metadata: {note: ${JSON.stringify(hostile.markup + hostile.long)}}}`,
    `{kind: instance, service: wine, id: ${"i".repeat(128)}, address: 192.0.2.1, port: 80}`,
    `{kind: instance, service: wine, id: red, address: 192.0.2.2, port: 80, tags: [v1], checks: [{type: ttl, ttl: 1h}]}`,
    `{kind: route, name: list, hosts: [wine.example], service: wine}`,
    policy("for-wine", "{kind: service, name: wine}"),
    policy("for-list", "{kind: route, name: list}"),
    policy("for-beer", "{kind: service, name: beer}"),
    policy("for-all", "{kind: tenant}"),
  ];
  await dev.apply(documents.join("\n---\n"), "-t cellar");
  await page.goto(dev.url("services/wine?tenant=cellar"));
  await expect(page.getByRole("button", { name: "Drain red" })).toBeVisible();
  await expect(page.getByText(hostile.markup)).toBeVisible();
  await review(page, "services-instances");

  const open = (tab: string) =>
    page.getByRole("navigation", { name: "Sections" }).getByRole("link", { name: tab }).click();
  await open("Checks");
  const target = { tenant: "cellar", service: "wine", instance: "red", health: "HEALTH_WARNING", output: text };
  await expect(async () => {
    await page.request.post(new URL("/api/v1/heartbeat", dev.url()).href, { data: { targets: [target] } });
    await expect(page.getByRole("row", { name: /red/ })).toContainText(hostile.markup, { timeout: 1000 });
  }).toPass();
  await review(page, "services-checks");
  await open("Routes");
  await expect(page.getByRole("row", { name: /list/ })).toContainText("wine.example");
  await review(page, "services-routes");
  await open("Policies");
  await expect(page.getByRole("table").getByRole("link")).toHaveText(["for-list", "for-wine", "for-all"]);
  await review(page, "services-policies");
  await open("Traffic");
  await expect(page.getByText("No requests in the last")).toBeVisible();
  await open("History");
  await expect(page.getByText(hostile.markup.slice(0, 25)).first()).toBeVisible();
  await page.getByRole("link", { name: "Edit definition" }).click();
  await expect(page).toHaveURL(/resources\/service\/wine\?tenant=cellar/);

  const token = await dev.token("taster", "cellar", "reader");
  await page.goto("about:blank"); // so that the response cannot belong to the previous page
  const checked = page.waitForResponse((r) => !!r.request().postData()?.includes("wine/red"));
  await page.goto(dev.url(`services/wine#as=${token}`));
  await checked;
  await open("Instances");
  await expect(page.getByRole("row", { name: /red/ })).toBeVisible();
  await expect(page.getByRole("main").getByText(/^(Drain|Deregister|Register instance|Edit definition)$/)).toHaveCount(
    0,
  );
});

test("the regions of a service are shown in order, with reasons @long", async ({ page, demo }) => {
  const at = (region: number) => ({ SUPERCLUSTER_SERVER: `127.0.0.1:${8492 + 10 * region + demo.offset}` });
  for (const region of [1, 2]) {
    await demo.sh(
      `supercluster service register ferry --id in-${region} --address 192.0.2.${region} --port 80`,
      at(region),
    );
  }
  await page.goto(demo.url("services/ferry"));
  await expect(page.getByRole("button", { name: "Deregister in-1" })).toBeVisible();
  await expect(page.getByRole("row", { name: /in-2/ })).toContainText("dc2");
  await expect(page.getByRole("button", { name: "Deregister in-2" })).toBeHidden();

  await page.getByRole("navigation", { name: "Sections" }).getByRole("link", { name: "Regions" }).click();
  const rows = page.getByRole("table", { name: "Order of regions" }).locator("tbody tr");
  await expect(rows).toHaveText([/dc1\s*Primary.*local region comes first/s, /dc2\s*Failover 1.*cost/s]);
  await review(page, "services-regions");
  await demo.sh("supercluster service deregister ferry in-1");
  await expect(rows.filter({ hasText: "dc2" })).toContainText("Primary");
  await demo.sh("supercluster service deregister ferry in-2", at(2));
});

test("the search finds pages and records by keyboard, and only those that the user may see", async ({ page, dev }) => {
  await dev.sh(`supercluster tenant create zoo; supercluster tenant create okapi-park
    supercluster service register okapi -t zoo --id okapi-1 --address 192.0.2.7 --port 80
    supercluster route put okapi-pen -t zoo --host zoo.example --service okapi
    supercluster config put okapi/${hostile.long} -t zoo 1`);
  await page.goto(dev.url("services"));
  await page.getByRole("searchbox").press("/");
  await expect(page.getByRole("dialog")).toBeHidden();
  await page.keyboard.press("Control+k");
  const box = page.getByRole("dialog").getByRole("combobox");
  const kinds = page.getByRole("listbox", { name: "Results" }).locator(".kind");
  await box.fill("OKAPI");
  await expect(kinds).toHaveText(["service", "tenant", "instance", "route", "config"]);
  await review(page, "search");
  await box.press("ArrowUp");
  await box.press("ArrowUp");
  await box.press("Enter");
  await expect(page).toHaveURL(/resources\/route\/okapi-pen\?tenant=zoo/);

  await page.goto(dev.url(`services#as=${await dev.token("keeper", "zoo", "reader")}`));
  await expect(page.getByRole("link", { name: "okapi" })).toBeVisible();
  await page.keyboard.press("/");
  await box.fill(hostile.markup);
  await expect(page.getByText("Nothing that you may see has this name")).toBeVisible();
  await box.fill("servic");
  await expect(kinds.first()).toHaveText("page");
  await box.fill("okapi");
  await expect(kinds).toHaveText(["service", "instance", "route", "config"]);
  // Enter waits for the results of the new text.
  await box.fill("192.0.2.7");
  await box.press("Enter");
  await expect(page).toHaveURL(/services\/okapi\?tenant=zoo&instance=okapi-1/);
});

test("the search finds a proxy", async ({ page, demo }) => {
  await expect.poll(() => demo.sh("supercluster proxy ls -o json")).toContain('"id"');
  const [{ id }] = JSON.parse(await demo.sh("supercluster proxy ls -o json"));
  await page.goto(demo.url("services"));
  await page.getByRole("button", { name: "Search" }).click();
  await page.getByRole("dialog").getByRole("combobox").fill(id);
  await page.getByRole("option", { name: `proxy ${id}` }).click();
  await expect(page.getByRole("heading", { level: 1 })).toHaveText(id);
});

test("instances from Consul show their node and long tags, and enter and leave maintenance @long", async ({
  page,
  dev,
}) => {
  await dev.sh("supercluster namespace create depot");
  const tag = `traefik.http.routers.shop.rule=Host(\`${hostile.long}\`)`;
  const registered = await page.request.put(dev.url("../v1/catalog/register?ns=depot"), {
    data: {
      Node: "rack-1",
      Address: "127.0.0.1",
      Service: {
        ID: "shop:1",
        Service: "Web_Shop",
        Address: "shop-1.eu-west-1.compute.example.com",
        Tags: [tag, "v1"],
      },
      Checks: [
        { CheckID: "disk", Name: "Disk space", Status: "passing" },
        { CheckID: "service:shop:1", Name: "Shop is ready", ServiceID: "shop:1", Status: "passing" },
      ],
    },
  });
  expect(registered.status()).toBe(200);
  await page.goto(dev.url("services/web-shop?namespace=depot"));
  const row = page.getByRole("row", { name: /shop:1/ });
  await expect(row).toContainText(/Node rack-1.*Consul name Web_Shop.*Passing.*example\.com(?!:)/s);
  await expect(row).not.toContainText(tag);

  await row.getByRole("button", { name: "Start maintenance" }).click();
  await page.getByLabel("Reason").fill(hostile.markup);
  const start = await confirm(page, "Start maintenance");
  await expect(row).toContainText(hostile.markup);
  await review(page, "services-consul");
  await row.getByRole("button", { name: "Show all" }).click();
  await expect(row).toContainText(tag);
  await row.getByRole("button", { name: "End maintenance" }).click();
  const end = await confirm(page, "End maintenance");
  await expect(row).toContainText("Passing");
  await dev.sh(start);
  await expect(row).toContainText(hostile.markup);
  await dev.sh(end);
  await page.getByRole("link", { name: /^Checks/ }).click();
  await expect(page.getByRole("row", { name: /Shop is ready/ })).toContainText("status reported by a client");

  await page.getByRole("link", { name: /^Instances/ }).click();
  await dev.sh("supercluster service maintenance catalog-nodes rack-1 --enable --reason reboot -n depot");
  await row.getByRole("link", { name: "Caused by its node" }).click();
  await expect(page.getByRole("heading", { name: "Catalog nodes" })).toBeVisible();
  await expect(page.getByRole("table", { name: "Nodes" })).toContainText("reboot");
  await expect(page.getByRole("button", { name: /Register instance|Drain/ })).toHaveCount(0);
});

test("a mesh policy is listed among the policies of its service", async ({ page, dev }) => {
  await dev.sh(`supercluster namespace create locked
    supercluster service register billing-api --address 127.0.0.1 --port 9 -n locked`);
  await dev.apply(
    "{kind: mesh, name: lockdown, target: {kind: service, name: billing-api}, mtls: strict, default_action: deny}",
    "-n locked",
  );
  await page.goto(dev.url("services/billing-api?tab=policies&namespace=locked"));
  await expect(page.getByRole("row", { name: /^lockdown mesh service billing-api/ })).toBeVisible();
});

test("with built-in roles, the first list does not wait for an access check", async ({ page, dev }) => {
  await page.route("**/api/v1/{access-checks,changes}", () => {});
  await dev.sh("supercluster tenant create prompt");
  await dev.apply("{kind: service, name: early}", "-t prompt");
  await page.goto(dev.url("services?tenant=prompt"));
  await expect(page.getByRole("link", { name: "early" })).toBeVisible();
});
