// Hooks that connect asynchronous work to a component.
import { EunoeError } from "@eunoe/client/browser";
import { useEffect, useRef, useState } from "preact/hooks";

import { causeOf } from "./session.js";

const RETRY_MS = 2_000;

export const OFFLINE = "No connection. Trying again…";

export interface Live {
  /** Whether the last attempt failed, and another follows. */
  isOffline: boolean;
  /** Why the task cannot continue. */
  refusal?: EunoeError;
}

/**
 * Runs a task until the component is removed or a dependency changes. The SDK retries for 30 seconds, and this
 * hook restarts the task after longer outages. The task calls `connected` once it has reached a node.
 */
export function useLive(
  task: (signal: AbortSignal, connected: () => void) => Promise<void>,
  keys: unknown[],
): Live {
  const [live, setLive] = useState<Live>({ isOffline: false });
  useEffect(() => {
    const controller = new AbortController();
    const { signal } = controller;
    const connected = (): void => setLive({ isOffline: false });
    const attempt = (): void => {
      if (signal.aborted) return;
      task(signal, connected).catch((error: unknown) => {
        if (signal.aborted) return;
        if (isFinal(error)) return setLive({ isOffline: false, refusal: error });
        setLive({ isOffline: true });
        setTimeout(attempt, RETRY_MS);
      });
    };
    connected();
    attempt();
    return () => controller.abort();
  }, keys);
  return live;
}

function isFinal(error: unknown): error is EunoeError {
  return (
    error instanceof EunoeError && error.fromNode && !error.retryable && error.code !== "UNAUTHENTICATED"
  );
}

export interface Action {
  isBusy: boolean;
  /** Why the last run failed. */
  problem: string | undefined;
  /** Does nothing while an earlier run is in progress. */
  run: (work: () => Promise<void>) => void;
}

/** The state of what a button starts. */
export function useAction(): Action {
  const isRunning = useRef(false);
  const [isBusy, setBusy] = useState(false);
  const [problem, setProblem] = useState<string>();
  const run = (work: () => Promise<void>): void => {
    if (isRunning.current) return;
    setBusy((isRunning.current = true));
    setProblem(undefined);
    void work()
      .catch((error: unknown) => setProblem(`That failed: ${causeOf(error)}.`))
      .finally(() => setBusy((isRunning.current = false)));
  };
  return { isBusy, problem, run };
}
