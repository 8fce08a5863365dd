"""The connection pool: one connection per node."""

import time
import weakref
from collections.abc import Callable
from dataclasses import dataclass

import grpc

from .. import _status
from .._asyncio_transport import Channel, alert_of
from .._credentials import RELOAD_SECONDS, Credentials, Metadata
from .._retry import Attempts
from .._routing import Routing
from .._tls import Tls, refusal
from ..context import Context
from ..errors import (
    DeadlineExceededError,
    EunoeError,
    InvalidArgumentError,
    Outcome,
    UnauthenticatedError,
    UnavailableError,
)

_DIAGNOSIS_SECONDS = 2.0
# The calls of a client share a diagnosis for this long.
_DIAGNOSIS_AGE_SECONDS = 1.0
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
    may_hide_alert: bool = False
    alert: str | None = None
    next_diagnosis: float = 0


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

    def token(self) -> Metadata:
        """Returns the current token, for which it asks a token function."""
        self._credentials.refresh()
        return self._credentials.metadata()

    async def checkout(
        self,
        attempts: Attempts,
        shard: int | None,
        avoid: str | None,
        token: Callable[[], Metadata],
        *,
        is_steady: bool = False,
    ) -> Connection:
        """Returns a connection to the first reachable node. A failure here has no effect."""
        self._credentials.refresh()
        failure = _status.connect_timed_out()
        for address in self.routing.order(shard, avoid, is_steady):
            if self._closed:
                raise _status.client_closed()
            if not (timeout := attempts.time_left(self._context.timeouts.connect)):
                break
            started = time.monotonic()
            try:
                return Connection(address, await self._connect(address, timeout), token())
            except (DeadlineExceededError, UnavailableError) as error:
                failure = error if isinstance(error, UnavailableError) else failure
                # A node that makes callers wait is avoided for longer than one that refuses them.
                self.routing.penalise(address, time.monotonic() - started)
        raise await self._diagnose(attempts) or failure

    async def _diagnose(self, attempts: Attempts) -> EunoeError | None:
        """Finds out whether a node refuses the certificate. gRPC reports only that the connection was closed."""
        tls, until = self._credentials.tls, time.monotonic() + attempts.time_left(_DIAGNOSIS_SECONDS)
        for address, node in list(self._nodes.items()):
            if node.connected or not node.may_hide_alert:
                continue
            if node.next_diagnosis <= (now := time.monotonic()) < until:
                node.next_diagnosis = until
                node.alert = await alert_of(address, tls, self._context, until - now)
                node.next_diagnosis = time.monotonic() + _DIAGNOSIS_AGE_SECONDS
            if error := refusal(node.alert, tls, self._context):
                # The certificate may have been renewed since the files were read.
                self._credentials.refresh(age=0)
                return error
        return None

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
            node.may_hide_alert = code is not grpc.StatusCode.DEADLINE_EXCEEDED and _status.may_hide_alert(detail)
            if code is grpc.StatusCode.DEADLINE_EXCEEDED:
                raise _status.connect_timed_out()
            if code in _NOT_CONNECTED:
                raise _status.connect_failed(address, detail)
            node.connected, node.alert = True, None
        return node.channel

    def _open(self, address: str, tls: Tls) -> _Node:
        channel = Channel(address, tls, self._context)
        self._channels.add(channel)
        return _Node(channel, tls)

    def report(self, connection: Connection | None, error: EunoeError) -> str | None:
        """Learns from a failed attempt, and returns the node to avoid on the next one."""
        if connection is None:
            return None
        # Only the node knows whether this role and this call need a tenant.
        if isinstance(error, InvalidArgumentError) and error.field == "tenant" and not self._context.tenant:
            error._reword(f"the context has no tenant, so pass tenant=... to Context.load; {error.message}")
        if error.retryable and not error.from_node:
            self._nodes[connection.address].connected = False
            self.routing.penalise(connection.address)
        elif isinstance(error, UnavailableError) and error.outcome is Outcome.NO_EFFECT and not error.retry_after:
            self.routing.penalise(connection.address)
        elif isinstance(error, UnauthenticatedError):
            # A renewed token lets a stream outlive the token that opened it.
            self._credentials.refresh(age=0)
            error.retryable |= error.reason == "TOKEN_MALFORMED" and callable(self._context.token)
            try:
                error.retryable |= self._credentials.metadata() != connection.metadata
            except EunoeError:
                error.retryable = True
        return connection.address

    async def close(self) -> None:
        self._closed = True
        for channel in list(self._channels):
            await channel.close()
