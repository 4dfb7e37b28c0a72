import type { Page } from "@playwright/test";
import { test as base, confirm, expect, hostile, review } from "./fixtures";
import { Region } from "./region";

const test = base.extend<object, { region: Region }>({
  region: [
    async ({}, use) => {
      const region = await Region.create();
      await use(region);
      await region.close();
    },
    { scope: "worker", timeout: 300_000 },
  ],
  ignoreHTTPSErrors: true,
});

const signInForm = (page: Page) => page.getByRole("dialog", { name: "Sign in to SuperCluster" });
const tenantRow = (page: Page, name: string) => page.getByRole("row", { name: new RegExp(`^${name}\\b`) });
const storedToken = (page: Page) => page.evaluate(() => localStorage.getItem("supercluster.token") ?? "");

async function enterToken(page: Page, token: string): Promise<void> {
  await signInForm(page).getByLabel("Token").fill(token);
  await page.getByRole("button", { name: "Sign in", exact: true }).click();
}

async function logInAtProvider(page: Page): Promise<void> {
  await page.locator("[name=username]").fill("test-user2");
  await page.locator("[name=password]").fill("verysecure");
  await page.getByRole("button", { name: "Login" }).click();
}

async function draftTenant(page: Page, name: string): Promise<void> {
  await page.getByRole("button", { name: "Create tenant" }).click();
  await page.getByLabel("Name", { exact: true }).fill(name);
}

test("a token signs in over TLS, and signing out or revoking it affects every tab", async ({
  page,
  context,
  region,
}) => {
  const token = await region.token("ann", "*", "admin");
  await page.goto(region.url("access"));
  await expect(page.getByRole("button", { name: "Continue with corp" })).toBeVisible();
  await enterToken(page, token.slice(0, -2));
  await expect(page.getByRole("alert")).toContainText("token");
  await review(page, "sign-in");
  await enterToken(page, ` ${token} `);
  await expect(tenantRow(page, "shop")).toBeVisible();

  const other = await context.newPage();
  await other.goto(region.url("access"));
  await other.getByRole("button", { name: "Sign out" }).click();
  await expect(signInForm(page)).toBeVisible();
  await expect(tenantRow(page, "shop")).toBeHidden();
  expect(await storedToken(page)).toBe("");

  await enterToken(other, token);
  await expect(signInForm(page)).toBeHidden();
  await region.sh("supercluster token revoke ann -t '*'");
  for (const tab of [page, other]) await expect(signInForm(tab)).toContainText("Your session has ended");
});

test("single sign-on returns to the requested view, and signing out revokes the login", async ({ page, region }) => {
  const view = region.url("access?tenant=shop");
  await page.goto(view);
  await page.getByRole("button", { name: "Continue with corp" }).click();
  await logInAtProvider(page);
  await expect(page.getByText("oidc:corp/id2").first()).toBeVisible();
  await expect(page).toHaveURL(view);
  expect(await region.sh("supercluster audit list --verb login -t '*'")).toContain("oidc:corp/id2");

  const token = await storedToken(page);
  await page.getByRole("button", { name: "Sign out" }).click();
  await expect(signInForm(page)).toBeVisible();
  await expect(region.sh("supercluster whoami", { SUPERCLUSTER_TOKEN: token })).rejects.toThrow(/revoked/);
});

test("a refusal and a response with the wrong state sign nobody in", async ({ page, region }) => {
  for (const forged of [false, true]) {
    await page.goto(region.url("access"));
    const authorization = page.waitForRequest(/code_challenge_method=S256/);
    await page.getByRole("button", { name: "Continue with corp" }).click();
    const state = new URL((await authorization).url()).searchParams.get("state") ?? "";
    await page.locator("[name=username]").waitFor();
    const refusal = { state, error: "access_denied", error_description: hostile.markup };
    await page.goto(region.url(`callback?${new URLSearchParams(forged ? { state: "other", code: "c" } : refusal)}`));
    await expect(page.getByRole("alert")).toContainText(forged ? "did not start this sign-in" : hostile.markup);
  }
  await review(page, "sign-in-failed");
  await page.getByRole("button", { name: "Back to sign-in" }).click();
  await expect(page).toHaveURL(region.url("access"));
  await expect(signInForm(page)).toBeVisible();
});

test("unsaved text survives an expired token and single sign-on @long", async ({ page, context, region }) => {
  await region.apply(`{kind: binding, tenant: "*", name: brief, roles: [admin], subjects: [{token: brief}]}`);
  await page.goto(region.url("access"));
  await page.getByRole("button", { name: "Continue with corp" }).click();
  await logInAtProvider(page);
  await draftTenant(page, "unsaved");
  // The short-lived token replaces the other only when the text is there, however slow the machine is.
  const token = (await region.sh("supercluster token create brief -t '*' --ttl 2s")).trim();
  await page.evaluate((token) => localStorage.setItem("supercluster.token", token), token);
  await expect(signInForm(page)).toContainText("unsaved changes are kept");

  const opened = context.waitForEvent("page");
  await page.getByRole("button", { name: "Continue with corp" }).click();
  await logInAtProvider(await opened);
  await expect(signInForm(page)).toBeHidden();
  await expect(page.getByLabel("Name", { exact: true })).toHaveValue("unsaved");
  await confirm(page, "Create");
  await expect(tenantRow(page, "unsaved")).toBeVisible();
});

test("supercluster ui lends the certificate of the CLI only to the holder of its URL", async ({ page, region }) => {
  const url = (await region.openUI()).replace("/ui/", "/ui/access");
  await page.goto(url.split("#")[0]);
  await expect(signInForm(page)).toContainText("Open the URL that supercluster ui printed");
  await page.goto(url);
  await draftTenant(page, "proxied");
  await confirm(page, "Create");
  await expect(tenantRow(page, "proxied")).toBeVisible();
  expect(page.url()).not.toContain("token");
  await region.kill("SIGINT");
  expect(region.process?.exitCode).toBe(0);
});

test("pages stay live when their server is lost, also through supercluster ui @long", async ({
  page,
  context,
  region,
}) => {
  const token = await region.token("bound", "shop", "admin");
  const proxied = await context.newPage();
  await proxied.goto((await region.openUI(token)).replace("/ui/", "/ui/access"));
  await expect(proxied.getByText("shop/token:bound").first()).toBeVisible();
  // The tab passes on what it reads from its stream.
  const changes = await proxied.evaluateHandle(() => {
    const messages: string[] = [];
    new BroadcastChannel("supercluster.changes").onmessage = ({ data }) => messages.push(JSON.stringify(data));
    return messages;
  });
  const status = await context.request.get(new URL("/api/v1/status", proxied.url()).href, {
    headers: { Authorization: `Bearer ${await storedToken(proxied)}` },
  });
  const lost = Number(((await status.json()) as { node: string }).node.slice(1));
  const typed = region.url("access", lost).replace("127.0.0.1", "localhost");
  const preloaded = page.waitForEvent("requestfinished", (request) => /Secrets-.*\.js/.test(request.url()));
  await page.goto(`${typed}#as=${await region.token("steady", "*", "admin")}`);
  await expect(tenantRow(page, "shop")).toBeVisible();
  expect(await storedToken(proxied)).not.toBe(token);

  await preloaded;
  await region.nodes[lost - 1].kill();
  await region.sh("supercluster tenant create later --timeout 60s");
  await expect(tenantRow(page, "later")).toBeVisible();
  await draftTenant(page, "elsewhere");
  await confirm(page, "Create");
  await region.sh("supercluster tenant delete later --yes");
  await expect(tenantRow(page, "later")).toBeHidden();
  await expect(async () => {
    await region.sh("supercluster service register web --address 127.0.0.1 --port 1 --id $$ -t shop");
    expect(String(await changes.jsonValue())).toContain("web/");
  }).toPass();
  await expect(page.getByText("Live updates have stopped")).toBeHidden();
  await page.getByRole("link", { name: "Secrets", exact: true }).click();
  await expect(page.getByRole("heading", { name: "Secrets", level: 1 })).toBeVisible();
  await Promise.all([region.kill("SIGINT"), region.startNode(lost - 1)]);
});
