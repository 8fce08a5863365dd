"""Checks the JSON API against the OpenAPI document, with a generated client and with Schemathesis."""

import importlib
import json
import os
import ssl
import subprocess
import tomllib
from collections.abc import Iterator
from pathlib import Path
from typing import Any

import pytest

from cluster import TIMEOUT, Cluster, running_cluster

DOCUMENT = Path(__file__).resolve().parents[2] / "docs/reference/openapi.json"
PURPOSE, PERSON = "support", "visitor/1"


@pytest.fixture(scope="module")
def cluster() -> Iterator[Cluster]:
    with running_cluster() as running:
        yield running


def url(cluster: Cluster) -> str:
    return str(tomllib.loads(cluster.context.read_text())["http_url"])


def tool(cluster: Cluster, *arguments: str | Path) -> None:
    environment = {**os.environ, "NO_PROXY": "*"}
    command = [Path(os.environ["EUNOE_OPENAPI_TOOLS"], "bin/python"), "-m", *arguments]
    subprocess.run(command, cwd=cluster.root, env=environment, check=True, timeout=10 * TIMEOUT)


def test_a_generated_client_runs_the_quickstart(cluster: Cluster, monkeypatch: pytest.MonkeyPatch) -> None:
    (cluster.root / "generator.yml").write_text("post_hooks: []")
    options = ["--meta", "none", "--config", "generator.yml", "--fail-on-warning"]
    tool(cluster, "openapi_python_client", "generate", "--path", DOCUMENT, "--output-path", "generated", *options)
    monkeypatch.syspath_prepend(cluster.root)
    models = importlib.import_module("generated.models")
    client = importlib.import_module("generated").AuthenticatedClient(
        url(cluster),
        cluster.token("generated", "platform"),
        verify_ssl=ssl.create_default_context(cafile=cluster.directory / "tls/ca.pem"),
        httpx_args={"trust_env": False},
    )

    def call(method: str, request: Any, **fields: object) -> Any:
        function = importlib.import_module(f"generated.api.{method}").sync
        return function(client=client, body=request(tenant="generated", **fields))

    author = models.EunoeChatV1Participant(
        subject=PERSON, kind=models.EunoeChatV1ParticipantKind.PARTICIPANT_KIND_VISITOR
    )
    conversation = call(
        "chat_service.create_conversation",
        models.EunoeChatV1CreateConversationRequest,
        external_ref="ticket-1",
        profile=models.EunoeChatV1Profile.PROFILE_SUPPORT,
        participants=[author],
        purposes=[PURPOSE],
    ).conversation
    parts = [models.EunoeChatV1Part(text="Guten Tag!")]
    message = models.EunoeChatV1MessageInput(
        request_id="1", conversation_id=conversation.id, author=author, purpose=PURPOSE, parts=parts
    )
    assert call("chat_service.append_message", models.EunoeChatV1AppendMessageRequest, message=message).ack.seq == "1"

    def read(purpose: str) -> Any:
        name = models.EunoeChatV1ConversationName(id=conversation.id)
        return call(
            "chat_service.list_messages", models.EunoeChatV1ListMessagesRequest, conversation=name, purpose=purpose
        )

    assert read(PURPOSE).messages[0].parts[0].text == "Guten Tag!"
    assert (read("").reason, read("").field) == ("INVALID_FIELD", "purpose")
    reason = models.EunoeErasureV1ErasureReason.ERASURE_REASON_SUBJECT_REQUEST
    call("erasure_service.request_erasure", models.EunoeErasureV1RequestErasureRequest, subject=PERSON, reason=reason)
    assert read(PURPOSE).messages[0].state == models.EunoeChatV1ContentState.CONTENT_STATE_ERASED


def stricter(document: Any, role: str, conversation_id: str) -> Any:
    """Keeps the role's methods, forbids undocumented fields, and gives requests names that pass the first checks."""
    paths = document["paths"].items()
    document["paths"] = {path: it for path, it in paths if role in it["post"]["description"].rpartition("Roles:")[2]}
    names = {"tenant": role, "purpose": PURPOSE, "subject": PERSON, "conversationId": conversation_id}
    for name, schema in document["components"]["schemas"].items():
        if "properties" in schema:
            schema["additionalProperties"] = False
        if name.endswith("Request"):
            for field in names.keys() & schema["properties"].keys():
                schema["properties"][field] = {"const": names[field]}
            if "ConversationName" in str(schema["properties"].get("conversation")):
                schema["properties"]["conversation"] = {"const": {"id": conversation_id}}
            schema["required"] = sorted({"tenant", "purpose", "conversation"} & schema["properties"].keys())
    return document


@pytest.mark.parametrize("role", ["platform", "dpo"])
def test_schemathesis_finds_no_server_error_and_no_undocumented_response(cluster: Cluster, role: str) -> None:
    # Each role has a tenant of its name, because the calls change it.
    [created] = cluster.json("conversation", "create", "--tenant", role, "--ref", role, "--visitor", PERSON)
    cluster.run("append", "--tenant", role, "--ref", role, "--from", "visitor", "--text", "Guten Tag!")
    (cluster.root / "strict.json").write_text(
        json.dumps(stricter(json.loads(DOCUMENT.read_text()), role, created["id"]))
    )
    options = {
        "--url": url(cluster),
        "--tls-verify": str(cluster.directory / "tls/ca.pem"),
        "--header": f"authorization: Bearer {cluster.token(role, role)}",
        "--checks": "not_a_server_error,status_code_conformance,content_type_conformance,response_schema_conformance",
        # These streams last until the caller ends them.
        "--exclude-operation-id-regex": "TailConversation$|WatchInbox",
        "--phases": "fuzzing",
        "--max-examples": os.environ.get("EUNOE_OPENAPI_EXAMPLES", "5"),
        "--seed": "1",
        "--suppress-health-check": "all",
    }
    tool(cluster, "schemathesis.cli", "run", "strict.json", *(f"{key}={value}" for key, value in options.items()))
