"""A visitor's sequence numbers count no private note, so they change for a reader who becomes a visitor."""

from . import types


class Numbering:
    def __init__(self) -> None:
        self._as_visitor: bool | None = None

    def changes_with(self, response: types.TailConversationResponse) -> bool:
        """Returns whether earlier numbers are void. A response without an event then becomes `withheld`."""
        has_changed = self._as_visitor not in (None, response.as_visitor)
        self._as_visitor = response.as_visitor
        # A resumed stream starts with a heartbeat, unless it reports an erasure.
        if has_changed and response.WhichOneof("event") in ("heartbeat", None):
            response.withheld.SetInParent()
        return has_changed
