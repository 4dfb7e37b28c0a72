// The fixtures of all browser tests. Every test fails on a script error, a violation of the content
// security policy, an alert box, a request to another host, or a query parameter that the API lacks.
import { AxeBuilder } from "@axe-core/playwright";
import { test as base, expect, type Page } from "@playwright/test";
import { Server } from "./server";

export { expect };

/** Text that must never become markup, reorder its surroundings or break the layout. */
export const hostile = {
  markup: `<script>alert(1)</script><img src=x onerror=alert(1)>'"`,
  rightToLeft: "שלום עולם \u202egnp.exe",
  long: "n".repeat(250),
};

interface Servers {
  /** `dev` without data. Tests that write use a namespace or tenant of their own. */
  dev: Server;
  /** `dev --demo --regions 3` with Envoy. A test that changes it restores it. */
  demo: Server;
}

const shared = (...flags: string[]) => [
  async ({}, use) => {
    const server = await Server.dev(...flags);
    await use(server);
    await server.close();
  },
  { scope: "worker", timeout: 120_000 },
];

export const test = base.extend<{ problems: string[] }, Servers>({
  dev: shared(),
  demo: shared("--demo", "--regions", "3", "--delay", "15ms"),
  problems: [
    async ({ context }, use) => {
      const problems: string[] = [];
      context.on("weberror", (error) => problems.push(String(error.error().stack)));
      context.on("console", (message) => {
        const expected = /Failed to load resource|net::ERR_/.test(message.text());
        if (message.type() === "error" && !expected) problems.push(message.text());
      });
      context.on("request", (request) => {
        const url = new URL(request.url());
        if (url.hostname && !["127.0.0.1", "localhost"].includes(url.hostname)) problems.push(`request to ${url}`);
      });
      context.on("response", async (response) => {
        const text = response.status() === 400 ? await response.text().catch(() => "") : "";
        if (text.includes("query parameter")) problems.push(`${response.url()}: ${text}`);
      });
      await context.exposeFunction("reportProblem", (text: string) => problems.push(text));
      await context.addInitScript(() => {
        addEventListener("securitypolicyviolation", (e) =>
          reportProblem(`CSP: ${e.violatedDirective} ${e.blockedURI}`),
        );
        window.alert = (text) => reportProblem(`alert: ${text}`);
        // A test signs in without the form by opening a URL that ends in #as=TOKEN.
        const storeToken = () => {
          if (!location.hash.startsWith("#as=")) return false;
          localStorage.setItem("supercluster.token", location.hash.slice("#as=".length));
          history.replaceState(null, "", location.pathname + location.search);
          return true;
        };
        storeToken();
        addEventListener("hashchange", () => storeToken() && location.reload());
      });
      await use(problems);
      expect(problems).toEqual([]);
    },
    { auto: true },
  ],
});

/**
 * Checks the current view with axe in both themes, and that it fits a phone. If SCREENSHOTS names a
 * directory, it also saves NAME-light.png, NAME-dark.png and NAME-narrow.png there.
 */
export async function review(page: Page, name: string): Promise<void> {
  const save = async (variant: string) => {
    const dir = process.env.SCREENSHOTS;
    if (dir) await page.evaluate(() => scrollTo(0, 0));
    if (dir) await page.screenshot({ path: `${dir}/${name}-${variant}.png`, fullPage: true });
  };
  await expect(page.locator("[aria-busy=true]")).toHaveCount(0);
  for (const colorScheme of ["dark", "light"] as const) {
    await page.emulateMedia({ colorScheme });
    await save(colorScheme);
    // The themes differ only in colours, so the second pass needs only the rules about colours.
    const axe = new AxeBuilder({ page }).setLegacyMode().options({ resultTypes: ["violations"] });
    if (colorScheme === "light") axe.withRules(["color-contrast", "link-in-text-block"]);
    const { violations } = await axe.analyze();
    const found = violations.flatMap(({ id, nodes }) =>
      nodes.map((node) => `${id}: ${node.html} ${node.failureSummary}`),
    );
    expect(found, `axe in the ${colorScheme} theme`).toEqual([]);
  }
  const size = page.viewportSize()!;
  await page.setViewportSize({ width: 390, height: 800 });
  await expect.poll(() => page.evaluate(() => document.documentElement.scrollWidth)).toBeLessThanOrEqual(390);
  await save("narrow");
  await page.setViewportSize(size);
}

/** Confirms the open action dialog, and returns the command that it showed. */
export async function confirm(page: Page, button: string): Promise<string> {
  const dialog = page.getByRole("dialog");
  const command = await dialog.getByTestId("command").textContent();
  await dialog.getByRole("button", { name: button, exact: true }).click();
  await expect(dialog.getByTestId("command")).toBeHidden();
  return command!;
}
