"""A steady load of writes, and the check that each acknowledged write is stored exactly once."""

import collections
import threading
import time

from commands import Failure, attempt, check, output

# Enough conversations that most data groups get writes.
CONVERSATIONS = 8
PAUSE_SECONDS = 0.25


def reference(number):
    return f"load-{number % CONVERSATIONS}"


def text(number):
    return f"write {number}"


def create_conversations(release):
    for number in range(CONVERSATIONS):
        release.client("conversation", "create", "--ref", reference(number), "--visitor", f"visitor/{number}")


def check_writes(release):
    """A failed write may or may not be stored, but no write may be stored twice."""
    stored = collections.Counter(
        (reference(number), message.get("text"))
        for number in range(CONVERSATIONS)
        for message in release.client("read", "--ref", reference(number))
    )
    lost = [number for number in release.state["acknowledged"] if not stored[reference(number), text(number)]]
    check(not lost, f"{len(lost)} acknowledged writes are lost: {lost[:20]}")
    repeated = [message for message, count in stored.items() if count > 1]
    check(not repeated, f"{len(repeated)} writes are stored more than once: {repeated[:20]}")
    sent = {(reference(number), text(number)) for number in range(release.state["sent"])}
    unknown = [message for message in stored if message not in sent]
    check(not unknown, f"{len(unknown)} stored messages were never sent: {unknown[:20]}")


class Load:
    """Runs one `eunoe append` at a time. The only retries are those of `eunoe` itself."""

    def __init__(self, release):
        self.release = release
        self.acknowledged = 0
        self.errors = []
        self.slowest = 0.0
        self.stopping = threading.Event()
        self.thread = threading.Thread(target=self.write_until_stopped, daemon=True)

    def start(self):
        self.thread.start()

    def stop(self):
        self.stopping.set()
        if self.thread.is_alive():
            self.thread.join()

    def await_writes(self, count):
        target, deadline = self.acknowledged + count, time.monotonic() + 180
        while self.acknowledged < target:
            check(time.monotonic() < deadline, "the cluster acknowledges no writes")
            time.sleep(PAUSE_SECONDS)

    def write_until_stopped(self):
        while not self.stopping.wait(PAUSE_SECONDS):
            self.write()

    def write(self):
        state = self.release.state
        number = state["sent"]
        state["sent"] += 1
        append = ["append", "--ref", reference(number), "--from=visitor", "--text", text(number)]
        started = time.monotonic()
        try:
            result = attempt(*self.release.client_command(*append), timeout=150)
            check(result.returncode == 0, output(result))
        except Failure as failure:
            self.errors.append(f"{time.strftime('%H:%M:%S')} {text(number)}: {failure}")
        else:
            state["acknowledged"].append(number)
            self.acknowledged += 1
            self.slowest = max(self.slowest, time.monotonic() - started)
