import { once } from "node:events";
import { createServer } from "node:http";
import type { AddressInfo } from "node:net";
import { confirm, expect, hostile, review, test } from "./fixtures";

test("webhooks show their status, and can be tested", async ({ page, dev }) => {
  const received: string[] = [];
  const receiver = createServer((request, response) => {
    received.push(request.url!);
    response.writeHead(request.url === "/down" ? 503 : 204).end();
  });
  await once(receiver.listen(0, "127.0.0.1"), "listening");
  const url = `http://127.0.0.1:${(receiver.address() as AddressInfo).port}`;
  const webhook = (name: string, path: string, prefix?: string) =>
    JSON.stringify({ kind: "webhook", name, url: url + path, kinds: ["config", "health"], prefix, secret });
  const secret = `whsec_${"A".repeat(32)}`;
  const card = (name: string) => page.locator("section", { has: page.getByRole("heading", { name }) });
  const names = ["billing", "deploys", "odd"];

  await dev.sh("supercluster tenant create hooks");
  await page.goto(dev.url("webhooks?tenant=hooks"));
  await expect(page.getByText("This namespace has no webhooks")).toBeVisible();
  try {
    const odd = webhook("odd", `/${hostile.long}`, `${hostile.markup} ${hostile.rightToLeft}`);
    await dev.apply(`[${webhook("billing", "/down")}, ${webhook("deploys", "/up", "shop/")}, ${odd}]`, "-t hooks");
    await dev.sh("supercluster config put shop/limit 5 -t hooks");
    await expect(card("deploys")).toContainText("1 event");
    await expect(card("billing")).toContainText("The receiver responded with 503");
    await expect(card("odd")).toContainText(hostile.markup);
    await expect(page.getByRole("link", { name: "Edit odd" })).toHaveAttribute(
      "href",
      "/ui/resources/webhook/odd?tenant=hooks",
    );
    await review(page, "webhooks");

    await page.getByRole("button", { name: "Test deploys" }).click();
    const command = await confirm(page, "Send");
    await expect(page.getByText("The receiver accepted the test event.")).toBeVisible();
    expect(await dev.sh(command)).toContain("responded with 204");
    expect(received.filter((path) => path === "/up")).toHaveLength(3);

    await page.getByRole("button", { name: "Test billing" }).click();
    await page.getByRole("button", { name: "Send" }).click();
    await expect(page.getByRole("dialog")).toContainText("503 Service Unavailable");

    const token = await dev.token("viewer", "hooks", "reader");
    await page.goto("about:blank");
    await page.goto(dev.url(`webhooks?tenant=hooks#as=${token}`));
    await expect(page.getByRole("link", { name: "View deploys" })).toBeVisible();
    await expect(page.getByRole("button", { name: /^Test/ })).toHaveCount(0);
    await expect(page.getByRole("link", { name: "New webhook" })).toHaveCount(0);
  } finally {
    await dev.sh(names.map((name) => `supercluster delete webhook ${name} -t hooks || true`).join("\n"));
    receiver.close().closeAllConnections();
  }
});
