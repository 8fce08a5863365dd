import type { Pool } from "../calls/pool.js";
import { bind, type Service } from "../calls/service.js";
import { interrupted } from "../error.js";
import { SubjectService } from "../generated/eunoe/rights/v1/subject_pb.js";

/**
 * The rights of a data subject. `exportSubject` cannot resume: if it fails after its first item, discard the
 * items and start another. It fails if it ends without its summary, and leaves out heartbeats.
 */
export type Subjects = Service<typeof SubjectService>;

export function bindSubjects(pool: Pool): Subjects {
  const rpcs = bind(pool, SubjectService);
  return {
    ...rpcs,
    async *exportSubject(request, options) {
      for await (const response of rpcs.exportSubject(request, options)) {
        if (response.item.case !== "heartbeat") yield response;
        if (response.item.case === "summary") return;
      }
      throw interrupted("the export ended before its summary");
    },
  };
}
