// Computes replies and annotations from consecutive messages, by the rules of a node's views.
import type { PlainAnnotation, PlainMessage } from "./plain.js";

/**
 * Moves annotations into their messages, and counts replies, which stay in line. `rows` must reach the newest message.
 * They then have all children of each of their messages, because a child follows its parent.
 */
export function fold(rows: readonly PlainMessage[]): PlainMessage[] {
  const counts = new Map<string, number>();
  const newest = new Map<string, Map<string, PlainAnnotation>>();
  for (const { parentId, annotation } of rows) {
    if (parentId === undefined || annotation?.name === "") continue;
    if (annotation === undefined) {
      counts.set(parentId, (counts.get(parentId) ?? 0) + 1);
      continue;
    }
    const current = newest.get(parentId) ?? new Map<string, PlainAnnotation>();
    const key = JSON.stringify([annotation.author.subject, annotation.private, annotation.name]);
    newest.set(parentId, current);
    current.delete(key);
    if (annotation.value !== "") current.set(key, annotation);
  }
  return rows.flatMap((row) => {
    const replies = counts.get(row.id);
    const annotations = [...(newest.get(row.id)?.values() ?? [])];
    if (row.annotation) return [];
    if (replies === undefined && annotations.length === 0) return [row];
    return [{ ...row, ...(replies && { replies }), ...(annotations.length > 0 && { annotations }) }];
  });
}
