// A visitor's sequence numbers count no private note, so they change for a reader who becomes a visitor.
import { create } from "@bufbuild/protobuf";

import { ContentWithheldSchema, type TailConversationResponse } from "../generated/eunoe/chat/v1/chat_pb.js";

export class Numbering {
  #asVisitor: boolean | undefined;

  /** Returns whether earlier numbers are void. A response without an event then becomes `withheld`. */
  changesWith(response: TailConversationResponse): boolean {
    const before = this.#asVisitor;
    this.#asVisitor = response.asVisitor;
    if (before === undefined || before === this.#asVisitor) return false;
    // A resumed stream starts with a heartbeat, unless it reports an erasure.
    if (response.event.case === "heartbeat" || response.event.case === undefined) {
      response.event = { case: "withheld", value: create(ContentWithheldSchema) };
    }
    return true;
  }
}
