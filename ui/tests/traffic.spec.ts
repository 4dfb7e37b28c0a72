import { freePort, test } from "./envoy";
import { confirm, expect, hostile, review } from "./fixtures";

test("a request is explained, and the command gives the same result", async ({ page, demo }) => {
  await page.goto(demo.url("traffic?tab=explain"));
  await page.getByLabel("Host").fill("shop.example");
  await page.getByLabel("Path and query").fill("/api/payments?id=1");
  await page.getByLabel("Gateway").selectOption("shop");
  await page.getByLabel("Headers").fill("no colon");
  await page.getByRole("button", { name: "Explain" }).click();
  await expect(page.getByText('"no colon" is not a valid header')).toBeVisible();

  await page.getByLabel("Headers").fill(`x-note: ${hostile.markup}`);
  await page.getByRole("button", { name: "Explain" }).click();
  await page.reload();
  await expect(page.getByRole("link", { name: "route payments" })).toHaveAttribute(
    "href",
    "/ui/resources/route/payments",
  );
  await expect(page.getByRole("row", { name: /timeouts\.total/ })).toContainText("resilience payments");
  await expect(page.getByRole("table", { name: "Other matching routes" })).toContainText("route web");
  await expect(page.getByLabel("Gateway")).toHaveValue("shop");
  expect(await demo.sh((await page.getByTestId("command").textContent())!)).toContain("route payments:");
  await review(page, "traffic-explain");
});

test("rollouts are stopped, retried, promoted and discarded", async ({ page, dev }) => {
  const start = (total: string) =>
    dev.apply(`{kind: resilience, namespace: rollouts, name: web, target: {kind: namespace},
      timeouts: {total: ${total}}, rollout: {wait: 1h}}`);
  await dev.apply("{kind: namespace, name: rollouts}");
  await page.goto(dev.url("traffic?tab=rollouts&namespace=rollouts"));
  await expect(page.getByText("No policy in this namespace has a rollout")).toBeVisible();
  await start("1s");
  const table = page.getByRole("main");
  const steps = [
    ["Stop", `Stopped by`],
    ["Retry", /running|waiting/],
    ["Promote", "Promoted by"],
    ["Discard", "No policy in this namespace"],
  ] as const;
  const commands = [];
  for (const [verb, result] of steps) {
    await page.getByRole("button", { name: `${verb} resilience web` }).click();
    await expect(page.getByRole("dialog").getByRole("term")).toContainText(["Author"]);
    if (verb === "Stop") await page.getByLabel("Reason").fill(hostile.markup);
    commands.push(await confirm(page, verb));
    await expect(table).toContainText(result);
    if (verb !== "Stop") continue;
    await expect(table).toContainText(hostile.markup);
    await review(page, "traffic-rollouts");
  }
  expect(await dev.sh("supercluster get resilience web -n rollouts -o json")).toContain('"1s"');

  await start("2s");
  const { revision } = JSON.parse(await dev.sh("supercluster rollout status -n rollouts -o json"))[0];
  for (const [i, [, result]] of steps.entries()) {
    await expect(dev.sh(commands[i])).rejects.toThrow(/expected revision/);
    await dev.sh(commands[i].replace(/--if-revision \d+/, `--if-revision ${revision}`));
    await expect(table).toContainText(result);
  }
  expect(await dev.sh("supercluster get resilience web -n rollouts -o json")).toContain('"2s"');

  // A reader sees the rollout, but no controls.
  await start("3s");
  const token = await dev.token("rollout-reader", "default", "reader");
  await page.goto("about:blank");
  const decided = page.waitForResponse((response) => !!response.request().postData()?.includes('"resilience"'));
  await page.goto(dev.url(`traffic?tab=rollouts&namespace=rollouts#as=${token}`));
  await decided;
  await expect(table).toContainText(/running|waiting/);
  await expect(table.getByRole("button")).toHaveCount(0);
});

test("the flow stays bounded with 300 routes, and shows shares of the whole @long", async ({ page, dev }) => {
  const documents = [
    `kind: namespace, name: flow`,
    `kind: gateway, name: edge, listeners: [{name: db, port: 5432, protocol: tcp, forward: [{service: db}]}]`,
    `kind: route, name: a-split, hosts: [a.example], mirror: {service: shadow, percent: 5},
     match: {headers: {x-a: "1"}, regex: ${JSON.stringify(`/<script>שלום${hostile.long}`)}},
     backends: [{service: blue, weight: 3}, {service: green}, {service: gone, weight: 0}]`,
    ...Array.from({ length: 299 }, (_, i) => `kind: route, name: r${100 + i}, hosts: [h${i}.example], service: s${i}`),
  ];
  await dev.apply(documents.map((fields) => `{${fields}}`).join("\n---\n"), "-n flow");
  await page.goto(dev.url("traffic?namespace=flow"));
  const routes = page.getByRole("list", { name: "Routes" }).getByRole("link");
  await expect(routes).toHaveCount(20);
  await page.getByRole("button", { name: "Next" }).click();
  await expect(page.getByText("Routes 21–40 of 301")).toBeVisible();

  await page.getByLabel("Filter routes").fill("5432");
  await expect(routes).toHaveText([/listener db/]);
  await page.getByLabel("Filter routes").fill("green");
  await expect(routes).toHaveText([/a-split.*<script>/]);
  await expect(page.locator(".weight")).toHaveText(["75%", "25%", "0%", "copy 5%"]);
  const blue = page.getByRole("list", { name: "Services" }).getByRole("link", { name: /blue/ });
  await expect(blue).toContainText(/no such service|no instances/);
  await dev.sh("supercluster service register blue --address 127.0.0.1 --port 9001 -n flow");
  await expect(blue).toContainText("served by dc1");

  await page.getByRole("button", { name: "Charts of a-split" }).click();
  await expect(page.getByText("No requests in the last 15 minutes")).toBeVisible();
  await expect(page.getByRole("main")).not.toContainText(/NaN|undefined/);
  await review(page, "traffic-split");
});

test("the firewall's events are listed and filtered", async ({ page, dev, programs }) => {
  await dev.apply(`{kind: namespace, name: firewall}
---
{kind: route, namespace: firewall, name: hello, hosts: ["*"], answer: {status: 200}}
---
{kind: waf, namespace: firewall, name: guard, target: {kind: route, name: hello}, service: waf.firewall, timeout: 5s}`);
  await page.goto(dev.url("traffic?tab=firewall&namespace=firewall"));
  await expect(page.getByText("No request has matched a rule")).toBeVisible();

  programs.run(dev, "supercluster", "waf", "-n", "firewall", "--listen", `127.0.0.1:${await freePort()}`);
  const registered = () => dev.sh("supercluster service get waf -n firewall").catch(String);
  await expect.poll(registered, { timeout: 90_000 }).toContain("passing");
  const port = await freePort();
  await programs.envoy(dev, "guarded", `-n firewall --listen 127.0.0.1:${port}`);
  const url = `http://127.0.0.1:${port}/search?q=${encodeURIComponent(hostile.markup)}`;
  await expect.poll(async () => (await fetch(url).catch(() => undefined))?.status, { intervals: [100] }).toBe(403);

  const row = page.getByRole("row", { name: /\/search/ });
  await expect(row).toContainText("blocked, 403");
  await expect(row).toContainText("<script>");
  await review(page, "traffic-firewall");
  await row.getByRole("link", { name: /^941/ }).first().click();
  await expect(page.getByLabel("Rule ID")).toHaveValue(/^941/);
  await page.getByLabel("Only blocked").check();
  await expect(row).toBeVisible();
  await page.getByLabel("Policy", { exact: true }).fill("other");
  await expect(page.getByText("No event matches")).toBeVisible();
});

// This test is last, so that the demo has had time to collect a history.
test("the flow and the charts show the traffic of the demo's Envoy @long", async ({ page, demo }) => {
  const scripts: string[] = [];
  page.on("request", (request) => scripts.push(request.url()));
  await page.goto(demo.url("traffic"));
  const node = (column: string, name: string) =>
    page.getByRole("list", { name: column }).getByRole("link", { name: new RegExp(`^${name} `) });
  await expect(node("Gateways", "shop")).toHaveAttribute("href", "/ui/resources/gateway/shop");
  await expect(node("Routes", "catalog")).toContainText(/[1-9][\d.]*\/s/);
  await expect(node("Services", "catalog")).toHaveAttribute("href", "/ui/services/catalog");
  await expect(node("Services", "catalog")).toContainText("served by dc1, fails over to dc2");
  await expect(node("Services", "payments")).toContainText(/no healthy instance in dc1, served by dc[23]/);
  await expect(page.locator(".weight")).toHaveText(["90%", "10%"]);
  expect(scripts.join()).not.toContain("HistoryCharts");

  await page.getByRole("button", { name: "Charts of catalog" }).click();
  const latency = page.getByRole("img", { name: /^Latency from .* p50: between \d/ });
  await latency.hover();
  await expect(latency).toContainText(/\d\d:\d\d:\d0/);
  expect(scripts.join()).toContain("HistoryCharts");
  await page.getByText("Show the values as a table").click();
  await expect(page.getByRole("table", { name: "Traffic history" })).toContainText(/[1-9][\d.]*\/s/);
  await review(page, "traffic-flow");

  await page.goto(demo.url("proxies/shop-1"));
  await expect(page.getByRole("img", { name: /^Requests from/ })).toBeVisible();
});
