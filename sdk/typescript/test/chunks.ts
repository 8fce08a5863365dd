// A model's stream that a test feeds, and the requests that a page's client has made.
import { ReadableStream, type ReadableStreamDefaultController } from "node:stream/web";

import { type DescMessage, fromBinary } from "@bufbuild/protobuf";

export function chunkSource() {
  let controller!: ReadableStreamDefaultController<string>;
  const chunks = new ReadableStream<string>({ start: (it) => void (controller = it) });
  const iterator = chunks[Symbol.asyncIterator]();
  const source = {
    isClosed: false,
    write: (text: string) => controller.enqueue(text),
    end: () => controller.close(),
    fail: (error: Error) => controller.error(error),
    [Symbol.asyncIterator]: (): AsyncIterator<string> => ({
      next: () => iterator.next(),
      return() {
        source.isClosed = true;
        return iterator.return!();
      },
    }),
  };
  return source;
}

/** Decodes the first message of a gRPC-Web request. */
export async function requestOf<Schema extends DescMessage>(schema: Schema, { body }: RequestInit) {
  return fromBinary(schema, new Uint8Array(await new Response(body).arrayBuffer(), 5));
}
