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
