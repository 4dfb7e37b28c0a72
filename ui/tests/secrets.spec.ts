import { button, call } from "./editing";
import { confirm, expect, hostile, review, test } from "./fixtures";

test("a secret's values reach the page only when they are revealed", async ({ page, dev }) => {
  const field = (name: string) => dev.sh(`supercluster secret get db/main --field ${name} -t vaulted`);
  const version = (number: number) =>
    page.getByRole("table", { name: "Versions" }).getByRole("row", { name: new RegExp(`^${number} `) });
  let reveals = 0;
  page.on("request", (request) => {
    if (request.method() === "GET" && request.url().includes("/api/v1/secrets/")) reveals++;
  });

  await dev.sh("supercluster tenant create vaulted");
  await page.goto(dev.url("secrets?tenant=vaulted"));
  await page.getByRole("button", { name: "New secret" }).click();
  await page.getByLabel("Name", { exact: true }).fill("db/main");
  await page.getByLabel("Field 1").fill("user");
  await page.getByLabel("Value 1").fill("app");
  await page.getByRole("button", { name: "Add a field" }).click();
  await page.getByLabel("Field 2").fill("password");
  await page.getByLabel("Value 2").fill(`${hostile.markup}\n`);
  expect(await confirm(page, "Write")).toBe(
    "supercluster secret put db/main user password --if-version 0 -t vaulted -n default",
  );
  expect(await field("password")).toBe(`${hostile.markup}\n`);

  await expect(page.getByText("Hidden", { exact: true })).toHaveCount(2);
  expect(reveals).toBe(0);
  await page.getByRole("button", { name: "Reveal" }).click();
  await expect(page.getByTestId("value")).toHaveText([hostile.markup, "app"]);
  await review(page, "secret");

  await page.getByRole("button", { name: "New version" }).click();
  await page.getByLabel("Action for password").selectOption("Change");
  await page.getByLabel("Value of password").fill("second");
  await confirm(page, "Write");
  await expect(page.getByTestId("value")).toHaveCount(0);
  expect([await field("user"), await field("password"), reveals]).toEqual(["app", "second", 1]);

  // The commands that the dialogs show have the same effect as their buttons.
  for (const [number, label, result] of [
    [1, "Roll back", () => expect(version(3)).toContainText("current")],
    [3, "Delete", () => expect(version(3)).toContainText("deleted")],
    [3, "Undelete", () => expect(version(3)).toContainText("active")],
    [2, "Destroy", () => expect(version(2)).toContainText("destroyed")],
  ] as const) {
    await version(number).getByRole("button", { name: label, exact: true }).click();
    const command = await page.getByTestId("command").textContent();
    await page.keyboard.press("Escape");
    await dev.sh(command!, { SUPERCLUSTER_YES: "1" });
    await result();
  }
  await version(1).getByRole("button", { name: "Destroy" }).click();
  await page.getByLabel("Type db/main to confirm").fill("db/main");
  await confirm(page, "Destroy");
  await expect(version(1)).toContainText("destroyed");

  await dev.apply("{kind: secret, name: db/main, rotation: {password: {}}}", "-t vaulted");
  await page.getByRole("button", { name: "Rotate" }).click();
  await confirm(page, "Rotate");
  await expect(version(4)).toContainText("current");
  expect(await field("password")).toMatch(/^\w{32}$/);

  await page.goto("about:blank");
  await page.goto(dev.url(`secrets?tenant=vaulted#as=${await dev.token("onlooker", "vaulted", "reader")}`));
  await expect(page.getByRole("row", { name: /db\/main/ })).toContainText("Password, on request");
  await page.getByRole("link", { name: "db/main" }).click();
  await expect(version(4)).toContainText("current");
  await expect(page.getByRole("main").getByRole("button")).toHaveCount(0);
});

test("a new version keeps, changes or removes each field, also of a deleted or expired version", async ({
  page,
  dev,
}) => {
  const fields = async () => (await call(dev, "GET", "/secrets/fields")).value.fields;
  const dialog = page.getByRole("dialog");
  async function open(version: number, state: string): Promise<void> {
    await expect(page.getByRole("row", { name: new RegExp(`^${version} ${state}`) })).toBeVisible();
    await page.getByRole("button", { name: "New version" }).click();
  }
  await dev.sh("supercluster secret put fields host=db user=app password=first; supercluster secret delete fields");
  await page.goto(dev.url("secrets/fields"));
  await open(1, "deleted");
  await expect(dialog.getByRole("listitem")).toContainText(["host", "password", "user"]);

  // Neither a blank value nor a name that differs in spaces is written.
  await page.getByLabel("Action for password").selectOption("Change");
  await dialog.getByRole("button", { name: "Write" }).click();
  await expect(dialog.locator("textarea:invalid")).toBeFocused();
  await page.getByLabel("Value of password").fill("second");
  await page.getByRole("button", { name: "Add a field" }).click();
  await page.getByLabel("Field 1").fill("password ");
  await page.getByLabel("Value 1").fill("5432");
  await dialog.getByRole("button", { name: "Write" }).click();
  await expect(dialog.getByRole("alert")).toContainText('already a field "password"');
  await review(page, "secret-fields");
  await page.getByLabel("Field 1").fill(" port ");
  await confirm(page, "Write");
  expect(await fields()).toEqual({ host: "db", user: "app", password: "second", port: "5432" });

  await dev.sh("supercluster secret put fields password=third --merge --ttl 1s");
  await expect.poll(() => fields().catch(String)).toContain("expired");
  await page.reload();
  await open(3, "expired");
  await page.getByLabel("Action for port").selectOption("Remove");
  const command = await dialog.getByTestId("command").textContent();
  await page.keyboard.press("Escape");
  await dev.sh(command!);
  expect(await fields()).toEqual({ host: "db", user: "app", password: "third" });

  await open(4, "active");
  await expect(dialog.getByRole("button", { name: "Write" })).toBeDisabled();
  await page.getByLabel("Action for host").selectOption("Remove");
  await confirm(page, "Write");
  expect(await fields()).toEqual({ user: "app", password: "third" });
});

test("deleting a secret can be undone, and destroying it cannot", async ({ page, dev }) => {
  const value = () => dev.sh("supercluster secret get doomed --field password");
  await dev.sh("supercluster secret put doomed password=kept");
  await page.goto(dev.url("resources/secret/doomed"));
  await button(page, "Delete").click();
  await expect(page.getByRole("dialog")).toContainText("until you undelete them");
  await confirm(page, "Delete");
  await expect(value()).rejects.toThrow(/deleted/);

  await page.goto(dev.url("secrets/doomed"));
  await button(page, "Undelete").click();
  await confirm(page, "Undelete");
  expect(await value()).toBe("kept");
  // The next dialog compares the revision that the page shows.
  await expect(button(page, "Undelete")).toBeHidden();

  await button(page, "Destroy secret").click();
  await page.getByLabel("Type doomed to confirm").fill("doomed");
  await review(page, "secret-destroy");
  await confirm(page, "Destroy");
  await expect(page).toHaveURL(dev.url("secrets"));
  await expect(dev.sh("supercluster secret undelete doomed")).rejects.toThrow(/there is no secret/);
});
