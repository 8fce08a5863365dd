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
from ..errors import EunoeError, FailedPreconditionError, InternalError, Outcome, PermissionDeniedError
from ._pool import Pool

_LEADER = "eunoe-leader"
# The first cluster version that stores private notes and the times of messages.
_NOTES_VERSION = 7
# The first cluster version that stores the parents of messages.
_THREADS_VERSION = 17
# The first cluster version that compares the number of a message's edits.
_EXPECTED_EDITS_VERSION = 18
_DESCRIBE_CALLER = Method("/eunoe.cluster.v1.ClusterService/DescribeCaller", types.DescribeCallerResponse)
_GET_STATUS = Method("/eunoe.cluster.v1.ClusterService/GetStatus", types.GetStatusResponse)
_LIST_INBOX = Method("/eunoe.desk.v1.DeskService/ListInbox", types.ListInboxResponse)
_PUT_ATTACHMENT = Method("/eunoe.chat.v1.ChatService/PutAttachment", types.PutAttachmentResponse)
# A node that gives one of these has examined the request, and will give it again.
_REFUSALS = ("ALREADY_EXISTS", "DATA_LOSS", "FAILED_PRECONDITION", "INVALID_ARGUMENT", "NOT_FOUND", "PERMISSION_DENIED")


class Calls:
    def __init__(self, context: Context) -> None:
        self.tenant = context.tenant
        self.timeouts = context.timeouts
        self.pool = Pool(context)
        self._has_token = context.token is not None
        self._token_can_change = self._has_token and not isinstance(context.token, str)
        self._binding: Binding | None = None
        # The versions that the cluster is known to have reached. A cluster's version never decreases.
        self._reached: set[int] = set()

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
        if _method.needs_threads(request):
            # An older cluster would store a reply as a root, and list all messages as a thread.
            await calls._require(_THREADS_VERSION, "has no replies or annotations")
        if isinstance(request, types.EditMessageRequest) and request.HasField("expected_edits"):
            await calls._require(_EXPECTED_EDITS_VERSION, "cannot check expected_edits")
        for message in _method.messages_of(request):
            if message.private or message.HasField("time"):
                await calls._require_notes(message.purpose)
        attempts = attempts or Attempts(self.timeouts.call, _method.request_id_of(request))
        shard = _method.shard_of(request)
        avoid = None
        while True:
            connection = None
            try:
                connection = await self.pool.checkout(attempts, shard, avoid, calls.token)
                timeout = attempts.time_left(self.timeouts.attempt)
                response, headers = await connection.channel.unary(method, request, connection.metadata, timeout)
            except EunoeError as error:
                avoid = self.pool.report(connection, error)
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

    async def _require(self, needed: int, lack: str) -> None:
        """Fails if the cluster is too old for a field, which it would ignore."""
        if needed in self._reached:
            return
        try:
            version = (await self.unary(_DESCRIBE_CALLER, types.DescribeCallerRequest())).cluster_version
        except EunoeError as error:
            if error.reason != "UNIMPLEMENTED":
                # The request was not sent, whatever happened to this read.
                error.outcome = Outcome.NO_EFFECT
                raise
            version = 0
        if version < needed:
            raise FailedPreconditionError("UPGRADE_UNDER_WAY", f"the cluster {lack} until it is fully upgraded")
        self._reached.add(needed)

    async def _require_notes(self, purpose: str) -> None:
        """Fails if the cluster is too old. It would ignore the fields, and show a private note to the visitor."""
        if _NOTES_VERSION in self._reached:
            return
        try:
            is_upgraded = await self._is_upgraded(purpose)
        except EunoeError as error:
            # The message was not sent, whatever happened to this read.
            error.outcome = Outcome.NO_EFFECT
            raise
        if not is_upgraded:
            problem = "the cluster cannot store times or private notes until it is fully upgraded"
            raise FailedPreconditionError("UPGRADE_UNDER_WAY", problem)
        self._reached.add(_NOTES_VERSION)

    async def _is_upgraded(self, purpose: str) -> bool:
        try:
            return (await self.unary(_GET_STATUS, types.GetStatusRequest())).cluster_version >= _NOTES_VERSION
        except PermissionDeniedError:
            if not self._has_token:
                raise
        # An agent may not read the status. Only a cluster that stores notes serves an inbox.
        await self.unary(_LIST_INBOX, types.ListInboxRequest(filter=types.InboxFilter(purpose=purpose), page_size=1))
        return True
