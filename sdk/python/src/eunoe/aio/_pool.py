"""The connection pool: one connection per node."""

import time
import weakref
from contextlib import suppress
from dataclasses import dataclass

import grpc

from .. import _status
from .._asyncio_transport import Channel
from .._credentials import RELOAD_SECONDS, Credentials, Metadata
from .._retry import Attempts
from .._routing import Routing
from .._tls import Tls
from ..context import Context
from ..errors import DeadlineExceededError, EunoeError, Outcome, UnauthenticatedError, UnavailableError

_NOT_CONNECTED = {
    grpc.StatusCode.CANCELLED,
    grpc.StatusCode.DEADLINE_EXCEEDED,
    grpc.StatusCode.INTERNAL,
    grpc.StatusCode.UNAVAILABLE,
    grpc.StatusCode.UNKNOWN,
}


@dataclass(repr=False)
class _Node:
    channel: Channel
    tls: Tls
    connected: bool = False
    next_renewal: float = 0


@dataclass(frozen=True, repr=False)
class Connection:
    address: str
    channel: Channel
    metadata: Metadata


class Pool:
    def __init__(self, context: Context) -> None:
        self._context = context
        self._credentials = Credentials(context)
        self._nodes: dict[str, _Node] = {}
        # Includes replaced channels, until their last call ends.
        self._channels: weakref.WeakSet[Channel] = weakref.WeakSet()
        self._closed = False
        self.routing = Routing(context.endpoints)

    async def checkout(self, attempts: Attempts, shard: int | None, avoid: str | None) -> Connection:
        """Returns a connection to the first reachable node. A failure here has no effect."""
        self._credentials.refresh()
        failure = _status.connect_timed_out()
        for address in self.routing.order(shard, avoid):
            if self._closed:
                raise _status.client_closed()
            if not (timeout := attempts.time_left(self._context.timeouts.connect)):
                break
            started = time.monotonic()
            try:
                return Connection(address, await self._connect(address, timeout), self._credentials.metadata())
            except (DeadlineExceededError, UnavailableError) as error:
                failure = error if isinstance(error, UnavailableError) else failure
                # A node that makes callers wait is avoided for longer than one that refuses them.
                self.routing.penalise(address, time.monotonic() - started)
        raise failure

    async def _connect(self, address: str, timeout: float) -> Channel:
        tls = self._credentials.tls
        node = self._nodes.get(address) or self._nodes.setdefault(address, self._open(address, tls))
        if node.tls != tls and time.monotonic() >= node.next_renewal:
            # The files may be half replaced, so the old ones stay in use until the new ones have worked.
            node.next_renewal = time.monotonic() + RELOAD_SECONDS
            renewed = self._open(address, tls)
            code, _ = await renewed.channel.probe(timeout)
            if code not in _NOT_CONNECTED:
                renewed.connected = True
                node = self._nodes[address] = renewed
            else:
                await renewed.channel.close()
        if not node.connected:
            code, detail = await node.channel.probe(timeout)
            if code is grpc.StatusCode.DEADLINE_EXCEEDED:
                raise _status.connect_timed_out()
            if code in _NOT_CONNECTED:
                raise _status.connect_failed(address, detail)
            node.connected = True
        return node.channel

    def _open(self, address: str, tls: Tls) -> _Node:
        channel = Channel(address, tls, self._context)
        self._channels.add(channel)
        return _Node(channel, tls)

    def report(self, connection: Connection | None, error: EunoeError) -> str | None:
        """Learns from a failed attempt, and returns the node to avoid on the next one."""
        if connection is None:
            return None
        if error.retryable and not error.from_node:
            self._nodes[connection.address].connected = False
            self.routing.penalise(connection.address)
        elif isinstance(error, UnavailableError) and error.outcome is Outcome.NO_EFFECT and not error.retry_after:
            self.routing.penalise(connection.address)
        elif isinstance(error, UnauthenticatedError):
            # A renewed token lets a stream outlive the token that opened it.
            self._credentials.refresh(age=0)
            with suppress(EunoeError):
                error.retryable |= self._credentials.metadata() != connection.metadata
        return connection.address

    async def close(self) -> None:
        self._closed = True
        for channel in list(self._channels):
            await channel.close()
