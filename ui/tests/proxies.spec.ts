import { follows, planOfProxy } from "../src/pages/proxies/skipped";
import { freePort, test } from "./envoy";
import { expect, hostile, review } from "./fixtures";

test("a rejection by Envoy is shown with its reason until it is fixed @long", async ({ page, dev, programs }) => {
  await dev.apply(`{kind: namespace, name: proxies}
---
{kind: route, namespace: proxies, name: hello, hosts: ["*"], answer: {status: 200}}`);
  await page.goto(dev.url("proxies?namespace=proxies"));
  await expect(page.getByText("No proxy is connected")).toBeVisible();

  const stop = await programs.envoy(dev, "edge-1", `-n proxies --listen 127.0.0.1:${await freePort()}`);
  const row = page.getByRole("row", { name: /edge-1/ });
  await expect(row).toContainText("acknowledged");
  await expect(row).toContainText(/Envoy 1\.\d+/);

  // Envoy rejects a listener whose access log is in a directory that does not exist.
  await dev.apply(`{kind: telemetry, namespace: proxies, name: log, target: {kind: namespace},
    access_log: {to: /var/log/supercluster-missing/access.log}}`);
  await expect(row).toContainText("rejected");
  await page.getByLabel("State").selectOption("pending");
  await expect(page.getByText("No proxy matches")).toBeVisible();
  await page.getByLabel("State").selectOption("rejected");
  await review(page, "proxies-list");

  await page.getByRole("link", { name: "Delivery" }).click();
  const policy = page.getByRole("row", { name: /^log telemetry/ });
  await expect(policy).toContainText("supercluster-missing");
  await review(page, "proxies-delivery");

  await policy.getByRole("link", { name: "edge-1" }).click();
  const rejection = page.locator(".note", { hasText: "The proxy rejected the last listener update" });
  await expect(rejection).toContainText("supercluster-missing");
  await expect(page.getByRole("row", { name: /^listener/ })).toContainText("rejected");
  await review(page, "proxies-detail");

  await dev.sh("supercluster delete telemetry log -n proxies");
  await expect(page.getByRole("row", { name: /^listener/ })).toContainText("acknowledged");
  await expect(rejection).toBeHidden();
  stop();
  await expect(page.getByText("No connected proxy has this ID")).toBeVisible();
});

test("the ID of a proxy stays text, and its link works", async ({ page, dev, programs }) => {
  await dev.apply("{kind: namespace, name: proxy-names}");
  const bootstrap = await dev.sh(
    `supercluster proxy bootstrap ID -n proxy-names --listen 127.0.0.1:${await freePort()}`,
  );
  const id = `../${hostile.markup}${hostile.rightToLeft}${hostile.long}`.slice(0, 245);
  const flags = ["--service-node", id, "--concurrency", "1", "--disable-hot-restart"];
  programs.run(dev, "envoy", "--config-yaml", bootstrap, ...flags);
  await page.goto(dev.url("proxies?q=proxy-names"));
  await page.getByRole("link", { name: hostile.markup }).click();
  await expect(page.getByRole("heading", { level: 1 })).toContainText(hostile.markup);
  await expect(page.getByRole("table", { name: "Configuration" })).toBeVisible();
  await review(page, "proxies-hostile");
});

test("a proxy of a gateway shows its listeners, routes and endpoints", async ({ page, dev, programs }) => {
  const [web, tcp] = [await freePort(), await freePort()];
  await dev.apply(`{kind: namespace, name: served}
---
{kind: namespace, name: blog}
---
{kind: gateway, namespace: served, name: front, serves: [{namespace: blog, hosts: [blog.example]}], listeners: [
  {name: web, address: 127.0.0.1, port: ${web}},
  {name: sql, address: 127.0.0.1, port: ${tcp}, protocol: tcp, forward: [{service: db}]}]}
---
{kind: route, namespace: served, name: shop, hosts: [shop.example, blog.example], prefix: /cart, service: cart}
---
{kind: route, namespace: served, name: elsewhere, hosts: [shop.example], listeners: [other], service: cart}
---
{kind: route, namespace: blog, name: posts, hosts: ["*"], answer: {status: 204}}
---
{kind: route, namespace: blog, name: unassigned, hosts: [other.example], answer: {status: 204}}`);
  await dev.sh(`supercluster service register cart -n served --id cart-1 --address 127.0.0.1 --port 7001
    supercluster service register cart -n served --id cart-2 --address 127.0.0.1 --port 7002 --check ttl:1h
    supercluster service register db -n served --id db-1 --address 127.0.0.1 --port 7003`);
  await programs.envoy(dev, "front-1", "-n served --gateway front");
  const tab = (name: string) => page.getByRole("navigation", { name: "Sections" }).getByRole("link", { name }).click();
  const rows = (name: string) => page.getByRole("table", { name, exact: true }).locator("tbody tr");

  await page.goto(dev.url("proxies/front-1?namespace=served&tab=listeners"));
  await expect(rows("Listeners")).toHaveText([
    new RegExp(`web\\s*127.0.0.1:${web}\\s*http\\s*Routes`),
    new RegExp(`sql\\s*127.0.0.1:${tcp}\\s*tcp\\s*db`),
  ]);
  await review(page, "proxies-listeners");
  await page.getByRole("link", { name: "db" }).click();
  await expect(rows("Endpoints")).toContainText(["127.0.0.1:7003"]);

  await tab("Routes");
  await expect(rows("Routes")).toHaveText([/^shop\s*shop.example\s*\/cart\s*cart\s*$/]);
  await review(page, "proxies-routes");
  await page.getByRole("link", { name: "cart" }).click();
  await expect(rows("Endpoints")).toContainText([/cart-1.*Primary/s, /cart-2.*Excluded/s]);
  await review(page, "proxies-endpoints");

  await tab("Routes");
  await page.getByLabel("Served namespace").selectOption("default/blog");
  await expect(rows("Routes")).toHaveText([/^posts\s*blog.example\s*\/\s*responds with 204/]);
  // The proxy agrees with the page.
  const status = async (host: string) =>
    (await page.request.get(`http://127.0.0.1:${web}/cart`, { headers: { host } })).status();
  await expect(async () =>
    expect([await status("blog.example"), await status("other.example")]).toEqual([204, 404]),
  ).toPass();

  await dev.apply("{kind: role, name: proxy-reader, rules: [{verbs: [get, list], kinds: [proxy]}]}");
  const token = await dev.token("proxy-reader", "default", "proxy-reader");
  await page.goto(dev.url(`proxies/front-1?namespace=served&tab=listeners#as=${token}`));
  await expect(page.getByRole("alert")).toContainText("gateway");
  await expect(rows("Listeners")).toHaveCount(0);
});

test("a sidecar shows its ports and the services that it can call", async ({ page, dev, programs }) => {
  const [listen, upstream, inbound] = [await freePort(), await freePort(), await freePort()];
  await dev.sh(`supercluster namespace create beside
    supercluster service register web -n beside --id web-1 --address 127.0.0.1 --port 7001 --sidecar-port ${inbound}
    supercluster service register db -n beside --id db-1 --address 127.0.0.1 --port 7003`);
  const flags = `--service web --instance web-1 --listen 127.0.0.1:${listen} --upstream db=${upstream} --zone a`;
  await programs.envoy(dev, "web-1", `-n beside ${flags}`);
  await page.goto(dev.url("proxies/web-1?namespace=beside&tab=listeners"));
  await expect(page.getByRole("table", { name: "Listeners" }).locator("tbody tr")).toContainText([
    `127.0.0.1:${listen}`,
    new RegExp(`port ${inbound}\\s*http\\s*Calls to web`),
    new RegExp(`127.0.0.1:${upstream}\\s*tcp\\s*db`),
  ]);
  await review(page, "proxies-sidecar");
  await page.getByRole("link", { name: "Endpoints" }).click();
  await expect(page.getByText("for clients in zone a")).toBeVisible();
  await page.getByLabel("Service", { exact: true }).selectOption("web");
  await expect(page.getByRole("row", { name: /^web-1 127.0.0.1:7001 sidecar :\d+/ })).toBeVisible();

  await dev.sh("supercluster service register web -n beside --id plain --address 127.0.0.1 --port 7002");
  await expect(page.getByRole("row", { name: /^plain .* 50%/ })).toBeVisible();
  await dev.apply(
    `{kind: mesh, name: strict, target: {kind: service, name: web}, mtls: strict}
---
{kind: route, name: inner, hosts: [web], match: {clients: [10.0.0.0/8]}, service: web}
---
{kind: route, name: open, hosts: [web], prefix: /open, service: web}`,
    "-n beside",
  );
  await expect(page.getByRole("row", { name: /^plain .*Excluded: .*has no sidecar/ })).toBeVisible();
  await expect(page.getByRole("row", { name: /^web-1 .* 100%/ })).toBeVisible();
  await page.getByRole("link", { name: "Routes" }).click();
  await expect(page.getByRole("table", { name: "Routes" }).locator("tbody tr")).toHaveText([/^open/]);
});

test("each role skips the routes that it cannot evaluate", () => {
  const none = { methods: [], clients: [], paths: [] };
  const roles = (match: object, rest = {}) =>
    ["edge", "sidecar", "grpc"].filter((role) =>
      follows(role, { listeners: [], backends: [], match: { ...none, ...match }, ...rest }),
    );
  expect(roles({})).toEqual(["edge", "sidecar", "grpc"]);
  expect(roles({}, { listeners: ["web"] })).toEqual([]);
  expect(roles({ except: { ...none, clients: ["10.0.0.1"] } })).toEqual(["edge"]);
  for (const match of [{ methods: ["GET"] }, { query: { a: "1" } }, { headers: { "x-bin": "1" } }]) {
    expect(roles(match)).toEqual(["edge", "sidecar"]);
  }
  expect(roles({ except: { ...none, paths: ["/a"] } }, { answer: { status: 403 } })).toContain("grpc");
});

test("the plan of a proxy has only the instances that it can call", () => {
  const row = (instance: string, region: string, share: number, sidecar_port = 0) => ({
    endpoint: { instance, region, sidecar_port, priority: Number(region === "dc2") },
    share,
    excluded: "",
  });
  const endpoints = [row("plain", "dc1", 1), row("a", "dc2", 0.25, 1), row("b", "dc2", 0.25), row("c", "dc2", 0.5)];
  const used = (identity: string, rule: string, why = "") =>
    planOfProxy({ role: "sidecar", identity }, { rule, regions: [{ region: "dc2", why }], endpoints }, [
      { region: "dc2", id: "b", proxyless: true },
    ])?.endpoints.flatMap(({ endpoint, share, excluded }) =>
      excluded ? [] : `${endpoint.instance} ${endpoint.priority} ${share.toFixed(2)}`,
    );
  const [strict, behind] = ["the service requires mutual TLS", "proxies reach it only through its mesh gateways"];
  expect(used("id", "")).toBeUndefined();
  expect(used("id", strict)).toEqual(["a 0 0.50", "b 0 0.50"]);
  expect(used("id", "", behind)).toEqual(["plain 0 1.00", "a 1 0.50", "b 1 0.50"]);
  expect(used("", strict)).toEqual([]);
  expect(used("", "")).toEqual(["plain 0 1.00", "a 1 0.33", "c 1 0.67"]);
});
