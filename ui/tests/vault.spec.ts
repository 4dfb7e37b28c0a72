import { confirm, expect, review, test } from "./fixtures";
import { Server } from "./server";

// The shared servers do not serve the Vault API.
let dev: Server;
test.beforeAll(async () => void (dev = await Server.dev("--vault", "127.0.0.1:0")));
test.afterAll(() => dev.close());

test("a field keeps its JSON type unless the user changes it", async ({ page }) => {
  const address = /VAULT_ADDR=(\S+) /;
  await expect.poll(() => dev.output).toMatch(address);
  const url = `${address.exec(dev.output)![1]}/v1/secret/data/typed`;
  const headers = { "X-Vault-Token": "dev" };
  const stored = async () => (await (await page.request.get(url, { headers })).json()).data.data;
  await expect(await page.request.post(url, { headers, data: { data: { debug: true, port: 80, pin: "1" } } })).toBeOK();
  async function enter(version: number, ...rows: string[][]): Promise<void> {
    await expect(page.getByRole("row", { name: new RegExp(`^${version} .*current`) })).toBeVisible();
    await page.getByRole("button", { name: "New version" }).click();
    for (const [field, value, type] of rows) {
      await page.getByLabel(`Action for ${field}`).selectOption("Change");
      await page.getByLabel(`Value of ${field}`).fill(value);
      if (type) await page.getByLabel(`Type of ${field}`).selectOption(type);
    }
  }

  await page.goto(dev.url("secrets/typed"));
  await enter(1, ["debug", "false"], ["pin", "2"]);
  await page.getByRole("button", { name: "Add a field" }).click();
  await page.getByLabel("Field 1").fill("added");
  await page.getByLabel("Value 1").fill("3");
  const command = await confirm(page, "Write");
  expect(await stored()).toEqual({ debug: false, port: 80, pin: "2", added: "3" });
  expect(command).toContain("--keep-type debug --keep-type pin -t");

  await enter(2, ["port", "true"], ["pin", "[4]", "JSON"]);
  await page.getByRole("button", { name: "Write" }).click();
  await expect(page.getByRole("dialog").getByRole("alert")).toContainText("does not have the JSON type");
  await review(page, "secret-types");
  await page.getByLabel("Type of port").selectOption("Text");
  expect(await confirm(page, "Write")).toContain("--json-field pin");
  expect(await stored()).toEqual({ debug: false, port: "true", pin: [4], added: "3" });

  await dev.sh("supercluster secret put typed debug=true port=81 --merge --keep-type debug --json-field port");
  expect(await stored()).toEqual({ debug: true, port: 81, pin: [4], added: "3" });
  await expect(page.getByRole("row", { name: /^4 .*current/ })).toBeVisible();
  await page.getByRole("button", { name: "Reveal" }).click();
  await expect(page.getByRole("row", { name: /^debug/ })).toContainText("JSON");
});
