import { expect, hostile, review, test } from "./fixtures";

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

test("the timeline has filters, a period and past states, also of a deleted service", async ({ page, dev }) => {
  await dev.sh(`supercluster tenant create history
    supercluster service register web -t history --id web-1 --address 127.0.0.1 --port 1
    supercluster service register web -t history --id web-2 --address 127.0.0.1 --port 2`);
  await dev.apply("{kind: failover, name: spill, target: {kind: service, name: web}, spill_below: 80}", "-t history");
  await page.goto(dev.url("services/web?tenant=history&tab=timeline"));
  const events = page.getByRole("list", { name: "Timeline" }).getByRole("listitem");
  await expect(events).toHaveCount(3);
  await page.getByLabel("Type").selectOption("policy");
  await expect(events).toHaveText([/failover policy created/]);
  await page.getByLabel("Type").selectOption("instance");
  await page.getByLabel("Contains").fill("WEB-2");
  await page.reload();
  await expect(events).toHaveText([/web-2\s+registered/]);
  const second = (await events.locator("time").getAttribute("datetime"))!;

  await dev.sh("for id in web-1 web-2; do supercluster service deregister web $id -t history; done");
  await page.goto(dev.url("services/web?tenant=history"));
  await page.getByRole("link", { name: "timeline" }).click();
  await events
    .filter({ hasText: /web-2\s+registered/ })
    .getByRole("link")
    .click();
  const past = page.getByRole("region", { name: "Past state" });
  const endpoints = past.getByRole("table", { name: "Endpoints" }).getByRole("row", { name: /^web/ });
  await expect(endpoints).toHaveText([/web-1.*127.0.0.1:1.*50%/s, /web-2.*127.0.0.1:2.*50%/s]);
  expect(await dev.sh((await past.getByTestId("command").textContent())!)).toContain("web-2");
  await review(page, "timeline-past");

  await page.getByLabel("Show the state at").fill("2001-02-03T04:05:06");
  await expect(past.getByRole("alert")).toContainText("before the retention period");
  await past.getByRole("button", { name: "Close" }).click();
  await expect(past).toBeHidden();

  await page.goto(dev.url(`services/web?tenant=history&tab=timeline&time=custom&until=${second}`));
  await expect(events.first()).toContainText(/web-2\s+registered/);
  await page.getByLabel("From").fill("2999-01-01T00:00:01");
  await expect(page.getByRole("alert")).toContainText("is in the future");

  await page.getByLabel("From").fill("2001-02-03T04:05:06");
  await page.getByLabel("Until").fill("2999-01-01T00:00:01");
  await expect(page.getByText("so it starts with the oldest record and ends now")).toBeVisible();
  await expect(events.first()).toContainText(/web-2\s+deregistered/);
  await expect(page.getByTestId("command")).not.toContainText(/--since|--until/);
  await page.getByLabel("Until").fill("2002-01-01T00:00:01");
  await expect(page.getByRole("alert")).toContainText("before the retention period");

  // Without `list` on routes, the past state comes without its explanation.
  await dev.apply("{kind: role, name: finder, rules: [{verbs: [get, discover], kinds: [service]}]}", "-t history");
  const token = await dev.token("finder", "history", "finder");
  await page.goto(dev.url(`services/web?tenant=history&tab=timeline&at=${second}#as=${token}`));
  await expect(endpoints).toHaveCount(2);
  await expect(past).toContainText("require list on all routes");
});

// A region needs seconds for each change of its state, so the test responds in place of the server.
test("a flapping region does not push out other events", async ({ page, dev }) => {
  await dev.sh("supercluster tenant create flaps");
  await dev.sh("supercluster service register web -t flaps --id web-1 --address 127.0.0.1 --port 1");
  const start = Date.now() - 3_000_000;
  const event = (second: number, type: string, name: string, description: string) => ({
    ...{ type, name, description, region: "", author: "", output: "" },
    time: new Date(start + 1000 * second).toISOString(),
  });
  const all = [event(0, "policy", hostile.markup, "route created")];
  for (let i = 1; i <= 1201; i++) {
    if (i === 600) all.push(event(i, "instance", "web-1", "draining"));
    all.push(event(i, "region", "dc2", i % 2 ? "up -> suspect" : "suspect -> up"));
    all.push(event(i, "spill", "web", i % 2 ? "100% to dc1" : "50% to dc1, 50% to dc2"));
  }
  await page.route("**/api/v1/timeline/web?*", (route) => {
    const params = new URL(route.request().url()).searchParams;
    const matching = all.filter(({ time }) => time <= (params.get("until") ?? "9"));
    const events = matching.slice(-Number(params.get("limit")));
    return route.fulfill({ json: { events, truncated: events[0] !== all[0], since: events[0].time, gaps: [] } });
  });
  const rows = page.getByRole("list", { name: "Timeline" }).locator("> li");
  for (const tab of ["traffic", "timeline"]) {
    await page.goto(dev.url(`services/web?tenant=flaps&tab=${tab}`));
    await expect(rows).toContainText([/web.*1,200 earlier/s, /dc2.*1,200 earlier/s, "draining", hostile.markup]);
    await expect(rows).toHaveCount(4);
  }
  await review(page, "timeline-flapping");
  await rows.nth(1).getByRole("button", { name: "1,200 earlier changes" }).click();
  await expect(rows.nth(1).getByRole("listitem").first()).toContainText("suspect -> up");

  // A busy service fills the list with one page, so older changes are read on request.
  for (let i = 0; i < 1000; i++) all.push(event(1300 + i, "instance", `web-${i}`, "deregistered"));
  await page.goto(dev.url("services/web?tenant=flaps&tab=timeline&type=region"));
  await expect(page.getByText("0 of 1,000 changes")).toBeVisible();
  await page.getByRole("button", { name: "Load older changes" }).click();
  await expect(rows).toContainText([/dc2.*earlier changes/s]);
});
