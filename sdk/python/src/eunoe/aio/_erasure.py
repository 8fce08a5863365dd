"""Erasures and their receipts."""

import time
from collections.abc import AsyncIterator

from .. import _arguments, types
from .._asyncio_transport import sleep
from ..content import Conversation
from ..errors import AbortedError, DeadlineExceededError
from ._base import Base

_POLL_SECONDS = 0.5
_CANCELLED = (types.ErasureState.ERASURE_STATE_CANCELLING, types.ErasureState.ERASURE_STATE_CANCELLED)


def _delay(erasure: types.Erasure) -> str:
    if not erasure.braked:
        return "the erasure is still in progress"
    until = erasure.hold_end_time.ToJsonString()
    return f"the erasure is fenced, but the tenant's brake keeps its keys until {until} unless a DPO releases it"


class Erasures(Base):
    async def erase_subject(
        self,
        subject: str,
        *,
        reason: types.ErasureReason | str = types.ErasureReason.ERASURE_REASON_SUBJECT_REQUEST,
        urgent: bool = False,
        hold_seconds: int = 0,
        request_id: str = "",
        accept_deferral: bool = False,
    ) -> types.RequestErasureResponse:
        """Erases a person. Keep the response's `ticket`: nothing else can prove whom the receipt is about.

        With `accept_deferral`, an erasure that a legal hold defers is returned with its ticket, instead of an error.
        """
        request = types.RequestErasureRequest(
            subject=subject,
            reason=_arguments.enum(types.ErasureReason, reason, "reason"),
            urgent=urgent,
            hold_seconds=hold_seconds,
            request_id=request_id,
            accept_deferral=accept_deferral,
        )
        return await self.services.erasure.request_erasure(request)

    async def erase_conversation(
        self,
        conversation: Conversation,
        *,
        reason: types.ErasureReason | str,
        urgent: bool = False,
        hold_seconds: int = 0,
        request_id: str = "",
        accept_deferral: bool = False,
    ) -> types.RequestErasureResponse:
        name = _arguments.conversation_name(conversation)
        request = types.RequestErasureRequest(
            conversation_id=name.id or None,
            conversation_external_ref=name.external_ref or None,
            reason=_arguments.enum(types.ErasureReason, reason, "reason"),
            urgent=urgent,
            hold_seconds=hold_seconds,
            request_id=request_id,
            accept_deferral=accept_deferral,
        )
        return await self.services.erasure.request_erasure(request)

    async def get_erasure(self, erasure_id: str, *, ticket: str = "") -> types.Erasure:
        """Returns an erasure. The role `subject` needs the ticket once the erasure is REKEYED."""
        request = types.GetErasureRequest(erasure_id=erasure_id, ticket=ticket)
        return (await self.services.erasure.get_erasure(request)).erasure

    async def erasures(self, *, page_size: int = 0) -> AsyncIterator[types.Erasure]:
        """Yields the tenant's erasures, newest first."""
        async for page in self.services.erasure.list_erasures_pages(types.ListErasuresRequest(page_size=page_size)):
            for erasure in page.erasures:
                yield erasure

    async def cancel_erasure(self, erasure_id: str) -> types.Erasure:
        """Cancels an erasure that is REQUESTED or FENCED."""
        request = types.CancelErasureRequest(erasure_id=erasure_id)
        return (await self.services.erasure.cancel_erasure(request)).erasure

    async def wait_for_erasure(
        self,
        erasure_id: str,
        *,
        timeout: float,
        state: types.ErasureState | str = types.ErasureState.ERASURE_STATE_DESTROYED,
        ticket: str = "",
    ) -> types.Erasure:
        """Waits until an erasure has reached `state` or a later one.

        Fails with the reason `CANCELLED` if it is cancelled, and with `WAIT_TIMED_OUT` after `timeout` seconds.
        The erasure continues after a timeout. One that is `braked` may stay FENCED for days.
        """
        wanted = _arguments.enum(types.ErasureState, state, "state")
        until = time.monotonic() + timeout
        while True:
            erasure = await self.get_erasure(erasure_id, ticket=ticket)
            if erasure.state in _CANCELLED and wanted not in _CANCELLED:
                raise AbortedError("CANCELLED", "the erasure was cancelled")
            if erasure.state >= wanted:
                return erasure
            if not (left := until - time.monotonic()) > 0:
                raise DeadlineExceededError("WAIT_TIMED_OUT", _delay(erasure), retryable=True)
            await sleep(min(left, _POLL_SECONDS))

    async def receipt(self, erasure_id: str, *, ticket: str = "") -> types.GetReceiptResponse:
        """Returns the `receipt` of a DESTROYED erasure and its `annex`. Store both unchanged."""
        return await self.services.erasure.get_receipt(types.GetReceiptRequest(erasure_id=erasure_id, ticket=ticket))
