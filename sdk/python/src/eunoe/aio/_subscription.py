"""One reader's place on a hub's stream, which it takes again after each failure."""

import random
import time

from .. import _person, _status, plain, types
from .._asyncio_transport import Queue
from .._numbering import Numbering
from .._target import Target
from ..errors import EunoeError
from ._calls import Calls
from ._hub import Events, Hub, Hubs, VisitorHub

# A closed conversation has no subscription, but can still be annotated, redacted, erased or reopened.
_CLOSED_POLL_SECONDS = 15.0
_FAILURES_UNTIL_OFFLINE = 3
_VOIDING = ("ERASED_MEANWHILE", "POLICY_CHANGED")


class Subscription:
    """The events of one conversation, for one reader. Each message arrives once, whatever fails temporarily."""

    def __init__(self, hubs: Hubs, calls: Calls, target: Target, after_seq: int | None) -> None:
        self._hubs = hubs
        self._calls = calls
        self._target = target
        self._request = types.TailConversationRequest(purpose=target.purpose, after_seq=after_seq)
        self._events: Events = Queue()
        self._own_hub = VisitorHub(calls) if target.visitor else None
        self._place: tuple[Hub, int] | None = None
        # When to subscribe. `None` while it is subscribed.
        self._due: float | None = 0
        self._failures = 0
        # Whether this client has written since it subscribed. The event `closed` may precede that write.
        self._is_stale = False
        self._last_seq = after_seq
        self._numbering = Numbering()
        self.is_renumbered = False
        """Whether the sequence numbers changed with the last event."""
        self._is_answered = False
        self.is_resumed = False
        """Whether the last event was the first since it subscribed. Notices before it are lost."""
        self.is_voided = False
        """Whether the last `next` found the tail ended by an erasure or a withholding, whose event is yet to come."""
        self.subject = ""
        """The person of the token with which it subscribed."""
        self.state: plain.ConnectionState = "connecting" if target.id else "stopped"
        self.failure: EunoeError | None = None
        """The last temporary failure."""

    async def next(self, timeout: float | None = None) -> types.TailConversationResponse | None:
        """Returns the next event, or `None` after anything else. Raises a failure that is permanent."""
        if self._is_stale:
            self.hurry()
        if not self._target.id:
            if self._target.refusal is not None:
                raise self._target.refusal
            self._hubs.register(self._events)
        elif self._due is not None:
            if self.state == "stopped":
                self.state = "connecting"
                return None
            if (left := self._due - time.monotonic()) > 0:
                timeout = left if timeout is None else min(left, timeout)
            elif not self._events.size():
                self._subscribe()
        item = await self._events.get(timeout)
        self.is_voided = isinstance(item, EunoeError) and item.reason in _VOIDING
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
            self.is_resumed = not self._is_answered
            self._is_answered = True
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

    async def idle(self, timeout: float) -> None:
        """Waits before the first `next`, without subscribing, until a `wake`. Raises if the client is closed."""
        self._hubs.register(self._events)
        if isinstance(item := await self._events.get(timeout), EunoeError):
            raise item

    def _subscribe(self) -> None:
        """It is the reader that asks for the token, because the function's answer may depend on who asks."""
        self._hubs.register(self._events)
        self._is_stale = False
        self._is_answered = False
        self._due = None
        self._request.conversation.CopyFrom(self._target.name)
        try:
            token = self._calls.token()
        except EunoeError as error:
            self._events.put(error)
            return
        self.subject = _person.subject_of(token)
        hub = self._own_hub or self._hubs.of(token)
        self._place = (hub, hub.add(self._request, self._events, token))

    def _note(self, error: EunoeError) -> None:
        if not self._calls.is_temporary(error):
            raise error
        self._failures += 1
        self.failure = error
        self.state = "offline" if self._failures >= _FAILURES_UNTIL_OFFLINE else "connecting"
        delay = 0.5 if self._failures > 1 else 0.05
        self._due = time.monotonic() + (error.retry_after or 0) + delay * random.uniform(1, 2)

    def ask_for_notices(self, is_wanted: bool) -> None:
        """Turns the events `draft` and `read_marker` on or off. Only the reader may call it."""
        if is_wanted == self._request.drafts:
            return
        self._request.drafts = is_wanted
        self._request.read_markers = is_wanted
        if self._due is None and (place := self._place) is not None:
            self._events = Queue()
            # The old queue may have had a wake-up.
            self.wake()
            # In this order the hub always has a reader, and keeps its stream.
            self._subscribe()
            hub, number = place
            hub.remove(number)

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
