import type { MessageInitShape as Init } from "@bufbuild/protobuf";

import type { Pool } from "../calls/pool.js";
import { prepare } from "../calls/requests.js";
import { bind, type Service } from "../calls/service.js";
import { type Cursor, resumable, retriesAfterPolicyChange } from "../calls/stream.js";
import * as pb from "../generated/eunoe/desk/v1/desk_pb.js";
import { type Items, items } from "../pages.js";

/** The inbox, search, assignment, labels and read markers. */
export interface Desk extends Service<typeof pb.DeskService, "watchInbox"> {
  /** Yields the entries of every page, newest activity first. */
  readonly inbox: Items<Init<typeof pb.ListInboxRequestSchema>, pb.InboxEntry>;
  /** Yields the hits of every page, newest first. */
  readonly search: Items<Init<typeof pb.SearchMessagesRequestSchema>, pb.SearchHit>;
  /**
   * Yields the changes after the `position` of a page of `listInbox`. Without one, it starts at the first
   * read. A change may be repeated after a reconnection. An idle inbox yields responses without changes.
   */
  readonly watch: Items<Init<typeof pb.WatchInboxRequestSchema>, pb.WatchInboxResponse>;
}

export function bindDesk(pool: Pool): Desk {
  const rpcs = bind(pool, pb.DeskService, ["watchInbox"]);
  return {
    ...rpcs,
    inbox: items(rpcs.listInbox, (page) => page.entries),
    search: items(rpcs.searchMessages, (page) => page.hits),
    watch(request, options) {
      const cursor = inboxCursor(prepare(pb.WatchInboxRequestSchema, request, pool.tenant));
      return resumable(pool, pb.DeskService.method.watchInbox, cursor, options);
    },
  };
}

function inboxCursor(request: pb.WatchInboxRequest): Cursor<pb.WatchInboxRequest, pb.WatchInboxResponse> {
  let isOpening = true;
  return {
    request() {
      isOpening = true;
      return request;
    },
    accept({ entries, updates, removedIds, erasedIds, reload, position }) {
      if (position !== "") request.position = position;
      const changes = entries.length + updates.length + removedIds.length + erasedIds.length;
      const isGreeting = isOpening && !reload && changes === 0;
      isOpening = false;
      // If the empty first response were progress, a stream that always fails after it would never end.
      return isGreeting ? "ignore" : "deliver";
    },
    retries: retriesAfterPolicyChange,
  };
}
