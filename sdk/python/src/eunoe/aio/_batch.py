"""`AppendMessages`, with retries for the messages that may still succeed."""

import copy
from collections.abc import Iterable

from .. import _method, _status, types
from .._asyncio_transport import sleep
from .._retry import Attempts
from ..errors import EunoeError, InternalError, Outcome
from ._calls import Calls

_APPEND_MESSAGES = _method.Method("/eunoe.chat.v1.ChatService/AppendMessages", types.AppendMessagesResponse)


async def append_many(calls: Calls, messages: Iterable[types.MessageInput]) -> list[types.Ack | EunoeError]:
    calls = calls.bound()
    inputs = _method.completed(types.AppendMessagesRequest(messages=messages), calls.tenant).messages
    results: dict[int, types.Ack | EunoeError] = {}
    maybe_stored: set[int] = set()
    attempts = Attempts(calls.timeouts.call)
    # The conversations whose first message without an ack is refused permanently. No retry helps their later ones.
    blocked: set[str] = set()
    # The messages without an ack are sent again, so that the node keeps the order of each conversation.
    while waiting := [
        index
        for index, message in enumerate(inputs)
        if not isinstance(results.get(index), types.Ack) and message.conversation_id not in blocked
    ]:
        lost = Attempts(attempts.time_left(calls.timeouts.call))
        retryable = None
        failed: set[str] = set()
        for index, result in zip(waiting, await _send(calls, [inputs[index] for index in waiting], lost), strict=True):
            results[index] = result
            if isinstance(result, EunoeError):
                if Outcome.UNKNOWN in (result.outcome, lost.outcome):
                    maybe_stored.add(index)
                result.outcome = Outcome.UNKNOWN if index in maybe_stored else result.outcome
                result.request_id = inputs[index].request_id
                conversation = inputs[index].conversation_id
                # The node skips an expired message, and stores the next one.
                if conversation not in failed and result.reason != "ALREADY_EXPIRED":
                    failed.add(conversation)
                    if result.retryable:
                        retryable = retryable or result
                    else:
                        blocked.add(conversation)
        if retryable is None:
            break
        try:
            await sleep(attempts.backoff(copy.copy(retryable)))
        except EunoeError:
            break
    return [results[index] for index in range(len(inputs))]


async def _send(calls: Calls, messages: list[types.MessageInput], attempts: Attempts) -> list[types.Ack | EunoeError]:
    try:
        response = await calls.unary(_APPEND_MESSAGES, types.AppendMessagesRequest(messages=messages), attempts)
        if len(response.results) != len(messages):
            problem = "the response does not contain one result per message"
            raise InternalError("BAD_ANSWER", problem, outcome=Outcome.UNKNOWN)
    except EunoeError as error:
        return [copy.copy(error) for _ in messages]
    return [result.ack if result.HasField("ack") else _status.from_status(result.error) for result in response.results]
