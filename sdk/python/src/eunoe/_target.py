"""What the parts of a conversation object read."""

from dataclasses import dataclass

from .errors import EunoeError


@dataclass
class Target:
    id: str
    """Empty until a deferred conversation is created."""
    purpose: str
    refusal: EunoeError | None = None
    """Why a deferred conversation will never be created."""
