import { acting } from "./calls/actor.js";
import type { CallOptions } from "./calls/settings.js";

/** Yields every page of a list call. A page may be empty although more follow. */
export async function* pages<Request extends { pageToken?: string }, Page extends { nextPageToken: string }>(
  list: (request: Request, options?: CallOptions) => Promise<Page>,
  request: NoInfer<Request>,
  options?: CallOptions,
): AsyncGenerator<Page, void> {
  const bound = acting(options);
  let next = request;
  do {
    const page = await list(next, bound);
    next = { ...next, pageToken: page.nextPageToken };
    yield page;
  } while (next.pageToken !== "");
}

/** A function that yields the items of every page. */
export type Items<Request, Item> = (request: Request, options?: CallOptions) => AsyncGenerator<Item, void>;

/** Turns a list call into a function that yields the items of every page. */
export function items<Request extends { pageToken?: string }, Page extends { nextPageToken: string }, Item>(
  list: (request: Request, options?: CallOptions) => Promise<Page>,
  select: (page: Page) => Item[],
): Items<Request, Item> {
  return async function* (request, options) {
    for await (const page of pages(list, request, options)) yield* select(page);
  };
}
