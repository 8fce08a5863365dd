// The checks that every page, state and dialog must pass.
import { join } from "node:path";

import { AxeBuilder } from "@axe-core/playwright";
import { expect, type Page } from "@playwright/test";

export const DESKTOP = { width: 1280, height: 800 };
export const PHONE = { width: 360, height: 720 };

/**
 * Fails if axe-core reports any violation or the page scrolls sideways, at desktop and at phone width. If
 * EUNOE_SCREENSHOTS names a directory, it saves `NAME-desktop.png` and `NAME-phone.png` there.
 */
export async function audit(page: Page, name: string) {
  const original = page.viewportSize()!;
  for (const [device, size] of Object.entries({ desktop: DESKTOP, phone: PHONE })) {
    await page.setViewportSize(size);
    const directory = process.env.EUNOE_SCREENSHOTS;
    if (directory) await page.screenshot({ path: join(directory, `${name}-${device}.png`), fullPage: true });
    // The other mode opens a page for each run, and is needed only for frames.
    const { violations } = await new AxeBuilder({ page }).setLegacyMode().analyze();
    const found = violations.flatMap(({ id, nodes }) => nodes.map(({ html }) => `${id}: ${html}`));
    expect(found, `${name} on a ${device}`).toEqual([]);
    const width = await page.evaluate(() => document.documentElement.scrollWidth);
    expect(width, `the width of ${name} on a ${device}`).toBeLessThanOrEqual(size.width);
  }
  await page.setViewportSize(original);
}

/** Records a page's uncaught errors, script dialogs, blocked content and requests to origins other than `nodes`. */
export function watchForFaults(page: Page, faults: string[], nodes: string[] = []) {
  page.on("pageerror", (error) => faults.push(`uncaught: ${error.message}`));
  page.on("dialog", (dialog) => {
    faults.push(`script dialog: ${dialog.message()}`);
    void dialog.dismiss();
  });
  page.on("console", (message) => {
    if (message.text().includes("Content Security Policy")) faults.push(message.text());
  });
  page.on("request", (request) => {
    const isForeign = ![new URL(page.url()).origin, ...nodes].includes(new URL(request.url()).origin);
    if (isForeign && !request.isNavigationRequest())
      faults.push(`request to another origin: ${request.url()}`);
  });
}
