// The panel in which a visitor downloads their data, withdraws consent, erases everything or opens their privacy page.
import type { VNode } from "preact";
import { useState } from "preact/hooks";

import { Confirmation, Problem, ViewHeading } from "../browser/elements.js";
import { useAction } from "../browser/tasks.js";
import { Notice } from "./notice.js";
import { downloadData, erase, openPrivacyPage, type ViewProps, type Visitor, withdraw } from "./visitor.js";

export function Privacy({ visitor, onChange }: ViewProps): VNode {
  const [asked, ask] = useState<"withdraw" | "erase">();
  const { isBusy, problem, run } = useAction();
  const hasConsent = visitor.consent === "given";
  return (
    <div class="view stack">
      <ViewHeading>Your privacy</ViewHeading>
      <section class="right">
        <p>
          Get your messages, files and consent records. For our internal notes too, write to{" "}
          {visitor.notice.facts?.controller?.contact}.
        </p>
        <button aria-disabled={isBusy} onClick={() => run(() => downloadData(visitor))}>
          Download my data
        </button>
        <Problem text={problem} />
      </section>
      <section class="right">
        <p role="status">
          {hasConsent
            ? "You agreed that we store this chat. You can withdraw that consent."
            : "You withdrew your consent, and we can no longer read your chat."}
        </p>
        <button aria-disabled={!hasConsent} onClick={() => hasConsent && ask("withdraw")}>
          Withdraw consent
        </button>
      </section>
      <section class="right">
        <p>Erase your chats and consent records, and get a receipt.</p>
        <button class="danger" onClick={() => ask("erase")}>
          Erase my data
        </button>
      </section>
      <PageLink visitor={visitor} />
      <details>
        <summary>Privacy notice</summary>
        <Notice {...visitor.notice} />
      </details>
      {asked === "withdraw" && (
        <Confirmation
          title="Withdraw your consent?"
          verb="Withdraw"
          isDestructive
          onConfirm={async () => onChange(await withdraw(visitor))}
          onClose={() => ask(undefined)}
        >
          <p>
            This chat ends, and its messages are erased. We keep the record of your consent and its
            withdrawal.
          </p>
        </Confirmation>
      )}
      {asked === "erase" && (
        <Confirmation
          title="Erase your data?"
          verb="Erase"
          isDestructive
          onConfirm={async () => onChange(await erase(visitor))}
          onClose={() => ask(undefined)}
        >
          <p>Your messages, files, name and consent records become unreadable. You cannot undo this.</p>
        </Confirmation>
      )}
    </div>
  );
}

function PageLink({ visitor }: { visitor: Visitor }): VNode | null {
  const { isBusy, problem, run } = useAction();
  const { consoleOrigin } = visitor.session;
  if (consoleOrigin === undefined) return null;
  return (
    <section class="right">
      <p>See who read your data. The page opens in a new tab, and works for an hour.</p>
      <button aria-disabled={isBusy} onClick={() => run(() => openPrivacyPage(visitor, consoleOrigin))}>
        Open my privacy page
      </button>
      <Problem text={problem} />
    </section>
  );
}
