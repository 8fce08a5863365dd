"""Tries a call on one node after another, until it succeeds, is rejected or times out."""

import copy
from collections.abc import AsyncIterator
from typing import Any, Self

from google.protobuf.message import Message

from .. import _method, errors, types
from .._asyncio_transport import sleep
from .._credentials import Metadata
from .._method import Method, Response
from .._person import PERSON_CHANGED, Binding
from .._retry import Attempts
from .._upload import Upload
from ..context import Context
from ..errors import EunoeError, FailedPreconditionError, InternalError, Outcome
from ._pool import Pool

_LEADER = "eunoe-leader"
_PUT_ATTACHMENT = Method("/eunoe.chat.v1.ChatService/PutAttachment", types.PutAttachmentResponse)
# A node that gives one of these has examined the request, and will give it again.
_REFUSALS = ("ALREADY_EXISTS", "DATA_LOSS", "FAILED_PRECONDITION", "INVALID_ARGUMENT", "NOT_FOUND", "PERMISSION_DENIED")


class Calls:
    def __init__(self, context: Context) -> None:
        self.tenant = context.tenant
        self.timeouts = context.timeouts
        self.pool = Pool(context)
        self._token_can_change = context.token is not None and not isinstance(context.token, str)
        self._binding: Binding | None = None

    def bound(self) -> Self:
        """Returns calls on the same connections that all act as one person: the one whom their first token names."""
        if self._binding is not None or not self._token_can_change:
            return self
        bound = copy.copy(self)
        bound._binding = Binding()
        return bound

    def token(self) -> Metadata:
        """Returns the token for one attempt."""
        metadata = self.pool.token()
        if self._binding is not None:
            self._binding.admit(metadata)
        return metadata

    def is_temporary(self, error: EunoeError) -> bool:
        """Whether the same read may succeed later, so that a reader without a deadline waits."""
        if error.retryable:
            return True
        if isinstance(error, errors.UnauthenticatedError):
            return self._token_can_change and error.reason != PERSON_CHANGED
        if error.from_node:
            return error.code not in _REFUSALS
        # A proxy without a backend may answer with any status.
        return not isinstance(error, FailedPreconditionError | errors.InvalidArgumentError)

    async def unary(self, method: Method[Response], request: Message, attempts: Attempts | None = None) -> Response:
        calls = self.bound()
        request = _method.completed(request, self.tenant)
        attempts = attempts or Attempts(self.timeouts.call, _method.request_id_of(request))
        # Each node limits the rate of drafts by itself, so they stay on one.
        is_draft = isinstance(request, types.SendDraftRequest)
        shard = _method.shard_of(request)
        avoid = None
        while True:
            connection = None
            try:
                connection = await self.pool.checkout(attempts, shard, avoid, calls.token, is_steady=is_draft)
                timeout = attempts.time_left(self.timeouts.attempt)
                response, headers = await connection.channel.unary(method, request, connection.metadata, timeout)
            except EunoeError as error:
                failed = self.pool.report(connection, error)
                avoid = avoid if error.reason == "DRAFT_RATE" else failed
                await sleep(attempts.backoff(error, idempotent=_method.is_idempotent(request)))
                continue
            if shard is not None and _method.returns_hint(request):
                # The responding node is the leader unless it names another.
                self.pool.routing.learn(shard, str(headers.get(_LEADER, connection.address)))
            return response

    async def pages(self, method: Method[Response], request: Message) -> AsyncIterator[Response]:
        calls = self.bound()
        following: Any = _method.completed(request, self.tenant)
        while True:
            page: Any = await calls.unary(method, following)
            following.page_token = page.next_page_token
            yield page
            if not following.page_token:
                return

    async def upload(self, header: types.AttachmentHeader, content: bytes) -> str:
        header = _method.completed(header, self.tenant)
        calls = self.bound()
        attempts = Attempts(self.timeouts.call, header.request_id)
        avoid = None
        furthest = 0
        while True:
            connection = None
            upload = Upload(header, content)
            try:
                connection = await self.pool.checkout(attempts, _method.shard_of(header), avoid, calls.token)
                timeout = self.timeouts.attempt
                response = await connection.channel.upload(_PUT_ATTACHMENT, upload, connection.metadata, timeout)
                return response.attachment_id
            except EunoeError as error:
                avoid = self.pool.report(connection, error)
                # If a node rejects the upload during a write, gRPC may replace its status with INTERNAL. The next
                # attempt gets the reason, and this one cannot have produced an attachment.
                if isinstance(error, InternalError) and not error.from_node and upload.is_incomplete:
                    error.outcome = Outcome.NO_EFFECT
                if upload.sent > furthest:
                    furthest = upload.sent
                    attempts.renew()
                await sleep(attempts.backoff(error))
