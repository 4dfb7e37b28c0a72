// Takes the screenshots in docs/images from the demo: `make screenshots`.
import { resolve } from "node:path";
import { expect, test } from "./fixtures";

const views = [
  { name: "overview", path: "", shows: "all links up", colorScheme: "light" },
  { name: "traffic", path: "traffic", shows: "Request flow", colorScheme: "dark" },
  { name: "service", path: "services/payments?tab=regions", shows: "dc3", colorScheme: "dark" },
  { name: "configuration", path: "config/shop/checkout", shows: "History", colorScheme: "light" },
] as const;

test.use({ viewport: { width: 1360, height: 900 } });

test("screenshots", async ({ page, demo }) => {
  // The rates are worth showing once Envoy has reported a few times.
  const traffic = async () => (await (await fetch(new URL("/api/v1/traffic", demo.url()))).json()).traffic;
  const busy = async () => (await traffic()).filter((row) => row.requests_per_second > 0).length;
  await expect.poll(busy, { timeout: 90_000 }).toBeGreaterThan(6);

  for (const { name, path, shows, colorScheme } of views) {
    await page.emulateMedia({ colorScheme });
    await page.goto(demo.url(path));
    await expect(page.getByRole("main")).toContainText(shows);
    await expect(page.locator("[aria-busy=true]")).toHaveCount(0);
    // Some parts of a page, such as the editor, load after the rest and have no loading state.
    await page.waitForTimeout(2000);
    await page.screenshot({ path: resolve(import.meta.dirname, `../../docs/images/${name}.png`) });
  }
});
