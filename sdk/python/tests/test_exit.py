"""A program that has used a blocking stream exits."""

import subprocess
import sys

# The last thread stands for one of gRPC's daemon threads, which the interpreter stops wherever they are.
PROGRAM = """
import socket, threading
import grpc
from eunoe._blocking_transport import Stream

listener = socket.create_server(("127.0.0.1", 0))
channel = grpc.insecure_channel(f"127.0.0.1:{listener.getsockname()[1]}")
call = channel.unary_stream("/Service/Method")(b"")
Stream(call, 60, channel).cancel()
for thread in threading.enumerate():
    if thread.name == "eunoe-watchdog":
        thread.join()
holder = threading.Thread(target=call._state.condition.acquire)
holder.start()
holder.join()
"""


def test_the_interpreter_exits_while_a_stopped_thread_has_the_lock_of_a_stream():
    assert subprocess.run([sys.executable, "-c", PROGRAM], timeout=60).returncode == 0
