// A link from somebody else must not change who the user is, or what a page acts on.
import { expect, test } from "./fixtures";

test("a link cannot replace the token", async ({ page, dev }) => {
  await page.goto(dev.url(`services#as=${await dev.token("link-victim", "*", "admin")}`));
  await page.goto(dev.url(`access#token=${await dev.token("link-sender", "default", "admin")}`));
  await expect(page.getByRole("banner")).toContainText("token:link-victim");
  await expect(page).toHaveURL(dev.url("access"));
});

test("a name with dot segments does not open another entry", async ({ page, dev }) => {
  await dev.sh("supercluster namespace create links; supercluster config put prod/db hidden -n links");
  await page.goto(dev.url("config/scratch%2F..%2Fprod%2Fdb?namespace=links"));
  await expect(page.getByRole("alert").first()).toContainText("cannot have the segment");
  await expect(page.getByRole("button", { name: "Delete" })).toHaveCount(0);
});
