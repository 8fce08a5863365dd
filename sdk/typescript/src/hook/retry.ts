// How the hook waits out failures.
import { fromThrown } from "../calls/status.js";
import type { EunoeError } from "../error.js";

export const RETRY_MS = 2_000;

/** It ends early if `signal` is aborted. */
export function sleep(ms: number, signal?: AbortSignal): Promise<void> {
  return new Promise((resolve) => {
    const end = (): void => {
      clearTimeout(timer);
      signal?.removeEventListener("abort", end);
      resolve();
    };
    const timer = setTimeout(end, ms);
    signal?.addEventListener("abort", end);
  });
}

/** Repeats `work` until it succeeds, fails for good or `signal` is aborted. Failures go to `report` until then. */
export async function persist(
  work: () => Promise<void>,
  report: (error: EunoeError) => void,
  signal: AbortSignal,
): Promise<void> {
  do {
    try {
      return await work();
    } catch (thrown) {
      const error = fromThrown(thrown);
      if (signal.aborted) return;
      report(error);
      if (!error.retryable) return;
      await sleep(RETRY_MS, signal);
    }
  } while (!signal.aborted);
}
