"""The promises about lost responses, cut connections and killed nodes."""

import random
import threading
from collections.abc import Callable

from cluster import Cluster, wait_until
from driver import Call, Client, Session
from proxy import Proxy

MIB = 1024 * 1024


def _proxy(session: Session) -> Proxy:
    return Proxy(session.cluster.endpoints[1])


def _texts(tail: Call) -> list[tuple[int, str]]:
    return [(item["message"]["seq"], item["message"]["text"]) for item in tail.items if item["event"] == "message"]


def _append_without_ack(session: Session, proxy: Proxy, client: Client, chat: str, **fields: str) -> Call:
    """Returns an append whose message is stored, but whose ack never reaches the client."""
    client.list(chat).ok()
    proxy.lose("response")
    call = client.append(chat, "hello", **fields)
    wait_until(lambda: session.stored(chat), "the message is stored")
    return call


def a_lost_ack_is_retried_with_the_same_request_id(session: Session) -> None:
    with _proxy(session) as proxy:
        client, chat = session.connect(proxy.address), session.connect().create()
        call = _append_without_ack(session, proxy, client, chat)
        proxy.cut()
        assert (call.ok()["seq"], call.ok()["replayed"]) == (1, True), call.last
        assert session.stored(chat) == ["hello"]


def an_unknown_outcome_survives_failed_connections(session: Session) -> None:
    with _proxy(session) as proxy:
        direct = session.connect()
        client, chat = session.connect(proxy.address, seconds=8), direct.create()
        call = _append_without_ack(session, proxy, client, chat, request_id="chosen")
        proxy.refusing = True
        proxy.cut()
        assert call.error()["outcome"] == "unknown", call.last
        assert direct.append(chat, "hello", request_id="chosen").ok()["replayed"]


def an_unknown_outcome_survives_a_rejection(session: Session) -> None:
    with _proxy(session) as proxy:
        direct = session.connect()
        client, chat = session.connect(proxy.address), direct.create()
        client.list(chat).ok()
        direct.send("close", conversation_id=chat).ok()
        proxy.lose("request")
        call = client.append(chat, "x" * 8_000)
        wait_until(lambda: proxy.lost_bytes >= 8_000, "the request is sent")
        proxy.cut()
        assert (call.error()["reason"], call.error()["outcome"]) == ("CONVERSATION_CLOSED", "unknown"), call.last


def an_unreachable_endpoint_has_no_effect_and_is_skipped(session: Session) -> None:
    with Proxy(session.cluster.endpoints[1], refusing=True) as down:
        client = session.connect(down.address, session.cluster.endpoints[2])
        chat = client.create()
        assert [client.append(chat, "up").ok()["seq"] for _ in range(3)] == [1, 2, 3]
        alone = session.start_client(down.address, seconds=1)
        wait_until(alone.connecting.done.is_set, "connect ends")
        error = (alone.append(chat, "down") if "ok" in alone.connecting.last else alone.connecting).error()
        assert error["code"] in ("UNAVAILABLE", "DEADLINE_EXCEEDED") and error["outcome"] == "no_effect", error


def a_tail_resumes_after_lost_events(session: Session) -> None:
    with _proxy(session) as proxy:
        writer, texts = session.connect(), [f"message {number}" for number in range(1, 10)]
        chat = writer.create()
        tail = session.connect(proxy.address).send("tail", conversation_id=chat, after_seq=0)
        for start in range(0, len(texts), 3):
            writer.append(chat, texts[start]).ok()
            tail.wait_for_items(start + 1)
            proxy.lose("response")
            writer.append(chat, texts[start + 1]).ok()
            proxy.cut()
            writer.append(chat, texts[start + 2]).ok()
        writer.send("close", conversation_id=chat).ok()
        assert tail.all_items()[-1]["event"] == "closed" and proxy.cuts == 3
        assert _texts(tail) == list(enumerate(texts, start=1)), tail.items
        later = writer.send("tail", conversation_id=chat, position=tail.items[3]["position"])
        later.ok()
        assert _texts(later) == _texts(tail)[4:], later.items


def transfers_resume_after_a_cut(session: Session) -> None:
    content, source, copy = random.randbytes(3 * MIB + 1), session.file("source"), session.file("copy")
    source.write_bytes(content)
    with _proxy(session) as proxy:
        client = session.connect(proxy.address)
        chat = client.create()
        proxy.cut_after("request", 2 * MIB)
        uploaded = client.send("upload", conversation_id=chat, author="visitor/1", path=str(source)).ok()
        client.append(chat, "file", **uploaded).ok()
        proxy.cut_after("response", 2 * MIB)
        client.send("download", conversation_id=chat, path=str(copy), **uploaded).ok()
        assert proxy.cuts == 2, "a transfer was not cut"
        assert copy.read_bytes() == content, "the download differs from the upload"


def leader_kill(cluster: Cluster, drivers: int) -> Callable[[Session], None]:
    """Returns a check for which one node is killed, once every driver is appending to a group that it leads."""
    victim = cluster.leader_of("00")
    survivor = next(node for node in cluster.endpoints if node != victim)
    ready, killed = threading.Semaphore(0), threading.Event()

    def kill() -> None:
        for _ in range(drivers):
            ready.acquire()
        cluster.kill(victim)
        killed.set()

    def appends_and_tails_survive_a_killed_leader(session: Session) -> None:
        with Proxy(cluster.endpoints[survivor], refusing=True) as standby:
            try:
                writer = session.connect()
                # A conversation's group depends on its visitor.
                chats = (writer.create(f"visitor/{number}") for number in range(200))
                chat = next(chat for chat in chats if cluster.leader_of(chat) == victim)
                # The tail can reach only the victim at first, so it has to move.
                reader = session.connect(cluster.endpoints[victim], standby.address)
                tail = reader.send("tail", conversation_id=chat, after_seq=0)
                acked = {writer.append(chat, "first").ok()["seq"]: "first"}
                tail.wait_for_items(1)
                standby.refusing = False
            finally:
                ready.release()
            rounds_left = 5
            while rounds_left:
                rounds_left -= killed.is_set()
                texts = [f"message {len(acked) + number}" for number in range(4)]
                for text, call in [(text, writer.append(chat, text)) for text in texts]:
                    assert acked.setdefault(call.ok()["seq"], text) == text, "two acks have one sequence number"
            writer.send("close", conversation_id=chat).ok()
            tail.ok()
            assert list(enumerate(session.stored(chat), start=1)) == sorted(acked.items()), "lost or stored twice"
            assert _texts(tail) == sorted(acked.items()), "the tail has a gap or a repeat"

    threading.Thread(target=kill, daemon=True).start()
    return appends_and_tails_survive_a_killed_leader
