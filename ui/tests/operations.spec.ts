import type { Page } from "@playwright/test";
import { confirm, expect, hostile, review, test } from "./fixtures";
import { freeOffset, Server, uiFlags } from "./server";

// A region without an identity: the voter n1, the replica n2, and the standbys n3 and n4.
let nodes: Server[];

function flags(i: number): string[] {
  const ports = { http: 8500, grpc: 8502, dns: 8600, probe: 8303, admin: 8505 };
  const name = `n${i + 1}`;
  return [
    ["--node", name, "--data-dir", "data", "--member", `${name}=127.0.0.1:${8300 + nodes[i].offset}`, ...uiFlags],
    ...Object.entries(ports).map(([flag, port]) => [`--${flag}`, `127.0.0.1:${port + nodes[i].offset}`]),
  ].flat();
}

test.beforeAll(async () => {
  nodes = [new Server(await freeOffset())];
  await nodes[0].start(["server", "--bootstrap", ...flags(0)], /ready in/);
  for (const i of [1, 2, 3]) {
    nodes.push(new Server(await freeOffset()));
    const role = i === 1 ? "replica" : "standby";
    const token = await nodes[0].sh(`supercluster members add n${i + 1} --role ${role}`);
    await nodes[i].start(["join", token.trim(), "--role", role, ...flags(i)], /ready in/);
  }
});
test.afterAll(() => Promise.all(nodes.map((node) => node.kill().then(() => node.close()))));

/** Closes the action dialog, and returns the command that it showed. */
async function cancel(page: Page): Promise<string> {
  const command = await page.getByRole("dialog").getByTestId("command").textContent();
  await page.getByRole("button", { name: "Cancel" }).click();
  return command!;
}

test("a region without an identity says how to federate @long", async ({ page }) => {
  await page.goto(nodes[0].url("federation"));
  await expect(page.getByText("This region has no identity")).toBeVisible();
  await expect(page.getByText(/supercluster region init .* --region-id [0-9a-f]{32}/)).toBeVisible();
  await review(page, "federation-setup");
});

test("members are promoted and removed, and the commands do the same @long", async ({ page }) => {
  const row = (name: string) => page.getByRole("row", { name: new RegExp(`^${name}`) });
  await page.goto(nodes[0].url("operations"));
  await expect(row("n4")).toContainText(/standby.*GiB/);
  await expect(page.getByText("on n1, n2, n3, n4")).toBeVisible();
  await expect(page.getByRole("button", { name: "Remove n2" })).toBeVisible();
  await expect(row("n1").getByRole("button")).toHaveCount(0);
  await review(page, "operations-members");

  await expect(row("n2")).toContainText("replica");
  await page.getByRole("button", { name: "Promote n2" }).click();
  await expect(page.getByRole("dialog")).toContainText("will have 2 voters");
  await confirm(page, "Promote");
  await expect(row("n2")).toContainText("voter");
  await page.getByRole("button", { name: "Promote n3" }).click();
  await nodes[0].sh(await cancel(page));
  await expect(page.getByRole("cell", { name: "voter", exact: true })).toHaveCount(3);

  await page.getByRole("button", { name: "Remove n4" }).click();
  await page.getByLabel("Type n4 to confirm").fill("n4");
  await confirm(page, "Remove");
  await expect(row("n4")).toHaveCount(0);
  await page.getByRole("button", { name: "Remove n3" }).click();
  await nodes[0].sh(await cancel(page));
  await expect(row("n3")).toHaveCount(0);

  // While one of the two remaining voters hangs, the overview still opens and says what to do.
  nodes[1].process!.kill("SIGSTOP");
  await page.goto(nodes[0].url());
  await expect(page.getByRole("listitem").filter({ hasText: "n1 has no leader" })).toContainText(
    "majority of the voters",
  );
  await expect(page.getByRole("link", { name: "Members 2 1 down no leader" })).toBeVisible();
  if (process.env.SCREENSHOTS) await review(page, "overview-no-leader");
});

test("backups show their schedules and problems, and a reader can change nothing", async ({ page, dev }) => {
  await dev.sh("mkdir backups && touch not-a-directory");
  const broken = `${dev.dir}/not-a-directory/${hostile.markup}/שלום/${hostile.long}`;
  await dev.apply(`{kind: backup-schedule, name: nightly, to: ${dev.dir}/backups}
---
{kind: backup-schedule, name: broken, to: ${JSON.stringify(broken)}}`);
  await page.goto(dev.url("operations?tab=backups"));
  await expect(page.getByRole("row", { name: /^nightly ok .*Full every 24 h/ })).toBeVisible();
  await expect(page.getByRole("row", { name: /^broken failing/ })).toContainText(hostile.markup);
  const edit = page.getByRole("link", { name: "Edit nightly" });
  await expect(edit).toHaveAttribute("href", "/ui/resources/backup-schedule/nightly");
  await review(page, "operations-backups");

  const token = await dev.token("backup-reader", "*", "reader");
  await page.goto("about:blank");
  const checked = page.waitForResponse((response) => !!response.request().postData()?.includes('"nightly"'));
  await page.goto(dev.url(`operations?tab=backups&namespace=default#as=${token}`));
  await checked;
  await expect(page.getByRole("row", { name: /^nightly ok/ })).toBeVisible();
  await expect(page.getByRole("link", { name: /Edit|Create schedule/ })).toHaveCount(0);
  await dev.sh("for name in nightly broken; do supercluster delete backup-schedule $name; done");
  await expect(page.getByText("No backups are scheduled")).toBeVisible();

  await dev.sh((await page.getByTestId("command").textContent())!);
  expect(await dev.sh("find backups -type f -name '*.scbackup.age'")).not.toBe("");
  expect(await dev.sh("find . -type d -name '*.scbackup'")).toBe("");
});

test("the last ACME error of a certificate is shown as text", async ({ page, dev }) => {
  const inDays = (n: number) => new Date(Date.now() + n * 86_400_000).toISOString();
  const last_error = "urn:ietf:params:acme:error:unauthorized: invalid response from shop.example: <h1>Not Found</h1>";
  const resources = [
    { name: "new", status: { state: "ACME_STATE_ORDERING" } },
    { name: "short", expires: inDays(5), status: { state: "ACME_STATE_ISSUED", renew_at: inDays(3) } },
    { name: "shop", expires: inDays(9), status: { state: "ACME_STATE_FAILED", last_error, next_attempt: inDays(1) } },
  ].map((one) => ({
    certificate: { ...one, names: [`${one.name}.example`], acme: { hosts: [`${one.name}.example`] } },
  }));
  await page.route("**/api/v1/resources/certificate?*", (route) => route.fulfill({ json: { resources } }));
  await page.goto(dev.url("operations?tab=certificates"));
  await expect(page.getByRole("table", { name: "Gateway certificates" }).locator("tbody tr")).toHaveText([
    /new\.example.*not issued.*Ordering/,
    /valid.*Automatic, in 3 days/,
    /expires soon.*failed.*<h1>Not Found<\/h1>/,
  ]);
  await review(page, "operations-acme");
});

test("certificates are listed with their expiry @long", async ({ page, dev }) => {
  await dev.sh(`supercluster namespace create expiry
    supercluster tls ca --out expiry
    supercluster tls issue shop --host shop.example --lifetime 240h --out expiry
    supercluster tls issue blog --host blog.example --out expiry`);
  for (const name of ["blog", "shop"]) {
    const [chain, key] = await Promise.all(["pem", "key"].map((type) => dev.sh(`cat expiry/${name}.${type}`)));
    await dev.apply(JSON.stringify({ kind: "certificate", namespace: "expiry", name, chain, key }));
  }
  await page.goto(dev.url("operations?tab=certificates&namespace=expiry"));
  await expect(page.getByRole("row", { name: /^n1 CA of the region's identity valid/ })).toBeVisible();
  await expect(page.getByRole("table", { name: "Gateway certificates" }).locator("tbody tr")).toHaveText([
    /shop\.example.*expires soon.*in 10 days/,
    /blog\.example.*valid/,
  ]);
  await review(page, "operations-certificates");
});
