import { existsSync } from "node:fs";
import { delimiter, join } from "node:path";

/** Finds the browser in CHROMIUM or on PATH. Playwright's own download is not used. */
export function chromiumOptions() {
  const names = ["chromium", "chromium-browser", "google-chrome"];
  const onPath = (process.env.PATH ?? "").split(delimiter).flatMap((dir) => names.map((name) => join(dir, name)));
  const executablePath = process.env.CHROMIUM ?? onPath.find((path) => existsSync(path));
  if (!executablePath) throw new Error("Chromium is missing. Run 'apt-get install chromium', or set CHROMIUM.");
  return { executablePath, args: ["--disable-gpu", "--disable-quic"] };
}
