"""The SDK's errors: one class for each gRPC code that a node returns. They never contain message content."""

from enum import StrEnum
from typing import ClassVar


class Outcome(StrEnum):
    """Whether a failed call took effect."""

    NO_EFFECT = "no_effect"
    PARTIAL = "partial"
    """It was partly applied. Repeating the call resumes it."""
    UNKNOWN = "unknown"
    """It may have taken effect. Repeat it with the error's `request_id`, and it takes effect at most once."""


class EunoeError(Exception):
    """A call failed, after all the retries that were safe and fitted in its timeout."""

    code: ClassVar[str]
    """The name of the gRPC code."""

    def __init__(
        self,
        reason: str,
        message: str,
        *,
        outcome: Outcome = Outcome.NO_EFFECT,
        retryable: bool = False,
        field: str | None = None,
    ) -> None:
        super().__init__(reason, message)
        self.reason = reason
        """The stable reason, for example `CONVERSATION_CLOSED`."""
        self.message = message
        self.outcome = outcome
        self.retryable = retryable
        """Whether a retry with the same request id can succeed."""
        self.field = field
        """The request field that was rejected."""
        self.retry_after: float | None = None
        """The seconds that the node asked the caller to wait."""
        self.request_id: str | None = None
        """The id that the request had, which the SDK may have generated."""
        self.from_node = False
        """Whether a node gave the reason, and not the SDK, the transport or a proxy."""

    def _reword(self, message: str) -> None:
        self.message = message
        self.args = (self.reason, message)

    def __str__(self) -> str:
        field = f" ({self.field})" if self.field else ""
        doubt = "; it may or may not have taken effect" if self.outcome is Outcome.UNKNOWN else ""
        return f"{self.reason}{field}: {self.message}{doubt}"


class InvalidArgumentError(EunoeError):
    """A field or a setting is missing, malformed or out of range."""

    code = "INVALID_ARGUMENT"


class UnauthenticatedError(EunoeError):
    """The caller's certificate or token was rejected."""

    code = "UNAUTHENTICATED"


class PermissionDeniedError(EunoeError):
    """The caller's role does not allow the call."""

    code = "PERMISSION_DENIED"


class NotFoundError(EunoeError):
    """The resource does not exist, or the caller may not know that it does."""

    code = "NOT_FOUND"


class AlreadyExistsError(EunoeError):
    """The resource already exists with different content."""

    code = "ALREADY_EXISTS"


class FailedPreconditionError(EunoeError):
    """The resource's state forbids the call, for example because it is closed or erased."""

    code = "FAILED_PRECONDITION"


class AbortedError(EunoeError):
    """A concurrent change won."""

    code = "ABORTED"


class ResourceExhaustedError(EunoeError):
    """A quota, limit or queue is full."""

    code = "RESOURCE_EXHAUSTED"


class UnavailableError(EunoeError):
    """No node could serve the call."""

    code = "UNAVAILABLE"


class DeadlineExceededError(EunoeError):
    """The timeout passed."""

    code = "DEADLINE_EXCEEDED"


class DataLossError(EunoeError):
    """Stored data is corrupt."""

    code = "DATA_LOSS"


class InternalError(EunoeError):
    """A bug in a node, or a response that violates the protocol."""

    code = "INTERNAL"
