import { expect, test } from "./fixtures";

test("a dialog closes when the browser's history selects another namespace", async ({ page, dev }) => {
  await dev.sh(`supercluster tenant create dialogs
    supercluster namespace create prod -t dialogs
    for namespace in default prod; do supercluster secret put db password=old -t dialogs -n $namespace; done`);
  await page.goto(dev.url("secrets/db?tenant=dialogs"));
  await page.getByRole("combobox", { name: "Namespace" }).selectOption("prod");
  await page.getByRole("link", { name: "db", exact: true }).click();
  await page.getByRole("button", { name: "New version" }).click();
  await page.getByLabel("Action for password").selectOption("Change");
  await page.getByLabel("Value of password").fill("for prod");
  await page.evaluate(() => history.go(-2));
  await expect(page.getByRole("combobox", { name: "Namespace" })).toHaveValue("default");
  await expect(page.getByRole("dialog")).toBeHidden();

  await page.getByRole("button", { name: "New version" }).click();
  await page.getByLabel("Action for password").selectOption("Change");
  await expect(page.getByLabel("Value of password")).toHaveValue("");
});

test("a token is created only on the page that shows its secret", async ({ page, dev }) => {
  await page.goto(dev.url("access"));
  await page.getByRole("link", { name: "Tokens", exact: true }).click();
  await page.getByRole("button", { name: "Create token" }).click();
  await page.goBack();
  await expect(page.getByRole("dialog")).toBeHidden();

  // While the request is in flight, the page stays.
  await page.goForward();
  await page.getByRole("button", { name: "Create token" }).click();
  await page.getByLabel("Name", { exact: true }).fill("in-flight");
  await page.route(/\/api\/v1\/tokens$/, async (route) => {
    await page.evaluate(() => new Promise((done) => (addEventListener("popstate", () => done(true)), history.back())));
    await route.continue();
  });
  await page.getByRole("dialog").getByRole("button", { name: "Create" }).click();
  await expect(page.getByTestId("secret")).toContainText("sct_");
});
