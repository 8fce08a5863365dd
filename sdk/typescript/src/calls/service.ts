// Turns a generated service into an object with one function for each RPC.
import type {
  DescMessage,
  DescMethodServerStreaming,
  DescMethodUnary,
  DescService,
  MessageInitShape,
  MessageShape,
} from "@bufbuild/protobuf";

import type { EunoeError } from "../error.js";
import type { Pool } from "./pool.js";
import { prepare } from "./requests.js";
import type { CallOptions } from "./settings.js";
import { type Cursor, resumable } from "./stream.js";
import { unary } from "./unary.js";

/** The RPCs that are repeated only after an attempt that is known to have had no effect. */
const NOT_IDEMPOTENT = new Set(["TransferLeader", "CreateBackup", "DrillRestore"]);

/** The function for one RPC. The client sets the request's tenant, and generates an empty request id. */
export type Rpc<Method> =
  Method extends DescMethodUnary<infer I, infer O>
    ? (request: MessageInitShape<I>, options?: CallOptions) => Promise<MessageShape<O>>
    : Method extends DescMethodServerStreaming<infer I, infer O>
      ? (request: MessageInitShape<I>, options?: CallOptions) => AsyncGenerator<MessageShape<O>, void>
      : never;

/** The functions for the RPCs of a service, except for those that the SDK offers under another name. */
export type Service<Desc extends DescService, Replaced extends string = never> = {
  readonly [Name in Exclude<keyof Desc["method"], Replaced>]: Rpc<Desc["method"][Name]>;
};

/** Returns the functions of a service. */
export function bind<Desc extends DescService, Replaced extends string = never>(
  pool: Pool,
  service: Desc,
  replaced: readonly Replaced[] = [],
): Service<Desc, Replaced> {
  const functions: Record<string, unknown> = {};
  for (const method of service.methods) {
    if (replaced.some((name) => name === method.localName)) continue;
    const retries = (error: EunoeError): boolean =>
      error.retryable && (error.outcome === "no_effect" || !NOT_IDEMPOTENT.has(method.name));
    type Request = MessageInitShape<DescMessage>;
    if (method.methodKind === "unary") {
      functions[method.localName] = async (request: Request, options?: CallOptions) =>
        (await unary(pool, method as DescMethodUnary, request, options, { retries })).response;
    } else {
      functions[method.localName] = (request: Request, options?: CallOptions) => {
        const cursor = fromStart(prepare(method.input, request, pool.tenant), retries);
        return resumable(pool, method as DescMethodServerStreaming, cursor, options);
      };
    }
  }
  return functions as Service<Desc, Replaced>;
}

/** The cursor of a stream that cannot resume, and is therefore retried only until its first response. */
export function fromStart<Request>(
  request: Request,
  retries = (error: EunoeError): boolean => error.retryable,
): Cursor<Request, unknown> {
  let hasStarted = false;
  return {
    request: () => request,
    accept: () => {
      hasStarted = true;
      return "deliver";
    },
    endsByItself: true,
    retries: (error) => !hasStarted && retries(error),
  };
}
