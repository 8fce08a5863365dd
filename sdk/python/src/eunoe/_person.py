"""Whom a token names. The claims are only decoded, because it is the node that verifies them."""

import base64
import hashlib
import json
from typing import Any

from ._credentials import Metadata
from .errors import UnauthenticatedError

PERSON_CHANGED = "PERSON_CHANGED"
# These differ between a token and its renewal, and grant nothing.
_RENEWED_CLAIMS = ("exp", "iat", "jti", "nbf")


def _claims(metadata: Metadata) -> dict[str, Any] | None:
    try:
        _, payload, _ = dict(metadata).get("authorization", "").split(".")
        claims = json.loads(base64.urlsafe_b64decode(payload + "=="))
    except (ValueError, RecursionError):
        return None
    return claims if isinstance(claims, dict) else None


def subject_of(metadata: Metadata) -> str:
    """Returns the claim `sub`, or an empty string. A node reads an integer as its digits."""
    subject = (_claims(metadata) or {}).get("sub")
    return str(subject) if isinstance(subject, str | int) else ""


def rights_of(metadata: Metadata) -> bytes:
    """Returns a value that two tokens share only if one is a renewal of the other. One person may have two roles."""
    claims = _claims(metadata)
    lasting = metadata if claims is None else {name: it for name, it in claims.items() if name not in _RENEWED_CLAIMS}
    return hashlib.sha256(json.dumps(lasting, sort_keys=True).encode()).digest()


class Binding:
    """Admits only the tokens of the first person that it sees."""

    def __init__(self) -> None:
        self._person: tuple[object, object] | None = None

    def admit(self, metadata: Metadata) -> None:
        if (claims := _claims(metadata)) is None:
            if self._person is not None:
                raise UnauthenticatedError("TOKEN_UNAVAILABLE", "the current token is not a JWT", retryable=True)
            return
        person = (claims.get("iss"), claims.get("sub"))
        if self._person is None:
            self._person = person
        if person != self._person:
            problem = "the token now names another person; open the conversation or make the call again as them"
            raise UnauthenticatedError(PERSON_CHANGED, problem)
