import { createSocket } from "node:dgram";
import { once } from "node:events";
import { confirm, expect, review, test } from "./fixtures";

test("providers show their state and problems, and held removals can be confirmed", async ({ page, dev }) => {
  // A DNS server that answers each question for an A record with 10.0.0.7, unless it has a response code.
  let rcode = 0;
  const dns = createSocket("udp4", (query, from) => {
    const end = query.indexOf(0, 12) + 5;
    const found = rcode === 0 && query.readUInt16BE(end - 4) === 1;
    const header = [query[0], query[1], 0x84, rcode, 0, 1, 0, Number(found), 0, 0, 0, 0];
    const record = found ? [0xc0, 12, 0, 1, 0, 1, 0, 0, 0, 1, 0, 4, 10, 0, 0, 7] : [];
    dns.send(Buffer.from([...header, ...query.subarray(12, end), ...record]), from.port, from.address);
  });
  await once(dns.bind(0, "127.0.0.1"), "listening");
  const servers = [`127.0.0.1:${dns.address().port}`];
  const provider = (name: string) =>
    JSON.stringify({
      kind: "discovery",
      name,
      dns: { names: [{ name: "web.test", port: 80 }], servers, interval: "0.1s" },
    });
  const card = (name: string) => page.locator("section", { has: page.getByRole("heading", { name }) });

  await dev.sh("supercluster tenant create moving");
  await page.goto(dev.url("discovery?tenant=moving"));
  await expect(page.getByText("This namespace has no providers")).toBeVisible();
  try {
    await dev.apply(provider("first"), "-t moving");
    await expect(card("first")).toContainText("1 instance of 1 service");
    await page.goto(dev.url("services/web?tenant=moving"));
    await expect(page.getByRole("table", { name: "Instances" })).toContainText("Imported by first");

    await page.goto(dev.url("discovery?tenant=moving"));
    await dev.apply(provider("second"), "-t moving");
    await expect(card("second")).toContainText('belongs to the discovery resource "first"');
    rcode = 2;
    await expect(card("first")).toContainText("SERVFAIL");
    rcode = 3;
    await expect(card("first")).toContainText("The guard keeps 1 instance");
    await review(page, "discovery");
    await page.getByRole("button", { name: "Confirm removals of first" }).click();
    expect(await confirm(page, "Remove")).toContain("discovery confirm first");
    await expect(card("first")).toContainText("0 instances");
  } finally {
    await dev.sh(
      ["first", "second"].map((name) => `supercluster discovery delete ${name} -t moving || true`).join("\n"),
    );
    dns.close();
  }
});
