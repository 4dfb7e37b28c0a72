import type { Page } from "@playwright/test";
import { confirm, expect, hostile, review, test } from "./fixtures";

const row = (page: Page, table: string, text: string | RegExp) =>
  page.getByRole("table", { name: table, exact: true }).getByRole("row").filter({ hasText: text });
const button = (page: Page, name: string) => page.getByRole("button", { name, exact: true });
const field = (page: Page, label: string) => page.getByRole("main").getByLabel(label, { exact: true });
const dialogField = (page: Page, label: string) => page.getByRole("dialog").getByLabel(label, { exact: true });
const tabs = (page: Page) => page.getByRole("navigation", { name: "Sections" }).getByRole("link");
const description = `${hostile.markup} ${hostile.rightToLeft} ${hostile.long}`;

test("tenants and namespaces are created and deleted, and the commands do the same", async ({ page, dev }) => {
  await page.goto(dev.url("access"));
  await button(page, "Create tenant").click();
  await dialogField(page, "Name").fill("bakery");
  await dialogField(page, "Description").fill(hostile.markup);
  const createTenant = await confirm(page, "Create");
  const tenant = row(page, "Tenants", "bakery");
  await tenant.getByRole("link").click();

  await button(page, "Create namespace").click();
  await dialogField(page, "Name").fill("ovens");
  const createNamespace = await confirm(page, "Create");
  const namespace = row(page, "Namespaces", "ovens");

  await button(page, "Delete bakery").click();
  await dialogField(page, "Type bakery to confirm").fill("bakery");
  await button(page, "Delete").click();
  await expect(page.getByRole("dialog").getByRole("alert")).toContainText("namespace");
  await button(page, "Cancel").click();

  await button(page, "Delete ovens").click();
  const deleteNamespace = await confirm(page, "Delete");
  await expect(namespace).toBeHidden();
  await button(page, "Delete bakery").click();
  await dialogField(page, "Type bakery to confirm").fill("bakery");
  const deleteTenant = await confirm(page, "Delete");
  await expect(page).toHaveURL(dev.url("access"));
  await expect(tenant).toBeHidden();

  await dev.sh(`${createTenant}\n${createNamespace}`);
  await expect(tenant).toContainText(hostile.markup);
  await tenant.getByRole("link").click();
  await expect(namespace).toBeVisible();
  await dev.sh(`${deleteNamespace}\n${deleteTenant}`, { SUPERCLUSTER_YES: "1" });
  await expect(tenant).toBeHidden();
  await expect(page.getByRole("alert")).toHaveCount(0);
});

test("a quota shows its usage, and an edit changes only the edited limits @long", async ({ page, dev }) => {
  await dev.apply(`{kind: tenant, name: mill, description: ${JSON.stringify(description)}}
---
{kind: config, tenant: mill, name: a, value: "1"}
---
{kind: config, tenant: mill, name: b, value: "2"}`);
  await dev.sh("supercluster tenant quota mill --max-entries 8 --max-watches 5");
  await page.goto(dev.url("access?tenant=mill"));
  await expect(row(page, "Quota", "Entries")).toContainText("25%");

  await button(page, "Edit quota").click();
  await dialogField(page, "Entries").fill("1");
  await dialogField(page, "Watches").fill("");
  await dialogField(page, "Storage").fill("lots");
  await button(page, "Save").click();
  await expect(page.getByRole("alert")).toContainText("Storage: must be a size");
  await dialogField(page, "Storage").fill("1.5 KiB");
  await review(page, "access-edit-quota");
  await dev.sh("supercluster tenant quota mill --max-proxies 7");
  const command = await confirm(page, "Save");
  await expect(row(page, "Quota", "Entries")).toContainText("over limit");
  await expect(row(page, "Quota", "Storage")).toContainText("1.5 KiB");
  await expect(row(page, "Quota", "Watches")).toContainText("No limit");
  await expect(row(page, "Quota", "Proxies").getByRole("cell").last()).toHaveText("7");
  await review(page, "access-tenants");

  const show = "supercluster tenant quota mill -o json";
  const edited = await dev.sh(show);
  await dev.sh(`supercluster tenant quota mill --max-entries 8 --max-watches 5 --max-bytes 0\n${command}`);
  const limits = (text: string) => text.match(/"limit": *"?\d+/g);
  expect(limits(edited)).toContainEqual(expect.stringContaining("1536"));
  expect(limits(await dev.sh(show))).toEqual(limits(edited));
});

test("roles and bindings are readable, and a check agrees with its command", async ({ page, dev }) => {
  await dev.apply(`{kind: tenant, name: dairy}
---
kind: role
tenant: dairy
name: deployer
description: Deploys the web shop.
rules:
  - {verbs: [get, put], kinds: [route, config], names: [web, "web/*"]}
  - {verbs: ["*"], kinds: [instance], regions: [dc1]}
---
kind: binding
tenant: dairy
name: pipeline
namespaces: [default]
roles: [deployer]
subjects: [{token: ci}, {oidc: {issuer: corporate, group: ${JSON.stringify(hostile.markup + hostile.long)}}}]
---
{kind: binding, tenant: "*", name: dairy-monitor, roles: [reader], subjects: [{token: dairy-monitor}]}`);
  await page.goto(dev.url("access?tenant=dairy&tab=roles"));
  await expect(row(page, "Roles", "deployer").getByRole("listitem")).toHaveText([
    "get, put on route, config named web, web/*",
    "all verbs on instance only in dc1",
  ]);
  await expect(row(page, "Roles", /^\s*operator/)).toContainText(
    "on all kinds except audit, binding, consul-acl, etcd-user, issuer, role, token, vault-path",
  );
  await expect(row(page, "Bindings", "pipeline")).toContainText(`Group corporate/${hostile.markup}`);
  await expect(row(page, "Bindings", "pipeline")).toContainText("Namespace default of dairy");

  const decision = page.getByRole("status", { name: "Decision" });
  const command = page.getByTestId("command");
  await field(page, "Who").selectOption("Token");
  await field(page, "Subject").fill("ci");
  await field(page, "Name").fill("web");
  await button(page, "Check").click();
  await expect(decision).toContainText(/Allowed.*pipeline/);
  expect(await dev.sh((await command.textContent())!)).toMatch(/^allowed: .*pipeline/);
  await review(page, "access-roles");

  await field(page, "Who").selectOption("Region-wide token");
  await field(page, "Subject").fill("dairy-monitor");
  await button(page, "Check").click();
  await expect(decision).toContainText(/Denied.*put route/);
  await page.reload();
  await expect(decision).toContainText("Denied");
  await expect(dev.sh((await command.textContent())!)).rejects.toThrow("exited with 3");
  await field(page, "Verb").selectOption("get");
  await button(page, "Check").click();
  await expect(decision).toContainText(/Allowed.*dairy-monitor/);

  await page.getByRole("link", { name: "Edit the binding dairy-monitor" }).click();
  await expect(page).toHaveURL(/resources\/binding\/dairy-monitor\?.*region-wide/);
  await expect(page.getByRole("main")).toContainText("token: dairy-monitor");
});

test("a token's secret is shown once, and the token is granted a role and revoked", async ({ page, dev }) => {
  await dev.sh("supercluster tenant create forge");
  await page.goto(dev.url("access?tenant=forge&tab=tokens"));
  await button(page, "Create token").click();
  await dialogField(page, "Name").fill("smith");
  await dialogField(page, "Description").fill(description);
  await dialogField(page, "Expires after").selectOption("7 days");
  const create = await confirm(page, "Create");
  const secret = (await page.getByTestId("secret").textContent())!;
  const whoami = () => dev.sh("supercluster whoami", { SUPERCLUSTER_TOKEN: secret });
  const token = row(page, "Tokens", "smith");
  await expect(token).toContainText("No binding");
  await expect(page.getByRole("region", { name: "New token" })).toContainText("it has no permissions");
  await review(page, "access-tokens");

  await button(page, "Grant a role to smith").click();
  await dialogField(page, "Role").selectOption("editor");
  await dialogField(page, "Namespaces").fill("default");
  const grant = await confirm(page, "Grant");
  await expect(token).toContainText("editor");
  const granted = await whoami();
  expect(granted).toMatch(/forge\/token:smith[^]*editor/);
  await dev.sh(`supercluster delete binding smith -t forge\n${grant}`);
  expect(await whoami()).toBe(granted);

  // A secret that is pasted into a filter is reduced to its accessor.
  await tabs(page).getByText("Audit log").click();
  await field(page, "Who").fill(secret);
  await field(page, "Who").press("Enter");
  await expect(page).toHaveURL(new RegExp(`actor=${secret.split("_")[1]}$`));
  await page.goBack();
  await expect(token).toBeVisible();
  const kept = await page.evaluate(() =>
    JSON.stringify([localStorage, sessionStorage, document.cookie, history.state]),
  );
  expect(kept + page.url() + (await page.content())).not.toContain(secret.split("_")[2]);

  await button(page, "Revoke smith").click();
  await confirm(page, "Revoke");
  await expect(token).toBeHidden();
  await expect(whoami()).rejects.toThrow("exited with 3");

  await dev.sh(create);
  await expect(token).toContainText(/editor.*in 7 days/);
  await button(page, "Revoke smith").click();
  const revoke = await page.getByTestId("command").textContent();
  await button(page, "Cancel").click();
  await dev.sh(revoke!);
  await expect(token).toBeHidden();
});

test("an operator of the region manages tenants, but not access @long", async ({ page, dev }) => {
  await page.goto(dev.url(`access#as=${await dev.token("access-operator", "*", "operator")}`));
  await expect(tabs(page)).toHaveText(["Tenants", "Your identity"]);
  for (const name of ["Create tenant", "Create namespace", "Edit quota"])
    await expect(button(page, name)).toBeVisible();
  await expect(page.getByRole("alert")).toHaveCount(0);
});

/** Returns the list of the URLs for which the server responds with an error. */
function failures(page: Page): string[] {
  const urls: string[] = [];
  page.on("response", (response) => void (response.status() >= 400 && urls.push(response.url())));
  return urls;
}

test("a tenant's administrator is offered nothing region-wide", async ({ page, dev }) => {
  await dev.sh("supercluster tenant create quarry");
  const failed = failures(page);
  await page.goto(dev.url(`access#as=${await dev.token("chief", "quarry", "admin")}`));
  await expect(tabs(page)).toHaveText(["Tenants", "Roles", "Tokens", "Vault and Consul", "Audit log", "Your identity"]);
  await expect(row(page, "Quota", "Entries")).toBeVisible();
  await expect(page.getByRole("main").getByRole("button")).toHaveText(["Create namespace"]);

  await tabs(page).getByText("Roles").click();
  await expect(page.getByRole("link", { name: "Edit the binding chief" })).toBeVisible();
  await expect(page.getByRole("link", { name: /^Create/ })).toHaveText(["Create binding", "Create role"]);
  await tabs(page).getByText("Audit log").click();
  await expect(row(page, "Audit entries", "binding chief")).toBeVisible();
  await expect(field(page, "Where").getByRole("option")).toHaveText(["Tenant quarry", "Namespace default"]);
  await expect(button(page, "Verify the log")).toBeHidden();
  await tabs(page).getByText("Tokens").click();
  await button(page, "Revoke chief").click();
  await expect(page.getByRole("dialog")).toContainText("You are signed in with it");
  expect(failed).toEqual([]);
});

test("a reader sees their identity, no action, and no error", async ({ page, dev }) => {
  await dev.sh("supercluster tenant create library; supercluster namespace create attic -t library");
  const failed = failures(page);
  await page.goto(dev.url(`access?tab=tokens#as=${await dev.token("visitor", "library", "reader")}`));
  await page.getByRole("link", { name: "your roles" }).click();
  await expect(tabs(page)).toHaveText(["Tenants", "Your identity"]);
  await expect(page.getByRole("main")).toContainText("library/token:visitor");
  await expect(row(page, "Your roles", "reader")).toContainText("Tenant library");
  await button(page, "Check").click();
  await expect(page.getByRole("status", { name: "Decision" })).toContainText("Denied");
  await review(page, "access-identity");

  const checked = page.waitForResponse((response) => !!response.request().postData()?.includes("attic"));
  await tabs(page).getByText("Tenants").click();
  await checked;
  await expect(row(page, "Quota", "Entries")).toBeVisible();
  await expect(page.getByRole("main").getByRole("button")).toHaveCount(0);
  await expect(page.getByRole("alert")).toHaveCount(0);
  expect(failed).toEqual([]);
});

test("the administrator of one namespace reads its audit log, and nothing else", async ({ page, dev }) => {
  await dev.apply(`{kind: tenant, name: garden}
---
{kind: namespace, tenant: garden, name: shed}
---
{kind: binding, tenant: garden, name: keeper, namespaces: [shed], roles: [admin], subjects: [{token: keeper}]}
---
{kind: config, tenant: garden, namespace: shed, name: rake}
---
{kind: config, tenant: garden, name: hedge}`);
  const token = (await dev.sh("supercluster token create keeper -t garden")).trim();
  const failed = failures(page);
  await page.goto(dev.url(`access?namespace=shed&tab=audit&kind=config#as=${token}`));
  await expect(tabs(page)).toHaveText(["Tenants", "Vault and Consul", "Audit log", "Your identity"]);
  await expect(row(page, "Audit entries", "put config")).toHaveText([/rake/]);
  expect(failed).toEqual([]);
});
