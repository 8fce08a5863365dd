"""The one stream on which a client follows the conversations of all the conversation objects of one caller.

The hub distributes events, and moves the stream to a leader, where they arrive a round trip sooner. After a failure
or a move, each subscription subscribes again from its own position.
"""

import itertools
import math
import threading
import time
import weakref
from dataclasses import dataclass, field
from typing import Any, Literal

from .. import _method, _status, types
from .._asyncio_transport import Queue, Stream, spawn
from .._credentials import Metadata
from .._method import Method
from .._person import rights_of
from .._retry import Attempts
from ..errors import EunoeError, UnavailableError
from ._calls import Calls
from ._pool import Connection
from ._streams import TAIL

_TAILS = Method("/eunoe.chat.v1.ChatService/TailConversations", types.TailConversationsResponse)
# A reader with this many waiting events is unsubscribed until it has taken them, so that it delays no other.
_BACKLOG_MAX = 1_000
# A review visits every subscription, so not every response starts one.
_REVIEW_SECONDS = 1.0
# Limits how often the stream moves, and how often a leader that refuses it is asked.
_TRIAL_PAUSE_SECONDS = 10.0
# Another node must lead more than this many times as many subscriptions, so that a few new ones move nothing back.
_MARGIN = 2

# After an error, `again` and the event `closed`, the queue is no longer subscribed.
Events = Queue[types.TailConversationResponse | EunoeError | Literal["again"]]


@dataclass(repr=False)
class _Reader:
    """One subscription on one attempt at the stream."""

    request: types.TailConversationRequest
    events: Events
    shard: int | None
    is_answered: bool = False


@dataclass(repr=False)
class _Link:
    """One attempt at the stream."""

    token: Metadata
    requests: Queue[types.TailConversationsRequest] = field(default_factory=Queue)
    readers: dict[int, _Reader] = field(default_factory=dict)
    stream: Stream[Any] | None = None


class Hub:
    def __init__(self, calls: Calls) -> None:
        self._calls = calls
        # It is never held while waiting. The collection of an abandoned iterator may enter it again.
        self._lock = threading.RLock()
        self._ids = itertools.count(1)
        self._link: _Link | None = None
        self._avoid: str | None = None
        # The shard to whose leader the stream has moved. After a failure, the nodes take turns again.
        self._guide: int | None = None
        self._review_at = -math.inf

    def add(self, request: types.TailConversationRequest, events: Events, token: Metadata) -> int:
        """`token` opens the stream if there is none."""
        with self._lock:
            number = next(self._ids)
            link = self._link or _Link(token)
            link.readers[number] = _Reader(request, events, _method.shard_of(request))
            subscribe = [types.Subscription(id=number, tail=request)]
            link.requests.put(types.TailConversationsRequest(tenant=self._calls.tenant, subscribe=subscribe))
            if link is not self._link:
                self._link = link
                spawn(lambda: self._run(link), "eunoe-stream")
            return number

    def remove(self, number: int) -> None:
        with self._lock:
            if (link := self._link) is None or link.readers.pop(number, None) is None:
                return
            if link.readers:
                link.requests.put(types.TailConversationsRequest(unsubscribe=[number]))
            else:
                self._end(link, "again")

    def close(self) -> None:
        with self._lock:
            if self._link is not None:
                self._end(self._link, _status.client_closed())

    def _end(self, link: _Link, cause: EunoeError | Literal["again"]) -> None:
        with self._lock:
            if self._link is link:
                self._link = None
            while link.readers:
                link.readers.popitem()[1].events.put(cause)
            if link.stream is not None:
                link.stream.cancel()
            link.requests.put(None)

    async def _run(self, link: _Link) -> None:
        pool = self._calls.pool
        attempts = Attempts(self._calls.timeouts.call)
        connection = None
        cause = _status.interrupted("the node ended the stream")
        try:
            connection = await pool.checkout(attempts, self._guide, self._avoid, lambda: link.token)
            await self._read(link, connection)
        except EunoeError as error:
            cause = error
            if link is self._link:
                self._avoid = pool.report(connection, error)
        finally:
            if link is self._link:
                self._guide = None
            self._end(link, cause)

    async def _read(self, link: _Link, connection: Connection) -> None:
        silence = self._calls.timeouts.stream_silence
        link.stream = stream = connection.channel.duplex(_TAILS, link.requests, connection.metadata, silence)
        while link is self._link and (response := await stream.read()) is not None:
            for event in response.events:
                self._deliver(link, event, connection.address)
            if time.monotonic() >= self._review_at:
                self._review(link, connection.address)

    def _review(self, link: _Link, address: str) -> None:
        """Starts a move if another node is a clearly better place for the stream than `address`."""
        routing = self._calls.pool.routing
        with self._lock:
            self._review_at = time.monotonic() + _REVIEW_SECONDS
            led: dict[str, list[_Reader]] = {address: []}
            for reader in list(link.readers.values()):
                leader = routing.leader_of(reader.shard) if reader.is_answered else address
                if leader is not None and (leader == address or routing.follows_hints_to(leader)):
                    led.setdefault(leader, []).append(reader)
            best = max(led, key=lambda it: len(led[it]))
            if len(led[best]) > _MARGIN * len(led[address]):
                self._review_at = math.inf
                spawn(lambda: self._move(link, led[best][0], best), "eunoe-move")

    async def _move(self, link: _Link, guide: _Reader, leader: str) -> None:
        """Events keep arriving on `link` until the leader has answered."""
        try:
            is_served = await self._serves(link, leader, guide)
        finally:
            self._review_at = time.monotonic() + _TRIAL_PAUSE_SECONDS
        with self._lock:
            if is_served and link is self._link:
                self._guide = guide.shard
                self._avoid = None
                self._end(link, "again")

    async def _serves(self, link: _Link, leader: str, reader: _Reader) -> bool:
        """Subscribes on the leader until the first event, and returns whether it accepted and named no other node."""
        pool = self._calls.pool
        tail = types.TailConversationRequest(conversation=reader.request.conversation, purpose=reader.request.purpose)
        subscription = types.Subscription(id=1, tail=tail)
        requests: Queue[types.TailConversationsRequest] = Queue()
        requests.put(types.TailConversationsRequest(tenant=self._calls.tenant, subscribe=[subscription]))
        requests.put(None)
        connection = None
        try:
            connection = await pool.checkout(Attempts(self._calls.timeouts.call), reader.shard, None, pool.token)
            if connection.address != leader or rights_of(connection.metadata) != rights_of(link.token):
                return False
            stream = connection.channel.duplex(_TAILS, requests, connection.metadata, self._calls.timeouts.attempt)
            try:
                response = await stream.read()
            finally:
                stream.cancel()
        except EunoeError as error:
            # The readers have lost nothing, so they are not told.
            pool.report(connection, error)
            return False
        if response is None or not response.events or not response.events[0].HasField("tail"):
            return False
        hint = response.events[0].leader
        self._learn(reader, hint or leader)
        return not hint

    def _learn(self, reader: _Reader, leader: str) -> None:
        if reader.shard is not None:
            self._calls.pool.routing.learn(reader.shard, leader)

    def _deliver(self, link: _Link, event: types.SubscriptionEvent, address: str) -> None:
        with self._lock:
            if (reader := link.readers.get(event.id)) is None:
                return
            # Only on the first event does the lack of a hint mean that this node leads.
            if event.HasField("tail") and (event.leader or not reader.is_answered):
                reader.is_answered = True
                self._learn(reader, event.leader or address)
            events = reader.events
            if event.HasField("error"):
                self._guide = None
                events.put(error := _status.from_status(event.error))
                self.remove(event.id)
                if isinstance(error, UnavailableError):
                    # Another node may be able to serve this conversation.
                    self._avoid = address
                    self._end(link, "again")
            elif events.size() >= _BACKLOG_MAX:
                events.put("again")
                self.remove(event.id)
            elif event.HasField("tail"):
                events.put(event.tail)
                if event.tail.HasField("closed"):
                    self.remove(event.id)


class VisitorHub(Hub):
    """Gives one subscription at a time a stream of its own, because the shared one refuses to read as a visitor."""

    def add(self, request: types.TailConversationRequest, events: Events, token: Metadata) -> int:
        with self._lock:
            if self._link is not None:
                self._end(self._link, "again")
            self._guide = _method.shard_of(request)
            return super().add(request, events, token)

    async def _read(self, link: _Link, connection: Connection) -> None:
        for number, reader in list(link.readers.items()):
            # This stream names no leader, so nothing must be learnt from it.
            reader.is_answered = True
            request = _method.completed(reader.request, self._calls.tenant)
            silence = self._calls.timeouts.stream_silence
            link.stream = stream = connection.channel.stream(TAIL, request, connection.metadata, silence)
            while link is self._link and (tail := await stream.read()) is not None:
                self._deliver(link, types.SubscriptionEvent(id=number, tail=tail), connection.address)


class Hubs:
    """A client's hubs. A token function may serve several people, and none may read on the stream of another."""

    def __init__(self, calls: Calls) -> None:
        self._calls = calls
        self._lock = threading.RLock()
        self._hubs: weakref.WeakValueDictionary[bytes, Hub] = weakref.WeakValueDictionary()
        # So a client with one caller remembers where its stream belongs while it has no subscription.
        self._latest: Hub | None = None
        self._known: weakref.WeakSet[Events] = weakref.WeakSet()
        self._closed = False

    def register(self, events: Events) -> None:
        """Makes the queue learn of the client's closing, whether or not it is subscribed then."""
        with self._lock:
            if self._closed:
                raise _status.client_closed()
            self._known.add(events)

    def of(self, token: Metadata) -> Hub:
        rights = rights_of(token)
        with self._lock:
            if (hub := self._hubs.get(rights)) is None:
                hub = self._hubs[rights] = Hub(self._calls)
            self._latest = hub
            return hub

    def close(self) -> None:
        with self._lock:
            self._closed = True
            for events in list(self._known):
                events.put(_status.client_closed())
            hubs = list(self._hubs.values())
        for hub in hubs:
            hub.close()
