import { expect, review, test } from "./fixtures";

test("the timeline of a service is beside its charts and follows changes", async ({ page, dev }) => {
  await dev.sh("supercluster tenant create past");
  await dev.sh("supercluster service register web -t past --id web-1 --address 127.0.0.1 --port 1");
  const points = [3, 2, 1].map((ago) => ({
    time: new Date(Date.now() - ago * 10_000).toISOString(),
    requests_per_second: 10,
    error_percent: ago,
    answers: [0, 9, 0, 0, 1],
    times: [],
  }));
  await page.route("**/traffic/history?*", (route) => route.fulfill({ json: { points, silent_nodes: [] } }));
  await page.goto(dev.url("services/web?tenant=past&tab=traffic"));
  const events = page.getByRole("list", { name: "Timeline" }).getByRole("listitem");
  await expect(events).toHaveText([/web-1\s+registered at 127.0.0.1:1/]);

  await dev.apply("{kind: failover, name: spill, target: {kind: service, name: web}, spill_below: 80}", "-t past");
  await expect(events.first()).toContainText("spill failover policy created", { timeout: 20_000 });
  await expect(events.first()).toBeInViewport();
  await review(page, "service-timeline");
});
