import { expect, test } from "./fixtures";

test("a service lists the policies of the gateways and listeners that lead to it", async ({ page, dev }) => {
  await dev.sh("supercluster namespace create gated");
  const policy = (name: string, target: string) =>
    `{kind: telemetry, name: ${name}, target: {${target}}, access_log: {format: json}}`;
  const documents = [
    "{kind: service, name: web}",
    "{kind: service, name: db}",
    "{kind: route, name: web, hosts: [a.example], service: web, listeners: [public]}",
    "{kind: gateway, name: edge, listeners: [{name: public, port: 8080}, {name: private, port: 8081}]}",
    "{kind: gateway, name: data, listeners: [{name: sql, port: 5432, protocol: tcp, forward: [{service: db}]}]}",
    ...["edge", "data"].map((name) => policy(name, `kind: gateway, name: ${name}`)),
    ...["public", "private"].map((name) => policy(name, `kind: listener, gateway: edge, name: ${name}`)),
  ];
  await dev.apply(documents.join("\n---\n"), "-n gated");
  for (const [service, policies] of Object.entries({ web: ["public", "edge"], db: ["data"] })) {
    await page.goto(dev.url(`services/${service}?tab=policies&namespace=gated`));
    await expect(page.getByRole("table").getByRole("link")).toHaveText(policies);
  }
});

test("the check and the delivery of an intention follow the instances", async ({ page, dev }) => {
  const register = "supercluster service register db -n unenforced --address 127.0.0.1 --port 1";
  await dev.sh(`supercluster namespace create unenforced
    ${register}
    supercluster intention deny web db -n unenforced`);
  await page.goto(dev.url("mesh?tab=intentions&namespace=unenforced&source=web&destination=db"));
  const decision = page.getByRole("status", { name: "Decision" });
  await expect(decision).toContainText("nothing enforces");
  await dev.sh(`${register} --sidecar-port 2`);
  await expect(decision).not.toContainText("nothing enforces");

  // The tab stays selected in the other namespace.
  await page.goto(dev.url("proxies?tab=delivery"));
  await page.getByRole("combobox", { name: "Namespace" }).selectOption("unenforced");
  await expect(page.getByRole("row", { name: /web-db/ })).toContainText("confirmed by unenforced/db/127.0.0.1-1");
});
