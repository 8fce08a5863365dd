"""Sends the drafts of one answer in a thread or task of its own, so that they and the source never delay each other."""

import math
import time
from collections.abc import Callable

from .. import _method, types
from .._asyncio_transport import Queue, sleep, spawn
from .._method import Method
from .._retry import Attempts
from ..errors import EunoeError, ResourceExhaustedError
from ._calls import Calls

_SEND_DRAFT = Method("/eunoe.chat.v1.ChatService/SendDraft", types.SendDraftResponse)
_INTERVAL_SECONDS = 0.1
# Readers drop a draft after ten seconds, and a page that reloads waits for the next.
_REPEAT_SECONDS = 3.0
_REPEAT_AFTER_FAILURE_SECONDS = 0.5
# A node that hangs must leave time to reach another before the readers drop the draft.
_ATTEMPT_SECONDS = 3.0
# How long a failed answer waits for its empty draft, which a client that closes next would cancel.
_WITHDRAWAL_SECONDS = 1.0


class Drafter:
    def __init__(self, calls: Calls, message: types.MessageInput, on_refusal: Callable[[], None]) -> None:
        """`message` has one text part, and the request id of the append."""
        self._calls = calls
        self._request = types.SendDraftRequest(tenant=calls.tenant, message=message)
        self._on_refusal = on_refusal
        self._wakes: Queue[None] = Queue()
        self._ended: Queue[None] = Queue()
        self._confirmed: Queue[None] = Queue()
        self._is_about_others = bool(message.parts[0].about)
        self._was_accepted = False
        self._is_confirming = False
        self._text = ""
        self._is_stopped = False
        self._is_withdrawn = False
        self._avoid: str | None = None
        self.refusal: EunoeError | None = None
        """The final error that has ended the drafts."""
        spawn(self._run, "eunoe-drafts")

    def show(self, text: str) -> None:
        if text != self._text:
            self._text = text
            self._wake()

    async def confirm(self) -> None:
        """Waits for one more draft if that can reveal the erasure of a person in `about`, and raises a refusal.

        The append would store that person again.
        """
        if self._is_about_others and self._was_accepted:
            self._is_confirming = True
            self._wake()
            await self._confirmed.get()
        if self.refusal is not None:
            raise self.refusal

    def stop(self) -> None:
        self._is_stopped = True
        self._wake()

    async def withdraw(self) -> None:
        """Stops with an empty draft, if readers may have another."""
        self._is_withdrawn = True
        self.stop()
        await self._ended.get(_WITHDRAWAL_SECONDS)

    def _wake(self) -> None:
        if not self._wakes.size():
            self._wakes.put(None)

    async def _run(self) -> None:
        try:
            await self._send_until_stopped()
            if self._is_withdrawn and self._request.number:
                await self._send("")
        except EunoeError as error:
            self.refusal = error
            self._on_refusal()
        finally:
            self._confirmed.put(None)
            self._ended.put(None)

    async def _send_until_stopped(self) -> None:
        sent = ""
        # An empty draft at the start finds out whether the people in `about` are stored.
        repeat_at = -math.inf if self._is_about_others else math.inf
        while not self._is_stopped:
            started = time.monotonic()
            is_confirming = self._is_confirming
            if self._text == sent and started < repeat_at and not is_confirming:
                await self._wakes.get(None if repeat_at == math.inf else repeat_at - started)
                continue
            sent = self._text
            has_failed = not await self._send(sent)
            if is_confirming:
                self._is_confirming = False
                self._confirmed.put(None)
            repeat_at = started + (_REPEAT_AFTER_FAILURE_SECONDS if has_failed else _REPEAT_SECONDS)
            await sleep(_INTERVAL_SECONDS)

    async def _send(self, text: str) -> bool:
        """Makes one attempt. Returns false after a temporary failure, and raises a final refusal."""
        request = self._request
        request.message.parts[0].text = text
        # The clock keeps the numbers rising if a program repeats an answer with the same request id.
        request.number = max(request.number + 1, time.time_ns() // 1_000_000)
        pool = self._calls.pool
        timeout = min(_ATTEMPT_SECONDS, self._calls.timeouts.attempt)
        connection = None
        try:
            shard = _method.shard_of(request)
            connection = await pool.checkout(Attempts(timeout), shard, self._avoid, self._calls.token, is_steady=True)
            await connection.channel.unary(_SEND_DRAFT, request, connection.metadata, timeout)
        except EunoeError as error:
            if error.reason == "ABOUT_UNKNOWN" and not self._was_accepted:
                # The person is new, not erased, and the append will store them.
                return True
            failed = pool.report(connection, error)
            if not self._calls.is_temporary(error):
                raise
            if not isinstance(error, ResourceExhaustedError):
                self._avoid = failed
            return False
        self._was_accepted = True
        return True
