// Builds dist. `npm install DIRECTORY` runs this script without installing the devDependencies, so
// it first installs those that the build requires, at the versions of the lock file.
import { execFileSync } from "node:child_process";
import { cpSync, existsSync, mkdtempSync, readFileSync, rmSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { basename, join } from "node:path";
import { fileURLToPath } from "node:url";

const BUILD_DEPENDENCIES = ["typescript", "@types/node", "@openfeature/core", "@openfeature/server-sdk"];

/** These settings of the outer npm command describe the application, not the build. */
const OUTER = /^npm_config_(global|location|(local_)?prefix|workspaces?|dry_run|package_lock.*|allow_scripts)$/i;

const root = fileURLToPath(new URL("..", import.meta.url));
const modules = join(root, "node_modules");

// Standard output belongs to the outer command, such as `npm pack --json`.
const stdio = ["ignore", 2, 2];

function installBuildDependencies(directory) {
  const { devDependencies } = JSON.parse(readFileSync(join(root, "package.json"), "utf8"));
  const dependencies = Object.fromEntries(BUILD_DEPENDENCIES.map((name) => [name, devDependencies[name]]));
  writeFileSync(join(directory, "package.json"), JSON.stringify({ private: true, dependencies }));
  cpSync(join(root, "package-lock.json"), join(directory, "package-lock.json"));
  const env = Object.fromEntries(Object.entries(process.env).filter(([name]) => !OUTER.test(name)));
  const args = ["install", "--ignore-scripts", "--prefer-offline", "--no-audit", "--no-fund"];
  execFileSync("npm", args, { cwd: directory, env, stdio, shell: process.platform === "win32" });
  // Leaves out .bin, and the hidden lock file that would mark this partial installation as complete.
  const filter = (path) => !basename(path).startsWith(".");
  cpSync(join(directory, "node_modules"), modules, { recursive: true, filter });
}

if (!BUILD_DEPENDENCIES.every((name) => existsSync(join(modules, name)))) {
  const directory = mkdtempSync(join(tmpdir(), "supercluster-build-"));
  try {
    installBuildDependencies(directory);
  } finally {
    rmSync(directory, { recursive: true, force: true });
  }
}
// `npm run build` checks the types. Skipping that here shortens every installation.
execFileSync(process.execPath, [join(modules, "typescript/bin/tsc"), "--noCheck"], { cwd: root, stdio });
