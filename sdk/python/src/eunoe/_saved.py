"""The form of the values in the positions of `Client.changes`."""

import re
from collections.abc import Mapping

from .errors import InvalidArgumentError

# The key of the stream's position. The others are the ids of conversations.
STREAM = "stream"
# Every value of the complete mode starts with this, and every other with a digit.
COMPLETE = "complete "


def saved(positions: Mapping[str, str], key: str, pattern: str, *, complete: bool = False) -> str:
    """Returns a value that matches `pattern`, or an empty string if there is none."""
    if (value := positions.get(key)) is None:
        return ""
    if re.fullmatch(pattern, value := value.strip(), re.ASCII):
        return value
    problem = "a saved position is damaged"
    if re.match(r"\d" if complete else COMPLETE, value):
        problem = f"the positions were saved {'without' if complete else 'with'} complete=True; each mode needs its own"
    raise InvalidArgumentError("INVALID_ARGUMENT", problem, field="positions")
