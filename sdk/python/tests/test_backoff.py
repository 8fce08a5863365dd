"""How long a call waits after a refusal that names a delay."""

from eunoe._retry import Attempts
from eunoe.errors import ResourceExhaustedError


def eighth_delay(reason):
    attempts = Attempts(60)
    error = ResourceExhaustedError(reason, "refused", retryable=True)
    error.retry_after = 0.1
    return [attempts.backoff(error) for _ in range(8)][-1]


def test_only_an_overloaded_node_is_asked_ever_less_often():
    assert 1.1 <= eighth_delay("OVERLOADED") <= 2.1
    assert eighth_delay("EDIT_OVERTAKEN") <= 0.15
