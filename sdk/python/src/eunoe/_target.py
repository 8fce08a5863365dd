"""What the parts of a conversation object read."""

from dataclasses import dataclass


@dataclass
class Target:
    id: str
    """Empty until a deferred conversation is created."""
    purpose: str
