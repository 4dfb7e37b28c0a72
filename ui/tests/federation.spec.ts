import { expect, hostile, review, test } from "./fixtures";
import { freeOffset, Server } from "./server";

// The test changes placements and cuts a link, so it has regions of its own.
let regions: Server;
test.beforeAll(async () => void (regions = await Server.dev("--regions", "3")));
test.afterAll(() => regions.close());

test("channels, quarantine, verification and a cut link in three regions @long", async ({ page }) => {
  const dev = `--admin 127.0.0.1:${8505 + regions.offset}`;
  await page.goto(regions.url("federation"));
  await expect(page.getByRole("row", { name: /^dc[23] up/ })).toHaveCount(2);
  await page.getByRole("button", { name: "Verify" }).click();
  await expect(page.getByText(/Every copy matches its source \(\d+ channels\)/)).toBeVisible();
  await regions.sh((await page.getByTestId("command").textContent())!);

  // Records that both regions wrote before the namespace was federated collide.
  await regions.sh(
    `servers="$SUPERCLUSTER_SERVER 127.0.0.1:${8512 + regions.offset}"
     for server in $servers; do
       export SUPERCLUSTER_SERVER=$server
       supercluster namespace create late
       for name in "$MARKUP" "$LONG" "$RTL"; do supercluster config put -n late "$name" 1; done
     done
     for server in $servers; do
       supercluster namespace federate late --home dc2 --server $server
     done`,
    { MARKUP: hostile.markup, LONG: hostile.long, RTL: "שלום" },
  );
  await page.getByRole("link", { name: /^Quarantine ?3$/ }).click();
  for (const name of [hostile.markup, hostile.long, "שלום"]) {
    await expect(page.getByRole("row").filter({ hasText: name })).toContainText(/dc2\s*collision/);
  }
  await regions.sh(`supercluster dev cut dc1 dc3 ${dev}`);
  await review(page, "federation-quarantine");
  await page.getByRole("link", { name: "Placements" }).click();
  await expect(page.getByRole("row", { name: /late whole namespace dc2/ })).toBeVisible();
  await review(page, "federation-placements");
  await page.getByRole("link", { name: "Channels" }).click();
  await expect(page.getByRole("row", { name: /dc3 config all following via dc2/ })).toBeVisible();
  await review(page, "federation-channels");

  await page.getByRole("link", { name: /^Peers/ }).click();
  await expect(page.getByRole("row", { name: /^dc3 .*away/ })).toBeVisible();
  await page.getByRole("button", { name: "Verify" }).click();
  await expect(page.getByRole("row", { name: /dc3 .*failed/ }).first()).toBeVisible();
  await review(page, "federation-cut");

  await page.getByRole("link", { name: "Overview" }).click();
  await expect(
    page.getByRole("img", { name: /3 links, 1 of them cut/ }).getByText("cut", { exact: true }),
  ).toBeVisible();
  await expect(page.getByRole("listitem").filter({ hasText: "dc3 is away" })).toContainText(
    /supercluster federation (links|status)/,
  );
  await review(page, "overview-cut");
  await regions.sh(`supercluster dev heal ${dev}`);
  await expect(page.getByRole("img", { name: /none of them cut/ })).toBeVisible();
});

test("a problem is shown with the command that resolves it", async ({ page }) => {
  const prefix = "<b>it's$(false)";
  await regions.sh(`supercluster placement put "$PREFIX" --home dc1`, { PREFIX: prefix });
  await regions.sh(`supercluster placement put "$PREFIX" --home dc2 --server 127.0.0.1:${8512 + regions.offset}`, {
    PREFIX: prefix,
  });
  await page.goto(regions.url(""));
  await expect(page.getByText("The federation needs an operator")).toBeVisible();
  await review(page, "overview-problem");
  await page.getByRole("link", { name: "Show the next steps" }).click();
  const problem = page
    .getByRole("list", { name: "Federation problems" })
    .getByRole("listitem")
    .filter({ hasText: "dc2 has dc2 as the home" });
  await expect(problem).toContainText(prefix);
  await review(page, "federation-problem");
  await regions.sh((await problem.getByTestId("next command").textContent())!);
  await expect(problem).toHaveCount(0);
});

test("the commands of the setup page federate two regions", async ({ page }) => {
  const first = await Server.dev();
  const second = new Server(await freeOffset());
  try {
    const ports = { http: 8500, grpc: 8502, dns: 8600, federation: 8302, probe: 8303, admin: 8505 };
    const listeners = Object.entries(ports).map(([flag, port]) => `--${flag}=127.0.0.1:${port + second.offset}`);
    await second.sh("supercluster region init --name dc2 --out identity");
    await second.start(
      [
        "server",
        "--bootstrap",
        "--region=dc2",
        "--node=n1",
        `--member=n1=127.0.0.1:${8300 + second.offset}`,
        "--data-dir=data",
        "--identity-dir=identity",
        ...listeners,
      ],
      /ready in/,
    );
    await page.goto(first.url("homes?tab=superseded"));
    await expect(page.getByText("This namespace has no superseded records")).toBeVisible();
    await page.goto(first.url("federation"));
    await expect(page.getByRole("heading", { name: "This region has no peers" })).toBeVisible();
    const switcher = page.getByRole("banner").getByRole("combobox", { name: "Region" });
    await expect(switcher).toBeHidden();
    await review(page, "federation-setup");
    const [invite, join] = await page.getByTestId("command").allTextContents();
    await first.sh(`${invite}; ${join} --server ${second.env.SUPERCLUSTER_SERVER}`);
    await switcher.selectOption("dc2");
    await expect(page.getByText("Its address is not known here")).toBeVisible();
    await expect(page.getByRole("link", { name: /Open in the UI/ })).toBeHidden();
    await second.sh("supercluster service register web --id far-1 --address 10.0.0.2 --port 80");
    await second.sh("supercluster region rename west");
    await page.goto(first.url("services?region=west"));
    await page
      .getByRole("row", { name: /web Passing/ })
      .getByRole("link")
      .click();
    await expect(page.getByRole("row", { name: /far-1/ })).toBeVisible();
  } finally {
    await Promise.all([first.close(), second.close()]);
  }
});
