"""Reads a stream of text, shows it in drafts, and stores it as one message."""

from collections.abc import AsyncIterable, AsyncIterator

from .. import _method, types
from .._answer_text import AnswerText
from .._arguments import invalid
from .._asyncio_transport import Interruption, close_source
from ..errors import EunoeError, InvalidArgumentError, NotFoundError
from ._base import Base
from ._drafter import Drafter

# The refusals that a repeated answer can meet although the first one is stored.
_MAY_BE_STORED = ("REQUEST_ID_REUSED", "EDITED_SINCE", "CONVERSATION_CLOSED")


async def stream_answer(client: Base, message: types.MessageInput, chunks: AsyncIterable[str]) -> types.Ack:
    """`message` has one text part, whose text the chunks replace."""
    if message.author.kind != types.ParticipantKind.PARTICIPANT_KIND_BOT:
        raise invalid("author", "only a bot may stream an answer, so pass eunoe.bot(...) as the author")
    if not isinstance(chunks, AsyncIterable):
        raise invalid("chunks", "expected an iterable of strings, which for asyncio must be asynchronous")
    message = _method.completed(message, client._calls.tenant)
    try:
        return await _stream(client, message, chunks)
    except EunoeError as error:
        if error.reason not in _MAY_BE_STORED or error.request_id != message.request_id:
            raise
        if not (parts := await _stored_parts(client, message)):
            raise
    # A model words its answer anew each time. With the stored words, the node compares the author and the rest.
    del message.parts[:]
    message.parts.extend(parts)
    return (await client.services.chat.append_message(types.AppendMessageRequest(message=message))).ack


async def _stored_parts(client: Base, message: types.MessageInput) -> list[types.Part]:
    """Returns the content of the message that has this request id, if there is one and it is readable."""
    request = types.GetMessageRequest(
        conversation_id=message.conversation_id, message_ref=message.request_id, purpose=message.purpose
    )
    try:
        stored = (await client.services.chat.get_message(request)).message
    except NotFoundError:
        return []
    except EunoeError as error:
        error.request_id = message.request_id
        raise
    return list(stored.parts) if stored.state == types.ContentState.CONTENT_STATE_OK else []


async def _stream(client: Base, message: types.MessageInput, chunks: AsyncIterable[str]) -> types.Ack:
    interruption = Interruption()
    drafter = Drafter(client._calls, message, interruption.request)
    try:
        message.parts[0].text = await _read(chunks, drafter, interruption)
        await drafter.confirm()
        # The drafts are repeated meanwhile, because an append may wait for an election.
        response = await client.services.chat.append_message(types.AppendMessageRequest(message=message))
    except BaseException as error:
        if isinstance(error, EunoeError) and error is drafter.refusal:
            error.request_id = message.request_id
        await drafter.withdraw()
        raise
    drafter.stop()
    return response.ack


async def _read(chunks: AsyncIterable[str], drafter: Drafter, interruption: Interruption) -> str:
    text = AnswerText()
    source: AsyncIterator[str] = chunks.__aiter__()
    try:
        async with interruption:
            async for chunk in source:
                if drafter.refusal is not None:
                    break
                text.add(chunk)
                if not text.draft.isspace():
                    drafter.show(text.draft)
    finally:
        await close_source(source)
        if source is not chunks:
            await close_source(chunks)
    if drafter.refusal is not None:
        raise drafter.refusal
    if not (whole := text.finish()).strip():
        raise InvalidArgumentError("EMPTY_ANSWER", "the chunks have no text, so nothing was stored", field="chunks")
    return whole
