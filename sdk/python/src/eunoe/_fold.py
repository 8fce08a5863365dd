"""Computes the replies and annotations of messages from the rows of plain pages, as a node does for a view."""

from collections import Counter, defaultdict
from collections.abc import Sequence

from . import plain


def fold(rows: Sequence[plain.Message]) -> list[plain.Message]:
    """Returns the rows that are not annotations. `rows` ascend without a gap, up to the newest message."""
    replies = Counter[str]()
    newest = defaultdict[str, dict[tuple[str, bool, str], plain.Annotation]](dict)
    for row in rows:
        if (parent := row["parent_id"]) is None:
            continue
        if (annotation := row["annotation"]) is None:
            replies[parent] += 1
        elif annotation["name"]:
            newest[parent][annotation["author"], annotation["private"], annotation["name"]] = annotation

    def with_children(row: plain.Message) -> plain.Message:
        if row["id"] not in replies and row["id"] not in newest:
            return row
        current = sorted((it for it in newest[row["id"]].values() if it["value"]), key=lambda it: it["seq"])
        return {**row, "replies": replies[row["id"]], "annotations": current}

    return [with_children(row) for row in rows if row["annotation"] is None]
