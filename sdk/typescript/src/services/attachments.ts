// Uploads that are retried under one request id, and downloads that resume from the last offset.
import type { MessageInitShape } from "@bufbuild/protobuf";

import { Call } from "../calls/call.js";
import type { Pool } from "../calls/pool.js";
import { prepare } from "../calls/requests.js";
import { type CallOptions, TIMER_MS_MAX } from "../calls/settings.js";
import { resumable } from "../calls/stream.js";
import { EunoeError, interrupted, present } from "../error.js";
import {
  type AttachmentHeader,
  AttachmentHeaderSchema,
  ChatService,
  GetAttachmentRequestSchema,
  type GetAttachmentResponse,
  type PutAttachmentRequestSchema,
} from "../generated/eunoe/chat/v1/chat_pb.js";

const CHUNK_BYTES = 256 * 1024;
const ATTACHMENT_BYTES_MAX = 64 * 1024 * 1024;

/** Uploads `content`, and returns the id by which a part references it. */
export async function upload(
  pool: Pool,
  init: MessageInitShape<typeof AttachmentHeaderSchema>,
  content: Blob | Uint8Array,
  options?: CallOptions,
): Promise<string> {
  const size = content instanceof Uint8Array ? content.length : content.size;
  if (typeof size !== "number") throw unreadableContent("the content must be a Blob or a Uint8Array");
  if (size > ATTACHMENT_BYTES_MAX) {
    // A browser would read all of it before a node could refuse it.
    const description = "an attachment must not exceed 64 MiB";
    throw new EunoeError({ code: "INVALID_ARGUMENT", reason: "INVALID_FIELD", field: "size", description });
  }
  const blob = content instanceof Uint8Array ? new Blob([content as Uint8Array<ArrayBuffer>]) : content;
  const header = { ...prepare(AttachmentHeaderSchema, init, pool.tenant), size: BigInt(size) };
  const { conversationId, requestId } = header;
  const call = new Call(pool, options, { conversationId, requestId });
  const reached = { offset: 0 };
  try {
    for (;;) {
      try {
        return await attempt(pool, call, header, blob, reached);
      } catch (error) {
        await call.recover(error);
      }
    }
  } finally {
    call.end();
  }
}

function unreadableContent(description: string): EunoeError {
  return new EunoeError({ code: "INVALID_ARGUMENT", reason: "UNREADABLE_CONTENT", description });
}

async function attempt(
  pool: Pool,
  call: Call,
  header: AttachmentHeader,
  blob: Blob,
  reached: { offset: number },
): Promise<string> {
  const { link, transport, headers, signal } = await call.start();
  // A browser reports no progress, so one timer covers all chunks.
  const steps = link.streamsRequests ? 1 : 1 + Math.ceil(blob.size / CHUNK_BYTES);
  const limitMs = Math.min(steps * pool.timeouts.attemptMs, TIMER_MS_MAX);
  let unreadable: EunoeError | undefined;
  async function* requests(): AsyncGenerator<MessageInitShape<typeof PutAttachmentRequestSchema>, void> {
    yield { content: { case: "header", value: header } };
    for (let offset = 0; offset < blob.size; offset += CHUNK_BYTES) {
      const chunk = await blob
        .slice(offset, offset + CHUNK_BYTES)
        .arrayBuffer()
        .catch((): never => {
          unreadable = unreadableContent("the content to upload cannot be read");
          throw unreadable;
        });
      if (signal.aborted) throw interrupted("the attempt has ended");
      call.extend(limitMs);
      if (offset > reached.offset) call.progress();
      reached.offset = Math.max(reached.offset, offset);
      yield { content: { case: "chunk", value: new Uint8Array(chunk) } };
    }
  }
  const exchange = async (): Promise<string> => {
    const method = ChatService.method.putAttachment;
    let id: string | undefined;
    const { message } = await transport.stream(method, signal, undefined, headers, requests());
    for await (const response of message) id = response.attachmentId;
    return present(id);
  };
  return call.wait(exchange(), limitMs).catch((error: unknown) => {
    throw unreadable ?? error;
  });
}

/** Yields the chunks of an attachment. */
export async function* download(
  pool: Pool,
  init: MessageInitShape<typeof GetAttachmentRequestSchema>,
  options?: CallOptions,
): AsyncGenerator<Uint8Array<ArrayBuffer>, void> {
  const request = prepare(GetAttachmentRequestSchema, init, pool.tenant);
  const accept = ({ size, offset, chunk }: GetAttachmentResponse): "deliver" | "last" => {
    if (offset !== request.offset) throw interrupted("the node skipped a chunk");
    request.offset += BigInt(chunk.length);
    if (chunk.length === 0 && request.offset < size) throw interrupted("the node sent an empty chunk");
    return request.offset < size ? "deliver" : "last";
  };
  const cursor = { request: () => request, accept };
  for await (const { chunk } of resumable(pool, ChatService.method.getAttachment, cursor, options)) {
    if (chunk.length > 0) yield chunk as Uint8Array<ArrayBuffer>;
  }
}
