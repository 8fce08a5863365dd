"""Keeps the interpreter from finalizing gRPC's calls when it exits.

A call's finalizer takes the call's lock. By then the interpreter has stopped all daemon threads, and if one of them
had that lock, the process would hang for good.
"""

import atexit
import ctypes
import threading
import weakref

_calls: weakref.WeakSet[object] = weakref.WeakSet()
_lock = threading.Lock()


def skip_at_exit(call: object) -> None:
    with _lock:
        _calls.add(call)


@atexit.register
def _leak_calls() -> None:
    with _lock:
        for call in _calls:
            # The interpreter would clear any reference that a module holds.
            ctypes.pythonapi.Py_IncRef(ctypes.py_object(call))
