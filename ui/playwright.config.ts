import { defineConfig } from "@playwright/test";
import { chromiumOptions } from "./tests/chromium";

export default defineConfig({
  testDir: "tests",
  // One worker shares its servers and its browser between all tests.
  workers: 1,
  timeout: 120_000,
  expect: { timeout: 20_000 },
  forbidOnly: true,
  reporter: "list",
  use: { viewport: { width: 1360, height: 860 }, actionTimeout: 30_000, launchOptions: chromiumOptions() },
});
