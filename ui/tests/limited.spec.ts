import { call } from "./editing";
import { expect, review, test } from "./fixtures";
import { Server } from "./server";

// The providers, webhooks and rollouts keep running, so the test has a server of its own.
let dev: Server;
test.beforeAll(async () => void (dev = await Server.dev()));
test.afterAll(() => dev.close());

test("a role for some names lists those on every page", async ({ page }) => {
  test.slow();
  const [tenant, own, other] = ["narrow", ["api-one", "exact", "web-one"], "exact-hidden"];
  const kinds =
    "config, secret, service, instance, flag, route, gateway, intention, resilience, webhook, discovery, kv, token";
  const role = (names: string) =>
    dev.apply(
      `{kind: role, name: team, rules: [{verbs: [get, list, watch, put], kinds: [${kinds}], names: [${names}]}]}`,
      `-t ${tenant}`,
    );
  await dev.sh(`supercluster tenant create ${tenant}`);
  await role(`"web*", "web-o*", "api*", exact, missing, web-one`);
  await call(dev, "POST", "/leases", { tenant, id: "1", ttl: "3600s" });
  const { origin } = new URL(dev.url());
  for (const name of [...own, other]) {
    const documents = [
      { kind: "config", value: "1" },
      { kind: "secret" },
      { kind: "service" },
      { kind: "flag", variants: { on: true }, default_variant: "on" },
      { kind: "route", hosts: [`${name}.example`], service: name },
      { kind: "intention", source: "client", destination: name, action: "allow" },
      { kind: "resilience", target: { kind: "service", name }, timeouts: { total: "1s" }, rollout: { wait: "1h" } },
      { kind: "webhook", url: origin, kinds: ["gateway"], secret: `whsec_${btoa("k".repeat(32))}` },
      { kind: "discovery", consul: { address: origin }, services: ["none"] },
    ];
    await dev.apply(documents.map((document) => JSON.stringify({ ...document, name })).join("\n---\n"), `-t ${tenant}`);
    await call(dev, "POST", "/tokens", { tenant, name });
    await call(dev, "POST", "/kv/put", { tenant, put: { key: btoa(name) } });
    await call(dev, "POST", `/lock-acquire/${name}`, { tenant, lease: "1" });
  }

  const denied: string[] = [];
  page.on("response", (response) => response.status() === 403 && denied.push(response.url()));
  await page.goto(dev.url(`?tenant=${tenant}#as=${await dev.token("member", tenant, "team")}`));
  const [main, menu] = [page.getByRole("main"), page.getByRole("navigation", { name: "Main" })];
  await expect(main.getByRole("link", { name: "3 empty", exact: true })).toBeVisible();
  for (const [title, link] of [
    ["Services"],
    ["Secrets"],
    ["Configuration"],
    ["Feature flags"],
    ["Traffic"],
    ["Traffic", "Rollouts"],
    ["Mesh"],
    ["Webhooks"],
    ["Discovery"],
    ["Resources", "kind: route"],
    ["Access", "Tokens"],
    ["Keys and locks", "Locks"],
    ["Keys and locks"],
  ]) {
    await test.step(link ?? title, async () => {
      await menu.getByRole("link", { name: title }).click();
      await expect(page.getByRole("heading", { level: 1 })).toHaveText(title);
      if (link) await main.getByRole("link", { name: link }).click();
      // The keys of the lock `exact` are below that name, so the role does not cover them.
      for (const name of own.filter((name) => link !== "Locks" || name !== "exact")) {
        await expect(main.locator("td, h2").filter({ hasText: name }).first()).toBeVisible();
      }
      await expect(main).toContainText(/your roles/i);
      await expect(main).not.toContainText(other);
      if (title !== "Secrets") return;
      await expect(main.getByRole("button", { name: "New secret" })).toBeVisible();
      await review(page, "secrets-limited");
    });
  }
  expect(denied).toEqual([]);

  // A page of keys continues from one allowed prefix into the next.
  const then = Array.from({ length: 99 }, (_, n) => ({ put: { key: btoa(`api/${100 + n}`) } }));
  await call(dev, "POST", "/kv/txn", { tenant, txn: { then } });
  await main.getByRole("link", { name: "Next page" }).click();
  await expect(main.locator("td:first-child")).toHaveText(["api/198", "exact", "web-one", "web-one/1"]);

  await menu.getByRole("link", { name: "Secrets" }).click();
  await role(`"exact-*"`);
  await expect(main.locator("td:first-child")).toHaveText([other]);
});

test("a role for some routes sees how a service is reached, and what it lacks", async ({ page }) => {
  await dev.sh(`supercluster tenant create part
    supercluster service register web -t part --address 127.0.0.1 --port 1 --weight 300
    supercluster service register web -t part --address 127.0.0.1 --port 2 --weight 100`);
  const documents = [
    `{kind: role, name: team, rules: [{verbs: [get, list, watch], kinds: [service, instance, route, intention], names: ["web*"]}]}`,
    "{kind: route, name: web, hosts: [a.example], service: web}",
    "{kind: route, name: web-other, hosts: [b.example], service: other}",
    "{kind: route, name: hidden, hosts: [c.example], service: web}",
    "{kind: gateway, name: edge, listeners: [{name: http, port: 8080}]}",
  ];
  await dev.apply(documents.join("\n---\n"), "-t part");
  const main = page.getByRole("main");
  const open = (name: string) => page.getByRole("navigation").getByRole("link", { name, exact: true }).click();
  await page.goto(dev.url(`services/web?tenant=part&tab=traffic#as=${await dev.token("member", "part", "team")}`));
  await expect(main).toContainText("your roles do not allow it");
  await open("Regions");
  await expect(main.locator("tbody tr")).toHaveText([/dc1.*Primary\s*75%/, /dc1.*Primary\s*25%/]);
  await review(page, "regions-limited");
  await open("Routes");
  await expect(main.locator("td:first-child")).toHaveText(["web"]);
  await expect(main).toContainText("Your roles limit this list to web*");
  await open("Traffic");
  await expect(main).toContainText("Gateways that you may not list");
  await expect(main).not.toContainText("no gateway");
  await open("Rollouts");
  await expect(main).toContainText("No policy that you may list has a rollout");
  await open("Explain a request");
  await expect(main).toContainText("every name of: route, gateway, access");
  await open("Mesh");
  await expect(main).toContainText("every name of: intention.");
});

test("a role for some backup schedules lists those", async ({ page }, info) => {
  const documents = [
    ...["own", "other"].map(
      (name) => `{kind: backup-schedule, name: ${name}, to: "${info.outputPath()}", keep: 3, paused: true}`,
    ),
    `{kind: role, tenant: "*", name: saver, rules: [{verbs: [get], kinds: [cluster]},
      {verbs: [get, list, watch], kinds: [backup-schedule], names: ["own*"]}]}`,
  ];
  for (const document of documents) await dev.apply(document);
  await page.goto(dev.url(`resources/backup-schedule#as=${await dev.token("saver", "*", "saver")}`));
  await expect(page.locator("td:first-child")).toHaveText(["own"]);
  await page.getByRole("link", { name: "Operations" }).click();
  await expect(page.getByRole("row", { name: /^own/ })).toContainText("keeps 3");
});
