"""Running programs, checking conditions and waiting for them."""

import contextlib
import subprocess
import time


class Failure(Exception):
    """A step's expectation was not met."""


def check(condition, message):
    if not condition:
        raise Failure(message)


def attempt(*command, stdin="", timeout=300, cwd=None):
    """Runs a program and returns its result, whatever its exit code."""
    words = [str(word) for word in command]
    try:
        return subprocess.run(
            words,
            input=stdin,
            capture_output=True,
            text=True,
            errors="replace",
            timeout=timeout,
            cwd=cwd,
            check=False,
        )
    except subprocess.TimeoutExpired:
        raise Failure(f"`{' '.join(words)}` did not exit within {timeout} s") from None


def run(*command, **options):
    """Runs a program that must succeed, and returns its standard output."""
    result = attempt(*command, **options)
    check(result.returncode == 0, f"`{' '.join(result.args)}` failed:\n{output(result)}")
    return result.stdout


@contextlib.contextmanager
def background(command, log, **options):
    """Runs a program until the block ends."""
    with open(log, "a") as sink, subprocess.Popen(command, stdout=sink, stderr=sink, **options) as process:
        try:
            yield
        finally:
            process.kill()


def output(result):
    return (result.stdout + result.stderr).strip()


def eventually(checks, seconds=120):
    """Repeats `checks` until it raises no Failure, and returns its result. Raises the last one on timeout."""
    deadline = time.monotonic() + seconds
    while True:
        try:
            return checks()
        except Failure as failure:
            if time.monotonic() >= deadline:
                raise Failure(f"after {seconds} s: {failure}") from None
        time.sleep(2)
