// Read markers only advance, so events and reads may be merged in any order.
import type { ReadMarker } from "../generated/eunoe/chat/v1/chat_pb.js";
import { type PlainReadMarker, plainParticipant } from "./plain.js";

/** Returns each participant's highest marker. It returns `known` itself if none has advanced. */
export function advance(known: readonly PlainReadMarker[], news: readonly ReadMarker[]): readonly PlainReadMarker[] {
  let markers = known;
  for (const stored of news) {
    const marker = { participant: plainParticipant(stored.participant), seq: Number(stored.seq) };
    const earlier = markers.find(({ participant }) => participant.subject === marker.participant.subject);
    if (marker.participant.subject === "" || marker.seq <= (earlier?.seq ?? 0)) continue;
    markers = earlier ? markers.map((it) => (it === earlier ? marker : it)) : [...markers, marker];
  }
  return markers;
}
