// Builds dist. `npm install DIRECTORY` runs this script without installing the devDependencies, so
// it installs them first if the compiler is missing.
import { spawnSync } from "node:child_process";
import { existsSync } from "node:fs";
import { fileURLToPath } from "node:url";

const root = fileURLToPath(new URL("..", import.meta.url));
const compiler = fileURLToPath(new URL("../node_modules/typescript/bin/tsc", import.meta.url));

function run(command, args, options) {
  // Standard output belongs to the npm command that runs this script, such as `npm pack --json`.
  const { status, error } = spawnSync(command, args, { cwd: root, stdio: ["ignore", 2, 2], ...options });
  if (status !== 0) {
    console.error(`cannot build supercluster: run "npm ci" in ${root}`, error?.message ?? "");
    process.exit(1);
  }
}

if (!existsSync(compiler)) {
  // These settings of the outer command describe the application, not this package.
  const outer =
    /^npm_config_(global|location|prefix|local_prefix|workspaces?|dry_run|package_lock.*|omit|allow_scripts)$/i;
  const env = Object.fromEntries(Object.entries(process.env).filter(([name]) => !outer.test(name)));
  const args = ["ci", "--include=dev", "--ignore-scripts", "--prefer-offline", "--no-audit", "--no-fund"];
  run("npm", args, { env, shell: process.platform === "win32" });
}
run(process.execPath, [compiler]);
