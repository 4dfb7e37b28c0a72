import { confirm, expect, hostile, review, test } from "./fixtures";

test("flags can be toggled, and a concurrent change is not overwritten", async ({ page, dev }) => {
  const checkout = {
    kind: "flag",
    name: "checkout",
    description: hostile.markup,
    variants: { on: true, off: false },
    default_variant: "off",
    rules: [
      {
        when: [
          { attribute: "country", in: ["DE", "FR"] },
          { attribute: "orders", at_least: 0 },
        ],
        variant: "on",
      },
      {
        split: [
          { variant: "on", percent: 12.5 },
          { variant: "off", percent: 87.5 },
        ],
      },
    ],
  };
  const theme = { kind: "flag", name: "theme", variants: { dark: "#000", light: "#fff" }, default_variant: "light" };
  const stored = async (name: string) =>
    (await dev.sh(`supercluster get flag ${name} -t toggles -o yaml`)).replace(/(revision|version|time): .*/g, "");
  const toggle = page.getByRole("switch", { name: "checkout", exact: true });
  const rules = page.getByRole("switch", { name: "Rules of checkout" });
  const choice = page.getByLabel("Default variant of theme");

  await dev.sh("supercluster tenant create toggles");
  await page.goto(dev.url("flags?tenant=toggles"));
  await expect(page.getByText("This namespace has no flags")).toBeVisible();
  await dev.apply(JSON.stringify([checkout, theme]), "-t toggles");
  await expect(page.getByText('If country is "DE" or "FR" and orders ≥ 0: on')).toBeVisible();
  await expect(page.getByText("Everyone: 12.5 % on, 87.5 % off")).toBeVisible();
  await expect(page.getByText(hostile.markup)).toBeVisible();
  await expect(toggle).not.toBeChecked();
  await page.getByLabel("Context to evaluate").fill("[1]");
  await expect(page.getByText("The context must be a JSON object.")).toBeVisible();
  await page.getByLabel("Context to evaluate").fill('{"country": "FR", "orders": 0}');
  const result = page
    .getByRole("row", { name: /checkout/ })
    .getByRole("cell")
    .last();
  await expect(result).toHaveText("on TARGETING_MATCH");
  await review(page, "flags");

  const before = await stored("checkout");
  await toggle.click();
  const turnOn = await confirm(page, "Set");
  await expect(toggle).toBeChecked();
  await dev.sh("supercluster flag set checkout off -t toggles");
  await expect(toggle).not.toBeChecked();
  expect(await stored("checkout")).toBe(before);
  await dev.sh(turnOn);
  await expect(toggle).toBeChecked();

  await rules.click();
  const disable = await confirm(page, "Disable");
  await expect(rules).not.toBeChecked();
  await expect(result).toHaveText("on DISABLED");
  await rules.click();
  await confirm(page, "Enable");
  await expect(rules).toBeChecked();
  await dev.sh(disable);
  await expect(rules).not.toBeChecked();

  await choice.selectOption("dark");
  await dev.apply(JSON.stringify({ ...theme, description: "edited elsewhere" }), "-t toggles");
  await page.getByRole("button", { name: "Set", exact: true }).click();
  await expect(page.getByRole("dialog").getByRole("alert")).toContainText("revision");
  await page.keyboard.press("Escape");
  await expect(page.getByText("edited elsewhere")).toBeVisible();
  await expect(choice).toHaveValue("light");
  await choice.selectOption("dark");
  await confirm(page, "Set");
  await expect(choice).toHaveValue("dark");
  expect(await stored("theme")).toContain("edited elsewhere");

  await page.goto("about:blank");
  await page.goto(dev.url(`flags?tenant=toggles&q=CHECK#as=${await dev.token("viewer", "toggles", "reader")}`));
  await expect(toggle).toBeDisabled();
  await expect(choice).toHaveCount(0);
  await expect(page.getByRole("link", { name: "New flag" })).toHaveCount(0);
});

test("an override is shown beside the stored flag, and can be ended", async ({ page, dev }) => {
  await dev.sh("supercluster tenant create overridden");
  await dev.sh("supercluster flag set checkout on -t overridden");
  await page.goto(dev.url("flags?tenant=overridden"));
  const toggle = page.getByRole("switch", { name: "checkout", exact: true });
  await expect(toggle).toBeChecked();

  await dev.sh("supercluster flag set checkout off --override 1h -t overridden");
  const note = page.getByText("checkout has an override in this region: off");
  await expect(note).toBeVisible();
  await expect(toggle).toBeChecked();
  await review(page, "flag-override");

  await page.getByRole("button", { name: "End override" }).click();
  await page.getByRole("dialog").getByRole("button", { name: "End override" }).click();
  await expect(note).toBeHidden();
});

test("the config tree omits an entry that exists only as an override", async ({ page, dev }) => {
  await dev.sh("supercluster tenant create temporary");
  await dev.sh("supercluster config put stored 1 -t temporary");
  await dev.sh("supercluster config put added 1 --override 1h -t temporary");
  await page.goto(dev.url("config?tenant=temporary"));
  await expect(page.getByText("added has an override in this region")).toBeVisible();
  const tree = page.getByRole("navigation", { name: "Config entries" });
  await expect(tree).toContainText("stored");
  await expect(tree).not.toContainText("added");
});
