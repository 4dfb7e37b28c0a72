// Installs the package in each supported way, from a copy without node_modules and dist, and runs
// the example against a real server.
import assert from "node:assert/strict";
import { execFile } from "node:child_process";
import { cpSync, mkdirSync, rmSync, symlinkSync, writeFileSync } from "node:fs";
import { basename, join } from "node:path";
import { test } from "node:test";
import { fileURLToPath } from "node:url";
import { promisify } from "node:util";
import { defer, directory } from "./support/fixtures.mjs";
import { startRegion } from "./support/region.mjs";

const root = fileURLToPath(new URL("..", import.meta.url));
const run = async (cwd, command, ...args) => (await promisify(execFile)(command, args, { cwd })).stdout;
const OUTPUT = "max: 5\nmax after the change: 10\ncheckout: false\ncart: at most 10 items\n";

const TYPED = `
import { OpenFeature } from "@openfeature/server-sdk";
import { Client } from "supercluster";
import { SuperClusterProvider } from "supercluster/openfeature";
const client = new Client("http://127.0.0.1:8500");
OpenFeature.setProvider(new SuperClusterProvider(client));
export const max: number = (await client.watch("a", { default: { max: 1 } })).get().max;
export const url: URL = (await client.watchLayers({ defaults: {} }, { decode: (v) => new URL(String(v)) })).get();
export const port: number = (await client.watchLayers({ defaults: { port: 1 }, shared: "a" })).get().port;
// @ts-expect-error The value has the type that decode returns.
export const text: string = (await client.watch("a", { decode: Number })).get();
`;

test("the package installs and runs", async (t) => {
  const work = directory(t);
  const source = join(work, "source");
  cpSync(root, source, { recursive: true, filter: (path) => !["node_modules", "dist"].includes(basename(path)) });
  const region = await startRegion();
  defer(t, () => region.close());

  async function install(name, ...args) {
    const project = join(work, name);
    mkdirSync(project);
    writeFileSync(join(project, "package.json"), '{"private": true}');
    await run(project, "npm", "install", "--prefer-offline", "--no-audit", "--no-fund", ...args);
    cpSync(join(root, "examples/shop.mjs"), join(project, "shop.mjs"));
    assert.equal(await run(project, process.execPath, "shop.mjs", region.url), OUTPUT, name);
    return project;
  }

  await install("linked", "--omit=dev", source);
  rmSync(join(source, "dist"), { recursive: true });
  await install("copied", "--install-links", source);
  const [{ filename }] = JSON.parse(await run(source, "npm", "pack", "--json", "--ignore-scripts"));
  const project = await install("archive", join(source, filename));

  for (const scope of ["@types", "@openfeature"])
    symlinkSync(join(root, "node_modules", scope), join(project, "node_modules", scope));
  writeFileSync(join(project, "typed.mts"), TYPED);
  const options = "--noEmit --strict --skipLibCheck --module nodenext --types node --lib es2025 typed.mts".split(" ");
  await run(project, process.execPath, join(root, "node_modules/typescript/bin/tsc"), ...options);
});
