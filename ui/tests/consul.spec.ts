import { call } from "./editing";
import { confirm, expect, hostile, review, test } from "./fixtures";
import type { Server } from "./server";

/** Creates a namespace, and returns a function that calls the Consul API in it. A body makes it a PUT. */
async function consulIn(server: Server, namespace: string) {
  await server.sh(`supercluster namespace create ${namespace}`);
  return async (path: string, body?: unknown) => {
    const url = new URL(`/v1/${path}`, server.url());
    url.searchParams.set("ns", namespace);
    const response = await fetch(url, { method: body ? "PUT" : "GET", body: JSON.stringify(body) });
    if (!response.ok) throw new Error(`${path}: ${await response.text()}`);
    return response.json();
  };
}

test("an edit of a key changes only its value", async ({ page, dev }) => {
  const consul = await consulIn(dev, "flagged");
  const { ID } = await consul("session/create", {});
  await consul(`kv/app/f?flags=42&acquire=${ID}`, 1);
  const kept = { Flags: 42, LockIndex: 1, Session: ID };

  await page.goto(dev.url("keys?namespace=flagged"));
  await page.getByRole("link", { name: "app/f" }).click();
  await page.getByRole("button", { name: "Edit" }).click();
  await page.getByRole("dialog").getByLabel("Value").fill("2");
  const command = await confirm(page, "Save");
  const [edited] = await consul("kv/app/f");
  expect(edited).toMatchObject({ ...kept, Value: btoa("2") });
  await expect(page.locator("dl")).toContainText(/Flags\s*42/);

  await expect(dev.sh(command)).rejects.toThrow("is not at revision");
  await expect(dev.sh(command.replace(/--if-revision \d+/, ""))).rejects.toThrow("add --if-revision");
  await dev.sh(command.replace(/--if-revision \d+/, `--if-revision ${edited.ModifyIndex}`));
  expect(await consul("kv/app/f")).toMatchObject([kept]);
});

test("a Consul lock is listed with its holder", async ({ page, dev }) => {
  const consul = await consulIn(dev, "elected");
  await consul("catalog/register", { Node: "rack-7", Address: "127.0.0.1" });
  const { ID } = await consul("session/create", { Name: hostile.markup, Node: "rack-7", NodeChecks: [], Checks: [] });
  for (const key of ["app", "app/leader", "jobs"]) await consul(`kv/${key}?acquire=${ID}`, 1);

  await page.goto(dev.url("keys?tab=locks&namespace=elected"));
  const queue = page.getByRole("table", { name: "Queue of app/leader" });
  await expect(queue).toContainText(`${hostile.markup} on node rack-7`);
  await review(page, "locks-consul");
  for (const command of ["locks list", "locks get app/leader", "lease list"]) {
    expect(await dev.sh(`supercluster ${command} -n elected`)).toMatch(new RegExp(`${ID}.*rack-7`));
  }

  // Both sorts of lock share the pages of a list, and can have the same name.
  await call(dev, "POST", "/leases", { namespace: "elected", id: "7", ttl: "3600s" });
  for (const name of ["b", "jobs"])
    await call(dev, "POST", `/lock-acquire/${name}`, { namespace: "elected", lease: "7" });
  async function names(prefix: string, token = ""): Promise<string[]> {
    const { locks, next_page_token } = await call(
      dev,
      "GET",
      `/locks?namespace=elected&page_size=1${prefix && `&prefix=${prefix}`}&page_token=${token}`,
    );
    return [...locks.map(({ name }) => name), ...(next_page_token ? await names(prefix, next_page_token) : [])];
  }
  expect(await names("")).toEqual(["app", "app/leader", "b", "jobs", "jobs"]);
  expect(await names("app/")).toEqual(["app/leader"]);

  // A role for some of the session's keys reveals neither the other keys nor the session's details.
  await dev.apply(
    `{kind: role, name: app-keys, rules: [{verbs: [get, list], kinds: [kv], names: ["app/*"]}, {verbs: [get], kinds: [lease]}]}`,
  );
  const env = { SUPERCLUSTER_TOKEN: await dev.token("app-keys", "default", "app-keys") };
  const listed = await dev.sh("supercluster locks list app/ -n elected", env);
  expect(listed).toContain(ID);
  expect(listed).not.toContain("rack-7");
  expect(await dev.sh("supercluster locks get app -n elected", env)).not.toContain(ID);

  await consul(`kv/app/leader?release=${ID}`, 1);
  await expect(queue).toBeHidden();
  await page.getByRole("link", { name: "Leases" }).click();
  await expect(page.getByRole("row", { name: /rack-7/ })).toContainText("No TTL");
  if (process.env.SCREENSHOTS) await review(page, "leases-consul");
});

test("services, instances and nodes are found by their Consul names", async ({ page, dev }) => {
  const consul = await consulIn(dev, "spelled");
  await consul("catalog/register", {
    Node: "Rack_9",
    Address: "127.0.0.1",
    Service: { ID: "Pay:One", Service: "Billing_API", Port: 9 },
  });
  await page.goto(dev.url("services?namespace=spelled"));
  for (const [name, heading] of [
    ["Billing_API", "billing-api"],
    ["Rack_9", "Catalog nodes"],
    ["Pay:One", "billing-api"],
  ]) {
    await page.getByRole("button", { name: "Search" }).click();
    await page.getByLabel("Search for a name").fill(name);
    await page.getByRole("option", { name }).first().click();
    await expect(page.getByRole("heading", { level: 1 })).toHaveText(heading);
    await expect(page.getByRole("row", { name })).toBeVisible();
  }
  await page.goto(dev.url("services?namespace=spelled&name=Billing_A"));
  await expect(page.getByRole("row", { name: /billing-api/ })).toContainText("Billing_API");
  expect((await call(dev, "GET", "/services?namespace=spelled&name_contains=G_A")).services).toHaveLength(1);
});

test("a node is removed with its instances, as its dialog says", async ({ page, dev }) => {
  const consul = await consulIn(dev, "retired");
  await consul("catalog/register", { Node: "dead", Address: "127.0.0.1", Service: { Service: "db", Port: 9 } });
  await page.goto(dev.url("services/catalog-nodes?namespace=retired"));
  await page.getByRole("button", { name: "Deregister" }).click();
  await expect(page.getByRole("dialog")).toContainText("The node, all instances on it and their checks are removed");
  await confirm(page, "Deregister");
  await expect.poll(() => consul("health/service/db")).toEqual([]);
});
