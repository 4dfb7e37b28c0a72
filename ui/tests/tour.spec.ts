import { expect, test } from "./fixtures";

// These views have content only after an incident or a drain, with Consul or Vault tokens, or with TLS between nodes.
const expected =
  /Nothing is in quarantine|Nothing has been drained|no such credentials|no superseded records|The nodes use no certificates/;

test("no page of the demo is empty @long", async ({ page, demo }) => {
  const links = (name: string) => page.getByRole("navigation", { name, exact: true }).getByRole("link");
  async function filled() {
    await expect(async () => {
      const shown = await page.locator("main .empty, [aria-busy=true]").allTextContents();
      expect(
        shown.filter((text) => !expected.test(text)),
        page.url(),
      ).toEqual([]);
    }).toPass({ intervals: [50], timeout: 60_000 });
  }
  async function visitTabs() {
    await filled();
    for (const tab of (await links("Sections").all()).slice(1)) {
      await tab.click();
      await expect(tab).toHaveAttribute("aria-current", "page");
      await filled();
    }
  }

  await page.goto(demo.url("services/web"));
  await expect(links("Sections").first()).toBeVisible();
  await visitTabs();
  const pages = (await links("Main").all()).slice(1); // the first link is the logo
  expect(pages.length).toBeGreaterThan(14);
  for (const link of pages) {
    await link.click();
    await expect(link).toHaveAttribute("aria-current", "page");
    await visitTabs();
  }

  await links("Main").filter({ hasText: "Mesh" }).click();
  await expect(page.getByRole("row", { name: /^orders dc1 inventory .*mutual TLS \S+ [1-9][\d.]*% \d/ })).toBeVisible();
  await expect(page.locator(".measure.bad", { hasText: "denied" })).toBeVisible();
});
