"""Describes an RPC, and completes its requests."""

import copy
import re
import secrets
from dataclasses import dataclass
from typing import Any, Generic, TypeVar

from google.protobuf.message import Message

from . import types

Request = TypeVar("Request", bound=Message)
Response = TypeVar("Response", bound=Message)
_BATCHES = types.AppendMessagesRequest | types.AppendAtomicallyRequest


@dataclass(frozen=True)
class Method(Generic[Response]):
    path: str
    response: type[Response]

    def codec(self) -> dict[str, Any]:
        return {"request_serializer": _serialize, "response_deserializer": self.response.FromString}


def _serialize(request: Message) -> bytes:
    return request.SerializeToString()


def completed(request: Request, tenant: str) -> Request:
    """Returns a copy with the tenant and a request id, where it has such fields and they are empty."""
    result: Any = copy.deepcopy(request)
    if hasattr(result, "tenant") and not result.tenant:
        result.tenant = tenant
    for holder in messages_of(result) or [result]:
        if hasattr(holder, "request_id") and not holder.request_id:
            holder.request_id = secrets.token_hex(16)
    return result  # type: ignore[no-any-return]


def messages_of(request: Message) -> list[types.MessageInput]:
    """Returns the messages that a request appends."""
    if isinstance(request, types.AppendMessageRequest):
        return [request.message]
    return list(request.messages) if isinstance(request, _BATCHES) else []


def request_id_of(request: Message) -> str | None:
    holder = request.message if isinstance(request, types.AppendMessageRequest) else request
    return getattr(holder, "request_id", None)


def shard_of(request: Message) -> int | None:
    """Returns the shard of a request that names a conversation by its id."""
    holder = (
        request.message if isinstance(request, types.SendDraftRequest) else next(iter(messages_of(request)), request)
    )
    name = getattr(holder, "conversation", None)
    named = name.id if isinstance(name, types.ConversationName) else ""
    conversation_id = named or getattr(holder, "conversation_id", "")
    return int(conversation_id[:2], 16) if re.match(r"[0-9A-Fa-f]{2}", conversation_id) else None


def returns_hint(request: Message) -> bool:
    """Returns whether the response names the leader, if that is another node."""
    return isinstance(request, types.AppendMessageRequest | _BATCHES | types.ListMessagesRequest)


def is_idempotent(request: Message) -> bool:
    if isinstance(request, types.RotateRootRequest):
        return request.HasField("epoch")
    return not isinstance(request, types.TransferLeaderRequest | types.CreateBackupRequest | types.DrillRestoreRequest)
