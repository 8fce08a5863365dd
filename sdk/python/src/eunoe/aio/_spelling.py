"""The spellings of a reference that a tenant takes for one person."""

import re
import unicodedata

from .. import types
from ..errors import NotFoundError, PermissionDeniedError
from ._base import Base

# Drawn as nothing, but neither control nor format characters.
_BLANK = re.compile("[\u034f\u115f\u1160\u3164\uffa0\ufe00-\ufe0f]")


def canonical(subject: str) -> str:
    """Returns a reference as the rule `canonical` spells it."""
    visible = "".join(it for it in _BLANK.sub("", subject) if unicodedata.category(it) not in ("Cc", "Cf"))
    return unicodedata.normalize("NFC", visible.strip())


def folded(subject: str) -> str:
    """Is the same for all spellings that any rule takes for one person."""
    return unicodedata.normalize("NFC", canonical(subject).lower())


async def settled(client: Base, subject: str) -> str:
    """Returns the canonical form if the tenant takes it for the same person. Only another form needs a call."""
    if (form := canonical(subject)) == subject:
        return subject
    try:
        policy = await client.services.policy.get_processing_policy(types.GetProcessingPolicyRequest())
    except NotFoundError:
        # A new tenant gets the rule `canonical`.
        return form
    except PermissionDeniedError:
        # A person's token has one spelling, and may not read the rule.
        return subject
    if policy.reference_rule == types.ReferenceRule.REFERENCE_RULE_EXACT:
        return subject
    # A person who was stored before the rule stays separate.
    own = await _generation(client, subject)
    return subject if own and own != await _generation(client, form) else form


async def _generation(client: Base, subject: str) -> bytes:
    try:
        return (await client.services.subject.get_subject(types.GetSubjectRequest(subject=subject))).generation
    except NotFoundError:
        return b""
