// Measures the service list with 10,000 services: `make bench BENCH=ui`. It fails on a wrong count,
// and never on a duration. RUNS sets the number of page loads.
import { readFileSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { setTimeout as sleep } from "node:timers/promises";
import { gzipSync } from "node:zlib";
import { expect, test, type Browser, type Page } from "@playwright/test";
import { Server } from "../tests/server";

const services = 10_000;
const runs = Number(process.env.RUNS ?? 5);
const nameOf = (i: number): string => `svc-${String(i).padStart(5, "0")}`;

let written = 0;

/** Each instance has another weight than the one before, so that registering it again is a change. */
function instanceOf(service: string, port: number) {
  const weight = 1 + (++written % 997);
  return { service, address: "192.0.2.1", port, zone: "a", weight, tags: ["v1", `team-${port % 20}`] };
}

async function register(server: Server, service: string, port: number): Promise<void> {
  const body = JSON.stringify({ instance: instanceOf(service, port) });
  const response = await fetch(new URL("/api/v1/instances", server.url()), { method: "POST", body });
  expect(response.status, await response.text()).toBe(200);
}

async function populate(server: Server): Promise<void> {
  const document = (i: number): string => JSON.stringify({ kind: "instance", ...instanceOf(nameOf(i), 1000 + i) });
  const documents = Array.from({ length: services }, (_, i) => document(i));
  writeFileSync(join(server.dir, "services.yaml"), documents.join("\n---\n"));
  await server.sh("supercluster apply -f services.yaml --timeout 5m");
}

/** Runs in the page. `painted` resolves to the time of the frame in which a selector first matches. */
function installProbe(): void {
  window.painted = (selector) =>
    new Promise((resolve) => {
      const look = () =>
        document.querySelector(selector) ? setTimeout(() => resolve(performance.now())) : requestAnimationFrame(look);
      requestAnimationFrame(look);
    });
  window.firstRows = window.painted("table[aria-rowcount] a");
  window.allRows = window.painted(`table[aria-rowcount="10001"]`);
}

/** Returns the time from an input event until the table shows a number of rows. */
function filter(page: Page, text: string, rows: number): Promise<number> {
  return page.evaluate(
    async ([text, rows]) => {
      const input = document.querySelector<HTMLInputElement>("main input[type=search]")!;
      const start = performance.now();
      input.value = text;
      input.dispatchEvent(new InputEvent("input", { bubbles: true }));
      return (await window.painted(`table[aria-rowcount="${rows + 1}"]`)) - start;
    },
    [text, rows] as const,
  );
}

async function slowestFilter(page: Page): Promise<number> {
  let slowest = 0;
  for (const [text, rows] of [
    ["99", 280],
    ["svc-01", 1000],
    ["svc-09999", 1],
    ["", services],
  ] as const) {
    slowest = Math.max(slowest, await filter(page, text, rows));
  }
  return slowest;
}

/** Takes a measurement while instances of one service after another are registered again. */
async function underLoad(server: Server, measurement: () => Promise<number>): Promise<number> {
  const result = sleep(1000).then(measurement);
  let done = false;
  const writes = (async () => {
    for (let i = 0; !done; i++)
      await Promise.all([register(server, nameOf(i % services), 1000 + (i % services)), sleep(5)]);
  })();
  await Promise.all([result.finally(() => (done = true)), writes]);
  return result;
}

/** Returns the time from sending a registration until the list shows it, and then undoes it. */
async function change(page: Page, server: Server): Promise<number> {
  const start = performance.now();
  await Promise.all([page.evaluate(() => window.painted("a[title=added]")), register(server, "added", 80)]);
  const elapsed = performance.now() - start;
  await server.sh("supercluster service deregister added 192.0.2.1-80");
  await expect(page.locator("a[title=added]")).toHaveCount(0);
  return elapsed;
}

/** Returns the megabytes of the page's heaps, and the private memory of the largest renderer on Linux. */
async function memory(browser: Browser, page: Page): Promise<{ heap: number; renderer: number }> {
  const session = await page.context().newCDPSession(page);
  await session.send("HeapProfiler.collectGarbage");
  const { usedSize, embedderHeapUsedSize, backingStorageSize } = await session.send("Runtime.getHeapUsage");
  const { processInfo } = await (await browser.newBrowserCDPSession()).send("SystemInfo.getProcessInfo");
  const privateBytes = ({ id }: { id: number }): number =>
    process.platform === "linux"
      ? 1024 * Number(/RssAnon:\s*(\d+)/.exec(readFileSync(`/proc/${id}/status`, "utf8"))?.[1])
      : NaN;
  const renderer = Math.max(...processInfo.filter(({ type }) => type === "renderer").map(privateBytes));
  return { heap: (usedSize + embedderHeapUsedSize + backingStorageSize) / 1e6, renderer: renderer / 1e6 };
}

/** Loads the list with an empty cache, and returns each figure with its unit and target. */
async function measure(browser: Browser, server: Server): Promise<[string, number, string, number?][]> {
  const context = await browser.newContext({ viewport: { width: 1360, height: 860 } });
  await context.addInitScript(installProbe);
  const page = await context.newPage();
  const files: string[] = [];
  page.on("request", (request) => void (request.url().startsWith(server.url()) && files.push(request.url())));
  await page.goto(server.url("services"), { waitUntil: "commit" });
  const [firstRows, allRows] = await page.evaluate(() => Promise.all([window.firstRows, window.allRows]));

  const idle = await slowestFilter(page);
  const busy = await underLoad(server, () => slowestFilter(page));
  const changed = await change(page, server);
  const { heap, renderer } = await memory(browser, page);
  await context.close();

  let gzipped = 0;
  for (const url of new Set(files)) gzipped += gzipSync(await (await fetch(url)).arrayBuffer()).length;
  return [
    ["first rows", firstRows, "ms", 1000],
    ["whole list", allRows, "ms"],
    ["slowest of 4 filters", idle, "ms", 100],
    ["the same during up to 200 writes a second", busy, "ms", 100],
    ["write until shown", changed, "ms", 1000],
    ["heap of the page", heap, "MB", 100],
    ["private memory of the renderer", renderer, "MB", 100],
    ["first page, gzipped", gzipped / 1000, "kB", 150],
  ];
}

test("10,000 services", async ({ browser }) => {
  const server = await Server.dev();
  try {
    await populate(server);
    const all = [];
    for (let i = 0; i < runs; i++) all.push(await measure(browser, server));
    console.log(`Chromium ${browser.version()}, ${services} services, ${runs} runs\n`);
    console.log("| Figure | Median | Worst | Target |\n|---|---|---|---|");
    for (const [i, [name, , unit, target]] of all[0].entries()) {
      const values = all.map((run) => Math.round(run[i][1])).sort((a, b) => a - b);
      const median = values[runs >> 1];
      const verdict = target ? `${target} ${unit}${median > target ? ", not met" : ""}` : "";
      console.log(`| ${name} | ${median} ${unit} | ${values.at(-1)} ${unit} | ${verdict} |`);
    }
  } finally {
    await server.close();
  }
});

declare global {
  interface Window {
    painted(selector: string): Promise<number>;
    firstRows: Promise<number>;
    allRows: Promise<number>;
  }
}
