"""Converts gRPC statuses and transport failures to errors."""

import re
from typing import TypeVar

import grpc
from google.protobuf.message import DecodeError, Message
from google.rpc import error_details_pb2, status_pb2

from . import errors
from .errors import EunoeError, Outcome

Detail = TypeVar("Detail", bound=Message)

_DOMAIN = "eunoe"
_CLASSES: dict[str, type[EunoeError]] = {
    **{kind.code: kind for kind in EunoeError.__subclasses__()},
    "CANCELLED": errors.UnavailableError,
    "OUT_OF_RANGE": errors.InvalidArgumentError,
    "UNIMPLEMENTED": errors.FailedPreconditionError,
    "UNKNOWN": errors.UnavailableError,
}
_CODE_NAMES = {code.value[0]: code.name for code in grpc.StatusCode}
_TRANSIENT = (errors.UnavailableError, errors.DeadlineExceededError)
# After one of these, a call may have taken effect unless a node states otherwise.
_LOST = (*_TRANSIENT, errors.InternalError, errors.DataLossError)


def from_trailers(code: grpc.StatusCode, text: str | None, trailers: dict[str, str | bytes]) -> EunoeError:
    details = trailers.get("grpc-status-details-bin")
    # gRPC reports a proxy's HTTP status only in its own text, and with the code of a lost connection.
    if details is None and re.search(r"http2 header with status: 413\b", text or ""):
        problem = "a proxy refused the request with HTTP 413; raise its limit for the size of a body"
        return errors.InvalidArgumentError("PROXY_BODY_LIMIT", problem)
    try:
        status = status_pb2.Status.FromString(details if isinstance(details, bytes) else b"")
        status.code = code.value[0]
        return from_status(status)
    except DecodeError:
        return _foreign(code.name)


def from_status(status: status_pb2.Status) -> EunoeError:
    code = _CODE_NAMES.get(status.code, "UNKNOWN")
    info = _detail(status, error_details_pb2.ErrorInfo())
    if info is None or info.domain != _DOMAIN:
        return _foreign(code)
    error = _CLASSES.get(code, errors.InternalError)(info.reason, status.message)
    error.from_node = True
    if "outcome" in info.metadata:
        stated = info.metadata["outcome"]
        error.outcome = next((outcome for outcome in Outcome if outcome == stated), Outcome.UNKNOWN)
    elif isinstance(error, _LOST):
        error.outcome = Outcome.UNKNOWN
    if (bad := _detail(status, error_details_pb2.BadRequest())) is not None and bad.field_violations:
        violation = bad.field_violations[0]
        error.field = violation.field
        # The status's own message repeats the field.
        error._reword(violation.description or status.message)
    if (retry := _detail(status, error_details_pb2.RetryInfo())) is not None:
        error.retry_after = retry.retry_delay.ToNanoseconds() / 1e9
    is_forbidden = isinstance(error, errors.FailedPreconditionError)
    may_pass = isinstance(error, _TRANSIENT) or error.outcome is Outcome.UNKNOWN
    error.retryable = error.retry_after is not None or (may_pass and not is_forbidden)
    return error


def _detail(status: status_pb2.Status, detail: Detail) -> Detail | None:
    return detail if any(packed.Unpack(detail) for packed in status.details) else None


def _foreign(code: str) -> EunoeError:
    """Converts a status of the transport or of a proxy. Its text is untrusted and is dropped."""
    kind = _CLASSES.get(code, errors.InternalError)
    if kind is errors.UnavailableError:
        return kind(kind.code, "the connection to the node was lost", outcome=Outcome.UNKNOWN, retryable=True)
    if kind is errors.DeadlineExceededError:
        return timed_out()
    is_lost = issubclass(kind, _LOST)
    outcome = Outcome.UNKNOWN if is_lost else Outcome.NO_EFFECT
    return kind(code, "the call failed without a reason from a node", outcome=outcome, retryable=is_lost)


def timed_out() -> EunoeError:
    kind = errors.DeadlineExceededError
    return kind(kind.code, "no response within the deadline", outcome=Outcome.UNKNOWN, retryable=True)


def interrupted(message: str) -> EunoeError:
    return errors.UnavailableError("INTERRUPTED", message, outcome=Outcome.UNKNOWN, retryable=True)


def connect_failed(address: str, detail: str) -> EunoeError:
    """`detail` is the transport's text. Only a known cause is taken from it."""
    causes = {
        "refused": "the connection was refused",
        "certificate_verify_failed": "the CA does not verify the node's certificate",
        "hostname verification": "the node's certificate is not for the server name",
        "peer name": "the node's certificate is not for the server name",
        "alert": "the node rejected the handshake; check the client certificate and its validity period",
        "security connector": "a certificate or the key is unusable, or they do not match",
        "resolv": "the host name cannot be resolved",
    }
    other = "the connection failed or was closed; check the address and the client certificate"
    cause = next((cause for word, cause in causes.items() if word in detail.lower()), other)
    return errors.UnavailableError("CONNECT_FAILED", f"cannot connect to {address}: {cause}", retryable=True)


def may_hide_alert(detail: str) -> bool:
    """Whether the transport's text leaves open that the node was reached and refused the client's certificate."""
    others = "refused|remote host|timed out|timeout|resolv|verif|peer name|security connector"
    return not re.search(others, detail, re.IGNORECASE)


def connect_timed_out() -> EunoeError:
    return errors.DeadlineExceededError("CONNECT_FAILED", "no node could be reached in time", retryable=True)


def bad_context(message: str) -> EunoeError:
    return errors.InvalidArgumentError("BAD_CONTEXT", message)


def client_closed() -> EunoeError:
    return errors.FailedPreconditionError("CLIENT_CLOSED", "the client is closed")
