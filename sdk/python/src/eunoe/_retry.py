"""The retry policy: the backoff between attempts, when to give up, and which error to report then."""

import random
import time

from ._tls import is_refusal
from .errors import DeadlineExceededError, EunoeError, Outcome

_BACKOFF_MIN = 0.02
_BACKOFF_MAX = 1.0
# Another node may accept a refused certificate, but waiting does not help it.
_REFUSED_RETRIES_MAX = 6
_REFUSED_SECONDS_MAX = 2.0


class Attempts:
    """The retry budget of one call, or of a stream since it last made progress."""

    def __init__(self, seconds: float, request_id: str | None = None) -> None:
        self._seconds = seconds
        self._request_id = request_id
        self._rejection: EunoeError | None = None
        self._previous: EunoeError | None = None
        self.outcome = Outcome.NO_EFFECT
        """What the failed attempts may have done. It never goes back."""
        self.renew()

    def renew(self) -> None:
        """Starts the budget again after progress."""
        self._until = time.monotonic() + self._seconds
        self._delay = _BACKOFF_MIN
        self._refused_at: list[float] = []

    def time_left(self, limit: float) -> float:
        return max(0, min(limit, self._until - time.monotonic()))

    def backoff(self, error: EunoeError, *, idempotent: bool = True) -> float:
        """Returns the seconds to wait after `error`. Raises if a retry would be useless, unsafe or too late."""
        if self.outcome is not Outcome.UNKNOWN and error.outcome is not Outcome.NO_EFFECT:
            self.outcome = error.outcome
        if not isinstance(error, DeadlineExceededError):
            self._previous = error
            self._rejection = error if error.from_node or is_refusal(error) else self._rejection
        delay = self._delay * random.uniform(1, 2)
        self._delay = min(self._delay * 2, _BACKOFF_MAX)
        if error.retry_after is not None:
            # A node that stays overloaded is asked ever less often.
            delay = error.retry_after + (delay if error.reason == "OVERLOADED" else min(delay, 2 * _BACKOFF_MIN))
        is_safe = idempotent or self.outcome is Outcome.NO_EFFECT
        may_pass = self._retries_refusal() if is_refusal(error) else error.retryable
        if may_pass and is_safe and time.monotonic() + delay < self._until:
            return delay
        # The last attempt often times out before a node can give a reason, or a connection can fail.
        if isinstance(error, DeadlineExceededError):
            same_failure = self._previous if self._previous and self._previous.reason == error.reason else None
            error = self._rejection or same_failure or error
        error.outcome, error.request_id = self.outcome, self._request_id
        error.retryable = error.retryable and is_safe
        raise error from error.__cause__

    def _retries_refusal(self) -> bool:
        self._refused_at.append(time.monotonic())
        is_recent = self._refused_at[-1] - self._refused_at[0] < _REFUSED_SECONDS_MAX
        return is_recent and len(self._refused_at) <= _REFUSED_RETRIES_MAX
