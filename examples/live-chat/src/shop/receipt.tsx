// Follows the visitor's erasure, and offers its receipt. Each stage is shown only once Eunoe reports it.
import { ErasureState } from "@eunoe/client/browser";
import type { VNode } from "preact";
import { useState } from "preact/hooks";

import { Icon, Problem, ViewHeading } from "../browser/elements.js";
import { save } from "../browser/files.js";
import type { Session } from "../browser/session.js";
import { OFFLINE, useLive } from "../browser/tasks.js";
import type { OwnErasure } from "./storage.js";

const STAGES = [
  { state: ErasureState.FENCED, text: "Your data is no longer served" },
  { state: ErasureState.REKEYED, text: "The erasure is irreversible" },
  { state: ErasureState.DESTROYED, text: "The keys to your data are destroyed" },
];

interface Props {
  session: Session;
  erasure: OwnErasure;
  onDone: (hasSucceeded: boolean) => void;
}

export function Receipt({ session: { client }, erasure, onDone }: Props): VNode {
  const [state, setState] = useState(ErasureState.FENCED);
  const [receipt, setReceipt] = useState<string>();
  const { isOffline, refusal } = useLive(
    async (signal, connected) => {
      for await (const progress of client.erasures.watch(erasure, { signal })) {
        connected();
        setState(progress.state);
        if (progress.state !== ErasureState.DESTROYED) continue;
        return setReceipt((await client.erasures.getReceipt(erasure, { signal })).receipt);
      }
    },
    [erasure],
  );
  const isCancelled = state > ErasureState.DESTROYED;
  const failure = isCancelled ? "We cancelled the erasure. Please contact us." : refusal?.message;
  return (
    <div class="view stack">
      <ViewHeading>{receipt ? "Your data is erased" : "Erasing your data"}</ViewHeading>
      <ol class="stages" aria-live="polite" hidden={isCancelled}>
        {STAGES.map((stage) => (
          <li key={stage.state} class={state >= stage.state ? "reached" : ""}>
            <Icon name="check" />
            <span class="unseen">{state >= stage.state ? "Done: " : "Waiting: "}</span>
            {stage.text}
          </li>
        ))}
      </ol>
      <Problem text={failure ?? (isOffline && OFFLINE)} />
      {failure && <button onClick={() => onDone(false)}>Back to chat</button>}
      {!receipt && !failure && <p>Your receipt appears here. You can close this page and return later.</p>}
      {receipt && (
        <>
          <p>
            In the receipt, our servers attest that your key was destroyed. It names no person, and cannot
            prove that no copy was made earlier. The ticket links it to you, so keep that private.
          </p>
          <button class="primary" onClick={() => save("erasure.eunoe-receipt", [receipt])}>
            Download receipt
          </button>
          <button onClick={() => save("erasure.ticket", [erasure.ticket])}>Download ticket</button>
          <p class="hint">Download both first: this browser forgets them when you finish.</p>
          <button onClick={() => onDone(true)}>Finish</button>
        </>
      )}
    </div>
  );
}
