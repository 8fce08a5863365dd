"""The promises about calls on a healthy cluster."""

from driver import Client, Session

TEXTS = [f'{number}: Grüße "<b>" \\ \n 🦉 needle' for number in range(1, 8)]


def _fill(client: Client) -> str:
    chat = client.create()
    for seq, text in enumerate(TEXTS, start=1):
        assert client.append(chat, text).ok()["seq"] == seq
    return chat


def request_ids_deduplicate(session: Session) -> None:
    client = session.connect()
    first, again = (client.send("create", external_ref="ticket", visitor="visitor/1").ok() for _ in range(2))
    chat = first["conversation_id"]
    assert (first["created"], again) == (True, {"conversation_id": chat, "created": False})
    acks = [client.append(chat, "once", request_id="chosen").ok() for _ in range(2)]
    acks += [client.append(chat, "twice").ok() for _ in range(2)]
    assert [(ack["seq"], ack["replayed"]) for ack in acks] == [(1, False), (1, True), (2, False), (3, False)], acks
    assert client.append(chat, "other", request_id="chosen").error()["reason"] == "REQUEST_ID_REUSED"
    assert session.stored(chat) == ["once", "twice", "twice"]


def errors_are_typed(session: Session) -> None:
    client = session.connect()
    chat = client.create()
    invalid = client.append(chat, "text", author="x" * 129).error()
    assert (invalid["code"], invalid["outcome"]) == ("INVALID_ARGUMENT", "no_effect"), invalid
    assert "author" in invalid["field"], invalid
    client.send("close", conversation_id=chat).ok()
    closed = client.append(chat, "late").error()
    expected = {"code": "FAILED_PRECONDITION", "reason": "CONVERSATION_CLOSED", "outcome": "no_effect", "field": None}
    assert closed == expected, closed
    for call, code in [
        (client.list("0" * 32), "NOT_FOUND"),
        (client.send("tail", conversation_id="0" * 32, after_seq=0), "NOT_FOUND"),
        (session.connect(role="dpo").list(chat), "PERMISSION_DENIED"),
        (session.connect(token="not.a.token").list(chat), "UNAUTHENTICATED"),
    ]:
        assert (call.error()["code"], call.error()["outcome"]) == (code, "no_effect"), call.last
    assert session.stored(chat) == []


def pages_are_complete_and_in_order(session: Session) -> None:
    client = session.connect()
    chat = _fill(client)
    for call, expected in [
        (client.list(chat, page_size=2), TEXTS),
        (client.list(chat, page_size=3, backward=True), TEXTS[::-1]),
        (client.send("search", query="needle", page_size=2), TEXTS[::-1]),
    ]:
        assert [message["text"] for message in call.all_items()] == expected, call.items
    chats = [chat, *(client.create() for _ in range(4))]
    inbox = client.send("inbox", page_size=2).all_items()
    assert sorted(entry["conversation_id"] for entry in inbox) == sorted(chats), inbox


def a_visitors_token_reads_no_note_and_no_other_chat(session: Session) -> None:
    platform = session.connect(token=session.cluster.token(session.tenant, "platform"))
    chat, other = platform.create(), platform.create("visitor/2")
    platform.append(chat, "note", author="agent/1", kind="AGENT", private=True).ok()
    platform.append(chat, "answer", author="agent/1", kind="AGENT").ok()
    assert [message["private"] for message in platform.list(chat).all_items()] == [True, False]
    visitor = session.connect(token=session.cluster.token(session.tenant, "subject", "visitor/1"))
    assert visitor.list(chat).all_items() == [{"seq": 1, "text": "answer", "private": False, "state": "OK"}]
    assert visitor.list(other).error()["code"] in ("NOT_FOUND", "PERMISSION_DENIED")


def a_person_is_exported_and_erased_with_a_receipt(session: Session) -> None:
    client = session.connect()
    chat = _fill(client)
    assert [message["text"] for message in client.send("export", subject="visitor/1").all_items()] == TEXTS
    erasure = client.send("erase", subject="visitor/1").ok()
    assert erasure["state"] in ("FENCED", "REKEYED", "DESTROYED"), erasure["state"]
    after = client.list(chat).all_items()
    assert [(message["text"], message["state"]) for message in after] == [("", "ERASED")] * len(TEXTS), after
    receipt = client.send("receipt", erasure_id=erasure["erasure_id"], ticket=erasure["ticket"]).ok()["receipt"]
    paths = {name: session.file(name) for name in ("receipt", "ticket", "policy")}
    paths["receipt"].write_bytes(receipt.encode())
    paths["ticket"].write_bytes(erasure["ticket"].encode())
    session.cluster.run("audit", "policy", "-o", paths["policy"])
    files = (paths["receipt"], "--policy", paths["policy"], "--ticket", paths["ticket"])
    session.cluster.run("verify", "receipt", *files, "--min-strength", "test")


def _appends_per_node(session: Session, through_follower: bool) -> tuple[dict[int, int], dict[int, int]]:
    """Returns where nine appends went, and where they should have gone."""
    cluster, chat = session.cluster, session.connect().create()
    for _ in range(5):
        leader = cluster.leader_of(chat)
        nodes = sorted(cluster.endpoints, key=lambda node: node == leader)[: 1 if through_follower else None]
        client = session.connect(*(cluster.endpoints[node] for node in nodes))
        client.append(chat, "first").ok()
        before = cluster.appends_served()
        for _ in range(9):
            client.append(chat, "next").ok()
        served = {node: count - before[node] for node, count in cluster.appends_served().items()}
        # On a busy machine, the leadership may have moved.
        if cluster.leader_of(chat) == leader:
            return {node: count for node, count in served.items() if count}, {nodes[-1]: 9}
    raise AssertionError("the leader kept changing")


def leader_hints_are_followed_only_to_endpoints(session: Session) -> None:
    for through_follower in (False, True):
        served, expected = _appends_per_node(session, through_follower)
        assert served == expected, f"appends per node: {served}, expected {expected}"
