import { acting, actorOf } from "./calls/actor.js";
import type { Pool } from "./calls/pool.js";
import { newRequestId } from "./calls/requests.js";
import { bind, type Service } from "./calls/service.js";
import type { CallOptions } from "./calls/settings.js";
import { withToken } from "./calls/temporary.js";
import { type Change, changes, type ChangesOptions } from "./conversation/changes.js";
import { type ConsentOptions, giveConsent } from "./conversation/consent.js";
import { OpenConversation } from "./conversation/conversation.js";
import { Hub } from "./conversation/hub.js";
import {
  type ConversationOptions,
  type Deferral,
  findDeferral,
  findOrCreate,
  findOwnTicket,
} from "./conversation/open.js";
import { type PlainSummary, summaries, type SummaryOptions } from "./conversation/summaries.js";
import { BreachService } from "./generated/eunoe/accountability/v1/breach_pb.js";
import { DocumentService } from "./generated/eunoe/accountability/v1/document_pb.js";
import { LedgerService } from "./generated/eunoe/accountability/v1/ledger_pb.js";
import { RecipientService } from "./generated/eunoe/accountability/v1/recipient_pb.js";
import { ReportService } from "./generated/eunoe/accountability/v1/report_pb.js";
import { AuditService } from "./generated/eunoe/audit/v1/audit_pb.js";
import type { Conversation } from "./generated/eunoe/chat/v1/chat_pb.js";
import { ClusterService } from "./generated/eunoe/cluster/v1/cluster_pb.js";
import { PolicyService } from "./generated/eunoe/policy/v1/policy_pb.js";
import { CaseService } from "./generated/eunoe/rights/v1/case_pb.js";
import { ConsentService } from "./generated/eunoe/rights/v1/consent_pb.js";
import { HoldService } from "./generated/eunoe/rights/v1/hold_pb.js";
import { MoveService } from "./generated/eunoe/rights/v1/move_pb.js";
import { visitor } from "./input.js";
import { bindChat, type Chat } from "./services/chat.js";
import { bindDesk, type Desk } from "./services/desk.js";
import { bindErasures, type Erasures } from "./services/erasure.js";
import { bindSubjects, type Subjects } from "./services/subjects.js";

/** A client for one cluster and one tenant, acting in one role. Calls fail with an `EunoeError`. */
export interface Client {
  /** The tenant (data controller) that the client sets in every request. */
  readonly tenant: string;
  readonly chat: Chat;
  readonly desk: Desk;
  readonly erasures: Erasures;
  /** Notices and consent. */
  readonly consents: Service<typeof ConsentService>;
  readonly subjects: Subjects;
  readonly cases: Service<typeof CaseService>;
  readonly holds: Service<typeof HoldService>;
  readonly moves: Service<typeof MoveService>;
  readonly policies: Service<typeof PolicyService>;
  readonly recipients: Service<typeof RecipientService>;
  readonly ledger: Service<typeof LedgerService>;
  readonly breaches: Service<typeof BreachService>;
  readonly documents: Service<typeof DocumentService>;
  readonly reports: Service<typeof ReportService>;
  readonly audit: Service<typeof AuditService>;
  readonly cluster: Service<typeof ClusterService>;
  /** Opens or creates a conversation, and returns an object that sends and follows its messages. */
  conversation(settings: ConversationOptions, options?: CallOptions): Promise<OpenConversation>;
  /** Records the notice as shown, and a consent even after a withdrawal. Call it only when the person has just agreed. */
  consent(settings: ConsentOptions, options?: CallOptions): Promise<void>;
  /** Yields a person's conversations with previews and unread counts, newest activity first. One call gets 50. */
  summaries(settings: SummaryOptions, options?: CallOptions): AsyncGenerator<PlainSummary, void>;
  /** Yields the tenant's new, edited, removed and restored messages at least once (role platform). */
  changes(settings: ChangesOptions, options?: CallOptions): AsyncGenerator<Change, void>;
  /** Cancels all calls and streams, and closes the connections. */
  close(): void;
}

const POOL = Symbol("pool");

type PooledClient = Client & { [POOL]?: Pool };

/** A program's own imitation of a client has none. */
export function poolOf(client: PooledClient): Pool | undefined {
  return client[POOL];
}

export function createClient(pool: Pool): Client {
  const hub = new Hub(pool);
  const client: PooledClient = {
    [POOL]: pool,
    tenant: pool.tenant,
    chat: bindChat(pool),
    desk: bindDesk(pool),
    erasures: bindErasures(pool),
    consents: bind(pool, ConsentService),
    subjects: bindSubjects(pool),
    cases: bind(pool, CaseService),
    holds: bind(pool, HoldService),
    moves: bind(pool, MoveService),
    policies: bind(pool, PolicyService),
    recipients: bind(pool, RecipientService),
    ledger: bind(pool, LedgerService),
    breaches: bind(pool, BreachService),
    documents: bind(pool, DocumentService),
    reports: bind(pool, ReportService),
    audit: bind(pool, AuditService),
    cluster: bind(pool, ClusterService),
    async conversation(settings, given) {
      const options = acting(given);
      const open = async (): Promise<Conversation | Deferral> =>
        (await findDeferral(client, settings, options)) ?? findOrCreate(client, settings, options);
      const found = await withToken(pool, open, options);
      const own =
        "id" in found && (await withToken(pool, () => findOwnTicket(client, found, settings, options), options));
      const author = own && settings.author ? visitor(settings.author.subject) : settings.author;
      return new OpenConversation(client, hub, own || found, { ...settings, author }, actorOf(options).person);
    },
    async consent(settings, given) {
      const options = acting(given);
      const requestId = newRequestId();
      return withToken(pool, () => giveConsent(client, settings, options, requestId), options);
    },
    summaries: (settings, options) => summaries(client.desk, settings, options),
    changes: (settings, options) => changes(pool, settings, options),
    close() {
      pool.close();
    },
  };
  return client;
}
