import { confirm, expect, hostile, review, test } from "./fixtures";

test("keys, leases and locks are shown exactly, and changed by those who may", async ({ page, dev }) => {
  const post = async (path: string, body: object) => {
    const data = { tenant: "keyed", ...body };
    const response = await page.request.post(new URL(`/api/v1/${path}`, dev.url()).href, { data });
    expect(response.ok(), await response.text()).toBe(true);
    return response.json();
  };
  const base64 = (text: string) => Buffer.from(text, "latin1").toString("base64");
  const put = (key: string, value: string, lease = "0") => ({ put: { key: base64(key), value: base64(value), lease } });
  const rows = (table: string) => page.getByRole("table", { name: table }).locator("tbody tr");
  const tab = (name: string) => page.getByRole("navigation", { name: "Sections" }).getByRole("link", { name });

  // As floating-point numbers, the two IDs would be equal.
  const [holder, waiter] = ["9223372036854775807", "9223372036854775806"];
  await dev.sh("supercluster tenant create keyed");
  for (const id of [holder, waiter]) {
    await post("leases", { id, ttl: "3600s" });
    await post("lock-acquire/jobs/report", { lease: id, stay_queued: true, value: base64(hostile.markup) });
  }
  const many = Array.from({ length: 101 }, (_, n) => put(`many/${String(n).padStart(3, "0")}`, ""));
  const json = `{"id":${holder},"tags":["a, b"]}`;
  await post("kv/txn", { txn: { then: [...many, put("app/\xff\0", "k8s\0\xfe"), put("app/json", json, holder)] } });

  await page.goto(dev.url("keys?tenant=keyed&prefix=many/"));
  await expect(rows("Keys")).toHaveCount(100);
  await page.getByRole("link", { name: "Next page" }).click();
  await expect(rows("Keys")).toHaveText([/many\/100/]);
  await page.getByLabel("Key prefix").fill("app/");
  await expect(rows("Keys")).toHaveText([/app\/json.*7fffffffffffffff/, /app\/\\xff\\x00/]);
  await review(page, "keys");

  await page.getByRole("link", { name: "app/\\xff\\x00" }).click();
  await expect(page.getByTestId("value")).toHaveText("000000 6b 38 73 00 fe k8s..");
  await page.getByRole("button", { name: "Delete" }).click();
  expect(await confirm(page, "Delete")).toContain("supercluster kv delete 6170702fff00 --hex --if-revision");
  await page.getByRole("link", { name: "app/json" }).click();
  await expect(page.getByTestId("value")).toHaveText(`{ "id": ${holder}, "tags": [ "a, b" ] }`);
  if (process.env.SCREENSHOTS) await review(page, "key");
  await page.getByRole("button", { name: "Edit" }).click();
  await page.getByRole("dialog").getByLabel("Value").fill(hostile.markup);
  await confirm(page, "Save");
  await expect(page.getByTestId("value")).toHaveText(hostile.markup);

  await page.getByRole("link", { name: "7fffffffffffffff" }).click();
  await expect(rows("Attached keys")).toHaveText(["app/json", "jobs/report/7fffffffffffffff"]);
  if (process.env.SCREENSHOTS) await review(page, "lease");
  await tab("Locks").click();
  await expect(rows("Queue of jobs/report")).toHaveText([/holder.*7f{15}/, /waiter 1.*7f{14}e/]);
  if (process.env.SCREENSHOTS) await review(page, "locks");

  await tab("Leases").click();
  await expect(rows("Leases")).toHaveCount(2);
  if (process.env.SCREENSHOTS) await review(page, "leases");
  await page.getByRole("button", { name: "Revoke 7fffffffffffffff" }).click();
  expect(await confirm(page, "Revoke")).toBe("supercluster lease revoke 7fffffffffffffff -t keyed -n default");
  await expect(rows("Leases")).toHaveText([/7ffffffffffffffe/]);

  // The command that the dialog shows has the same effect as its button.
  await page.goto(dev.url("keys?tenant=keyed&prefix=app/"));
  await expect(page.getByText("No key has this prefix")).toBeVisible();
  await page.getByRole("button", { name: "New key" }).click();
  await page.getByRole("dialog").getByLabel("Key", { exact: true }).fill("app/new");
  await page.getByRole("dialog").getByLabel("Value", { exact: true }).fill("-1");
  await expect(page.getByTestId("command")).toContainText("app/new -1");
  await dev.sh((await page.getByTestId("command").textContent())!);
  await page.getByRole("button", { name: "Save" }).click();
  await expect(page.getByRole("dialog").getByRole("alert")).toBeVisible(); // the key exists by now

  await page.goto("about:blank");
  await page.goto(dev.url(`keys?tenant=keyed#as=${await dev.token("key-reader", "keyed", "reader")}`));
  await expect(page.getByRole("link", { name: "Keys and locks" })).toBeVisible();
  const checked = page.waitForResponse((response) => !!response.request().postData()?.includes("app/new"));
  await page.getByRole("link", { name: "app/new" }).click();
  await checked;
  await expect(page.getByTestId("value")).toHaveText("-1");
  await expect(page.getByRole("main").getByRole("button")).toHaveText(["Download"]);
});
