import { defineConfig } from "@playwright/test";

import tests from "./playwright.config.js";

export default defineConfig(tests, { testMatch: "screenshot.ts", use: { deviceScaleFactor: 1.5 } });
