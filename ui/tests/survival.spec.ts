// The voters of the group on the map. The test stops regions, so it has its own.
import { expect, review, test } from "./fixtures";
import { Server } from "./server";

let regions: Server;

test.beforeAll(async () => {
  regions = await Server.dev("--regions", "3");
  await regions.sh("supercluster namespace federate default --home dc1 --survive region --witness dc3");
});
test.afterAll(() => regions.close());

test("the map shows the voters, and whether another loss can be survived", async ({ page }) => {
  const kill = (name: string) =>
    regions.sh(`supercluster dev kill-region ${name} --admin 127.0.0.1:${8505 + regions.offset}`);
  const main = page.getByRole("main");
  await page.goto(regions.url());
  const voters = page.getByRole("img", { name: /^Map of 3 regions/ }).locator(".voters");
  await expect(voters).toHaveText(["1 voter, leader", "1 voter", "1 voter, witness"]);
  await expect(main).toContainText("The loss of any one region can be survived.");
  await expect(main).toContainText("Surviving: default/default.");
  await review(page, "survival");

  await kill("dc2");
  await expect(voters.nth(1)).toHaveText("0 of 1 voter");
  await expect(main).toContainText("The loss of another region cannot be survived.");
  await review(page, "survival-degraded");

  await kill("dc3");
  await expect(main).toContainText("This region cannot write to the surviving namespaces.");
});
