import { confirm, expect, hostile, review, test } from "./fixtures";

test("a tenant is created and deleted, and the commands do the same", async ({ page, dev }) => {
  await page.goto(dev.url("access"));
  await page.getByRole("button", { name: "Create tenant" }).click();
  await page.getByLabel("Name", { exact: true }).fill("bakery");
  await page.getByLabel("Description").fill(hostile.markup);
  await review(page, "access-create-tenant");
  const create = await confirm(page, "Create");
  const row = page.getByRole("row", { name: /bakery/ });
  await expect(row).toContainText(hostile.markup);
  await review(page, "access-tenants");

  await row.getByRole("button", { name: "Delete" }).click();
  await page.getByLabel("Type bakery to confirm").fill("bakery");
  const remove = await confirm(page, "Delete");
  await expect(row).toBeHidden();

  await dev.sh(create);
  await expect(row).toContainText(hostile.markup);
  await dev.sh(remove);
  await expect(row).toBeHidden();
});
