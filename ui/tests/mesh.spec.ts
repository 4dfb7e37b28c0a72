import { freePort, test } from "./envoy";
import { confirm, expect, review } from "./fixtures";

test("calls between sidecars appear in the graph, and a suggestion allows them", async ({ page, dev, programs }) => {
  const [sidecar, listen] = [await freePort(), await freePort()];
  await dev.apply(`{kind: namespace, name: mesh}
---
{kind: intention, namespace: mesh, name: admin, source: "*", destination: db, action: audit}`);
  // The server's own HTTP port stands in for the application.
  await dev.sh(`supercluster service register db -n mesh --id db-1 --address 127.0.0.1 \
    --port ${8500 + dev.offset} --sidecar-port ${sidecar}`);
  for (const flags of ["--service db --instance db-1", `--service web --listen 127.0.0.1:${listen}`]) {
    const bootstrap = await dev.sh(`supercluster proxy bootstrap ${flags.split(" ")[1]}-1 -n mesh ${flags}`);
    const often = bootstrap.replace("stats_flush_interval: 5s", "stats_flush_interval: 0.2s");
    programs.run(dev, "envoy", "--config-yaml", often, "--concurrency", "1", "--disable-hot-restart");
  }
  await page.goto(dev.url("mesh?namespace=mesh"));

  const row = page.getByRole("table", { name: "Calls" }).getByRole("row", { name: /^web/ });
  await expect(async () => {
    await page.request.get(`http://127.0.0.1:${listen}/`, { headers: { host: "db" } });
    await expect(row).toContainText("mutual TLS", { timeout: 200 });
  }).toPass({ intervals: [100] });
  await expect(page.getByRole("link", { name: "Calls of web" })).toBeVisible();
  await review(page, "mesh-graph");
  await expect(row).toContainText(/0%.*\d m?s/s);

  // An edge without measured responses, such as a TCP edge, does not look healthy.
  const graph = await (await page.request.get(dev.url("../api/v1/mesh/graph?namespace=mesh"))).json();
  graph.edges = [{ ...graph.edges[0], audited: "0", responses: undefined }];
  await page.route("**/mesh/graph?*", (route) => route.fulfill({ json: graph }));
  await page.reload();
  await expect(row).toContainText("unknown");
  await expect(page.locator(".measure.neutral")).toHaveText("errors unknown");

  await page.getByRole("link", { name: "Intentions" }).click();
  await page.getByLabel("Source").fill("web");
  await page.getByLabel("Destination").fill("db");
  await page.getByRole("button", { name: "Check", exact: true }).click();
  const decision = page.getByRole("status", { name: "Decision" });
  await expect(decision).toContainText("Allowed and audited");
  await page.getByRole("button", { name: "Allow web to call db" }).click();
  await confirm(page, "Allow");
  await expect(decision).toContainText("web-db");
  await expect(page.getByText("There is nothing to suggest")).toBeVisible();

  // The generic pages show where an intention was written, although its `source` is the caller.
  await page.goto(dev.url("resources/intention?namespace=mesh"));
  await expect(
    page
      .getByRole("row", { name: /^web-db/ })
      .getByRole("cell")
      .nth(1),
  ).toHaveText("dc1");
});
