// Reads a number of messages backward, with the annotations that lie between them.
import type { CallOptions } from "../calls/settings.js";
import { present } from "../error.js";
import { type ListMessagesResponse, type Message, Order } from "../generated/eunoe/chat/v1/chat_pb.js";
import { pages } from "../pages.js";
import type { Chat } from "../services/chat.js";
import type { Feed, Page } from "./feed.js";

const PAGE_SIZE_MAX = 1_000;
/** After this many pages, one message is enough. */
const PAGES_MAX = 10;

/** Returns the rows from `fromSeq`, or from the last one, back to the `count`th that is no annotation. */
export async function readBackward(
  { chat, target }: Feed,
  count: number,
  fromSeq: bigint | undefined,
  options: CallOptions,
): Promise<Page> {
  const messages: Message[] = [];
  let headSeq: bigint | undefined;
  let found = 0;
  let pageSize = Math.min(count, PAGE_SIZE_MAX);
  for (let number = 1; ; number++) {
    const oldest = messages.at(-1);
    const from = oldest ? oldest.seq - 1n : fromSeq;
    const start = from === undefined ? undefined : ({ case: "fromSeq", value: from } as const);
    const page = await firstPage(chat, { ...target, order: Order.BACKWARD, start, pageSize }, options);
    headSeq ??= page.headSeq;
    for (const message of page.messages) {
      if (found === count) return { messages, headSeq, hasMore: true };
      messages.push(message);
      if (message.annotation === undefined) found++;
    }
    const hasMore = page.nextPageToken !== "";
    if (!hasMore || found === count || (found > 0 && number >= PAGES_MAX)) return { messages, headSeq, hasMore };
    pageSize = Math.min(4 * pageSize, PAGE_SIZE_MAX);
  }
}

/** Skips empty pages. A page's token is of no use for the next read, which has another size. */
async function firstPage(
  chat: Chat,
  request: Parameters<Chat["listMessages"]>[0],
  options: CallOptions,
): Promise<ListMessagesResponse> {
  let last;
  for await (last of pages(chat.listMessages, request, options)) if (last.messages.length > 0) break;
  return present(last);
}
