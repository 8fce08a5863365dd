// Import `test` and `expect` from here. Every page of a test is watched for faults.
import { type BrowserContext, test as base, expect, type Page } from "@playwright/test";

import { watchForFaults } from "./audit.js";
import { Stack } from "./stack.js";

export { audit } from "./audit.js";
export { expect };

interface Fixtures {
  /** Opens a URL in a browser profile of its own, as another person would. */
  open: (url: string) => Promise<Page>;
  faults: string[];
}

export const test = base.extend<Fixtures, { stack: Stack }>({
  stack: [
    // eslint-disable-next-line no-empty-pattern -- Playwright reads a fixture's dependencies from this pattern.
    async ({}, use) => {
      const stack = await Stack.start();
      await use(stack);
      await stack.stop();
    },
    { scope: "worker", timeout: 180_000 },
  ],
  // eslint-disable-next-line no-empty-pattern -- As above.
  faults: async ({}, use) => {
    const faults: string[] = [];
    await use(faults);
    expect(faults).toEqual([]);
  },
  page: async ({ page, faults }, use) => {
    watchForFaults(page, faults);
    await use(page);
  },
  open: async ({ browser, faults, stack }, use) => {
    const contexts: BrowserContext[] = [];
    await use(async (url) => {
      const context = await browser.newContext();
      contexts.push(context);
      const page = await context.newPage();
      const isExample = [stack.shopUrl, stack.deskUrl("Alex")].some((it) => new URL(it).origin === new URL(url).origin);
      watchForFaults(page, faults, isExample ? await stack.nodeUrls() : []);
      await page.goto(url);
      return page;
    });
    for (const context of contexts) await context.close();
  },
});
