"""Tries a call on one node after another, until it succeeds, is rejected or times out."""

from collections.abc import AsyncIterator
from typing import Any

from google.protobuf.message import Message

from .. import _method, errors, types
from .._asyncio_transport import sleep
from .._method import Method, Response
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
_DESCRIBE_CALLER = Method("/eunoe.cluster.v1.ClusterService/DescribeCaller", types.DescribeCallerResponse)
_GET_STATUS = Method("/eunoe.cluster.v1.ClusterService/GetStatus", types.GetStatusResponse)
_LIST_INBOX = Method("/eunoe.desk.v1.DeskService/ListInbox", types.ListInboxResponse)
_PUT_ATTACHMENT = Method("/eunoe.chat.v1.ChatService/PutAttachment", types.PutAttachmentResponse)
# A node that gives one of these has examined the request, and will give it again.
_REFUSALS = ("ALREADY_EXISTS", "DATA_LOSS", "FAILED_PRECONDITION", "INVALID_ARGUMENT", "NOT_FOUND", "PERMISSION_DENIED")


class Calls:
    def __init__(self, context: Context) -> None:
        self.tenant, self.timeouts = context.tenant, context.timeouts
        self.pool = Pool(context)
        self._has_token = context.token is not None
        self._token_can_change = self._has_token and not isinstance(context.token, str)
        self._stores_notes = self._stores_threads = False

    def is_temporary(self, error: EunoeError) -> bool:
        """Whether the same read may succeed later, so that a reader without a deadline waits."""
        if error.retryable:
            return True
        if isinstance(error, errors.UnauthenticatedError):
            return self._token_can_change
        if error.from_node:
            return error.code not in _REFUSALS
        # A proxy without a backend may answer with any status.
        return not isinstance(error, FailedPreconditionError | errors.InvalidArgumentError)

    async def unary(self, method: Method[Response], request: Message, attempts: Attempts | None = None) -> Response:
        request = _method.completed(request, self.tenant)
        if _method.needs_threads(request):
            await self._require_threads()
        for message in _method.messages_of(request):
            if message.private or message.HasField("time"):
                await self._require_notes(message.purpose)
        attempts = attempts or Attempts(self.timeouts.call, _method.request_id_of(request))
        shard, avoid = _method.shard_of(request), None
        while True:
            connection = None
            try:
                connection = await self.pool.checkout(attempts, shard, avoid)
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
        following: Any = _method.completed(request, self.tenant)
        while True:
            page: Any = await self.unary(method, following)
            following.page_token = page.next_page_token
            yield page
            if not following.page_token:
                return

    async def upload(self, header: types.AttachmentHeader, content: bytes) -> str:
        header = _method.completed(header, self.tenant)
        attempts, avoid, furthest = Attempts(self.timeouts.call, header.request_id), None, 0
        while True:
            connection, upload = None, Upload(header, content)
            try:
                connection = await self.pool.checkout(attempts, _method.shard_of(header), avoid)
                channel, timeout = connection.channel, self.timeouts.attempt
                response = await channel.upload(_PUT_ATTACHMENT, upload, connection.metadata, timeout)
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

    async def _require_threads(self) -> None:
        """Fails if the cluster is too old. It would store a reply as a root, and list all messages as a thread."""
        if self._stores_threads:
            return
        try:
            version = (await self.unary(_DESCRIBE_CALLER, types.DescribeCallerRequest())).cluster_version
        except EunoeError as error:
            if error.reason != "UNIMPLEMENTED":
                # The request was not sent, whatever happened to this read.
                error.outcome = Outcome.NO_EFFECT
                raise
            version = 0
        if version < _THREADS_VERSION:
            problem = "the cluster has no replies or annotations until it is fully upgraded"
            raise FailedPreconditionError("UPGRADE_UNDER_WAY", problem)
        self._stores_threads = True

    async def _require_notes(self, purpose: str) -> None:
        """Fails if the cluster is too old. It would ignore the fields, and show a private note to the visitor."""
        if self._stores_notes:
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
        # A cluster's version never decreases.
        self._stores_notes = True

    async def _is_upgraded(self, purpose: str) -> bool:
        try:
            return (await self.unary(_GET_STATUS, types.GetStatusRequest())).cluster_version >= _NOTES_VERSION
        except PermissionDeniedError:
            if not self._has_token:
                raise
        # An agent may not read the status. Only a cluster that stores notes serves an inbox.
        await self.unary(_LIST_INBOX, types.ListInboxRequest(filter=types.InboxFilter(purpose=purpose), page_size=1))
        return True
