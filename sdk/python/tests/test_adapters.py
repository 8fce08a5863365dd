"""What every adapter promises, with a real agent of its framework on real nodes."""

import json

import pytest
from chatkit.store import NotFoundError

import eunoe
from cluster import running_cluster
from eunoe import content, errors, types
from frameworks import PERSON, Agents, ChatKit, LangGraph

FRAMEWORKS = [LangGraph, Agents, ChatKit]
VISITOR = types.ParticipantKind.PARTICIPANT_KIND_VISITOR


@pytest.fixture(params=FRAMEWORKS)
def framework(request, client):
    return request.param(client)


def threads(client):
    try:
        return list(client.conversations(PERSON, purpose="support", by_activity=True))
    except errors.NotFoundError:
        return []


def test_each_text_is_stored_once_and_found_with_its_author(framework, client):
    for _ in range(3):
        framework.talk()
    assert framework.history() == framework.expected(1, 2, 3)
    [thread] = threads(client)
    stored = b"".join(it.SerializeToString() for it in client.messages(thread.id, purpose="support"))
    assert [stored.count(text.encode()) for text in framework.history()] == [1] * len(framework.history())
    for text in framework.expected(2):
        [hit] = client.search(text, purpose="support", subject=PERSON)
        author = hit.message.author
        assert (author.kind == VISITOR, author.subject == PERSON) == (text.startswith("question"),) * 2


def test_an_annotation_is_no_part_of_a_thread(framework, client):
    def annotate(author):
        [thread] = threads(client)
        first = client.get_message(thread.id, 1, purpose="support")
        client.conversation(id=thread.id, purpose="support", author=author).annotate(first.id, "vote", "up")

    framework.talk()
    for author in (eunoe.visitor(PERSON), eunoe.agent("erased"), eunoe.agent("restricted")):
        annotate(author)
    framework.during_tool = lambda: annotate(eunoe.visitor(PERSON))
    framework.talk()
    client.erase_subject("erased")
    client.restrict("restricted", types.RestrictionGround.RESTRICTION_GROUND_ACCURACY)
    framework.talk()
    annotate(eunoe.visitor(PERSON))
    if isinstance(framework, LangGraph):
        framework.saver.prune(["thread"])
    assert framework.history() == framework.expected(1, 2, 3)
    stored = client.messages(threads(client)[0].id, purpose="support")
    assert [it.annotation.value for it in stored if it.HasField("annotation")] == ["up", "", "", "up", "up", "up"]


def test_a_thread_whose_start_is_gone_continues_with_a_turn_of_the_user(framework, client, monkeypatch):
    """A message that is about `day` loses its key with `day`, as one does whose day expires."""
    plain, is_old = content.message, [True]

    def message(*arguments, **options):
        result = plain(*arguments, **options)
        for part in result.parts if is_old else []:
            part.about.append("day")
        return result

    monkeypatch.setattr(content, "message", message)
    framework.talk()
    framework.during_tool = is_old.clear
    framework.talk()
    framework.talk()
    client.erase_subject("day")
    expected = framework.expected(3)
    # ChatKit's items do not depend on each other.
    assert framework.history() == (["answer 2", *expected] if isinstance(framework, ChatKit) else expected)
    framework.talk()
    assert framework.history()[-len(expected) * 2 :] == framework.expected(3, 4)


@pytest.mark.parametrize("first", [True, False])
@pytest.mark.parametrize("target", ["person", "thread"])
def test_a_late_write_does_not_bring_an_erased_thread_back(framework, client, target, first):
    def erase():
        # LangGraph writes in the background.
        while not threads(client):
            pass
        client.erase_subject(PERSON) if target == "person" else framework.delete()

    if not first:
        framework.talk()
    framework.during_tool = erase
    with pytest.raises((errors.FailedPreconditionError, NotFoundError)):
        framework.talk()
    assert (framework.history(), threads(client)) == ([], [])
    framework.during_tool, framework.thread = lambda: None, None
    framework.talk()
    assert framework.history() == framework.expected(framework.turns)


def test_a_hold_and_a_restriction_are_errors(framework, client, cluster, context):
    framework.talk()
    cluster.hold(context.tenant, PERSON)
    with pytest.raises(errors.FailedPreconditionError, match="LEGAL_HOLD"):
        framework.delete()
    assert framework.history() == framework.expected(1)
    client.restrict(PERSON, types.RestrictionGround.RESTRICTION_GROUND_ACCURACY)
    for call in (framework.history, framework.talk):
        with pytest.raises(errors.FailedPreconditionError, match="RESTRICTED"):
            call()


@pytest.mark.parametrize("kind", FRAMEWORKS)
def test_an_agent_outlives_the_leader_and_its_person_is_exported_and_erased(kind):
    timeouts = eunoe.Timeouts(connect=30, call=120)
    with (
        running_cluster() as cluster,
        eunoe.Client(eunoe.Context.load(cluster.context, tenant="acme", timeouts=timeouts)) as client,
    ):
        framework = kind(client)
        framework.talk()
        leader = cluster.leader_of(threads(client)[0].id)
        framework.during_tool = lambda: cluster.kill(leader)
        framework.talk()
        framework.during_tool = lambda: None
        framework.talk()
        assert framework.history() == framework.expected(1, 2, 3)

        cluster.run("subject", "export", PERSON, "--tenant", "acme", "-o", "export")
        page = (cluster.root / "export/index.html").read_text()
        assert [page.count(text) for text in framework.history()] == [1] * len(framework.history())

        erasure = client.erase_subject(PERSON, urgent=True)
        assert framework.history() == []
        client.wait_for_erasure(erasure.erasure.id, timeout=120)
        cluster.run("erasure", "receipt", erasure.erasure.id, "--tenant", "acme", "-o", "receipt")
        cluster.run("audit", "policy", "-o", "policy")
        options = ("--policy", "policy", "--min-strength", "test", "--output", "json")
        verdict = cluster.run("verify", "receipt", "receipt", *options)
        assert json.loads(verdict)["valid"]
