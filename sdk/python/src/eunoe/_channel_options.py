"""The settings that the blocking and the asyncio transport share."""

from google.protobuf.empty_pb2 import Empty

from ._method import Method
from .context import Context

# Larger than the largest evidence pack.
_RESPONSE_BYTES_MAX = 48 * 1024 * 1024

PROBE = Method("/grpc.health.v1.Health/Check", Empty)
"""A call without effect. gRPC does not report whether a failed call was sent, so this one opens the connection."""


def options(context: Context) -> list[tuple[str, str | int]]:
    return [
        ("grpc.ssl_target_name_override", context.server_name),
        ("grpc.max_receive_message_length", _RESPONSE_BYTES_MAX),
        ("grpc.enable_retries", 0),
        ("grpc.enable_http_proxy", 0),
        ("grpc.service_config_disable_resolution", 1),
        ("grpc.use_local_subchannel_pool", 1),
        ("grpc.initial_reconnect_backoff_ms", 100),
        ("grpc.max_reconnect_backoff_ms", 1_000),
        ("grpc.keepalive_time_ms", 10_000),
        ("grpc.keepalive_timeout_ms", 5_000),
        ("grpc.http2.ping_timeout_ms", 5_000),
        ("grpc.http2.max_pings_without_data", 0),
    ]
