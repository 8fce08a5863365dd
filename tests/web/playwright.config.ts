import { defineConfig } from "@playwright/test";

export default defineConfig({
  outputDir: "results",
  // The tests share one cluster, and one of them kills a node. After a failure, a new cluster is started.
  workers: 1,
  forbidOnly: true,
  timeout: 300_000,
  expect: { timeout: 60_000 },
  reporter: [["list"], ["./support/summary.ts"]],
  use: {
    launchOptions: { executablePath: process.env.EUNOE_CHROMIUM },
    viewport: { width: 1280, height: 800 },
    locale: "en-GB",
    actionTimeout: 60_000,
    screenshot: "only-on-failure",
  },
});
