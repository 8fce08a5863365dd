"""One reader's place on a hub's stream, which it takes again after each failure."""

import random
import time

from .. import _status, plain, types
from .._asyncio_transport import Queue
from .._numbering import Numbering
from ..errors import EunoeError
from ._calls import Calls
from ._hub import Events, Hub, Hubs

# A closed conversation has no subscription, but can still be annotated, redacted, erased or reopened.
_CLOSED_POLL_SECONDS = 15.0
_FAILURES_UNTIL_OFFLINE = 3


class Subscription:
    """The events of one conversation, for one reader. Each message arrives once, whatever fails temporarily."""

    def __init__(self, hubs: Hubs, calls: Calls, request: types.TailConversationRequest) -> None:
        self._hubs = hubs
        self._calls = calls
        self._request = request
        self._events: Events = Queue()
        self._place: tuple[Hub, int] | None = None
        # When to subscribe. `None` while it is subscribed.
        self._due: float | None = 0
        self._failures = 0
        # Whether this client has written since it subscribed. The event `closed` may precede that write.
        self._is_stale = False
        self._last_seq = request.after_seq if request.HasField("after_seq") else None
        self._numbering = Numbering()
        self.is_renumbered = False
        """Whether the sequence numbers changed with the last event."""
        self.state: plain.ConnectionState = "connecting"
        self.failure: EunoeError | None = None
        """The last temporary failure."""

    async def next(self, timeout: float | None = None) -> types.TailConversationResponse | None:
        """Returns the next event, or `None` after anything else. Raises a failure that is permanent."""
        if self._is_stale:
            self.hurry()
        if self._due is not None:
            if (left := self._due - time.monotonic()) > 0:
                timeout = left if timeout is None else min(left, timeout)
            elif not self._events.size():
                self._subscribe()
        item = await self._events.get(timeout)
        self.is_renumbered = isinstance(item, types.TailConversationResponse) and self._numbering.changes_with(item)
        if self.is_renumbered:
            self._last_seq = None
        if isinstance(item, types.TailConversationResponse) and item.HasField("message"):
            if self._last_seq is None or item.message.seq == self._last_seq + 1:
                self._last_seq = item.message.seq
            elif item.message.seq <= self._last_seq:
                return None
            else:
                self.close()
                self._events = Queue()
                item = _status.interrupted("the node skipped a message")
        if isinstance(item, types.TailConversationResponse):
            self._failures = 0
            self.state = "connected"
            if item.position:
                self._request.position = item.position
            if item.HasField("closed"):
                self._due = time.monotonic() + _CLOSED_POLL_SECONDS
            return item
        if isinstance(item, EunoeError):
            self._note(item)
        elif item == "again":
            self._due = 0
        return None

    def _subscribe(self) -> None:
        """It is the reader that asks for the token, because the function's answer may depend on who asks."""
        self._hubs.register(self._events)
        self._is_stale = False
        self._due = None
        try:
            token = self._calls.token()
        except EunoeError as error:
            self._events.put(error)
            return
        hub = self._hubs.of(token)
        self._place = (hub, hub.add(self._request, self._events, token))

    def _note(self, error: EunoeError) -> None:
        if not self._calls.is_temporary(error):
            raise error
        self._failures += 1
        self.failure = error
        self.state = "offline" if self._failures >= _FAILURES_UNTIL_OFFLINE else "connecting"
        delay = 0.5 if self._failures > 1 else 0.05
        self._due = time.monotonic() + (error.retry_after or 0) + delay * random.uniform(1, 2)

    def hurry(self) -> None:
        """Asks immediately whether a closed conversation has changed. Only the reader may call it."""
        if self._due is not None and not self._failures:
            self._due = 0

    def refresh(self) -> None:
        """Like `hurry`, but any thread may call it, and it also applies to a `closed` that has yet to arrive."""
        self._is_stale = True
        self.wake()

    def wake(self) -> None:
        """Makes `next` return. Any thread may call it."""
        self._events.put(None)

    def close(self) -> None:
        if (place := self._place) is not None:
            hub, number = place
            hub.remove(number)
