//! Tests of calls between nodes.

use std::io;
use std::time::Duration;

use bytes::Bytes;
use eunoe_crypto::SecretBytes;
use eunoe_node::peer::calls::PeerCalls as _;
use eunoe_node::peer::outcome::{
    ChangeOutcome, ChangeRefusal, GivenRoot, GrantError, GroupChange, ProposeOutcome, RefusedGrant, RootPart,
    VerdictRefusal,
};
use eunoe_proto::peer::PossessRequest;
use eunoe_proto::peer::peer_service_client::PeerServiceClient;
use eunoe_raft::{Channel, PeerTransport as _, Removal, TransportError};
use eunoe_types::{BootId, ConversationId, GroupId, NodeId};
use futures::stream::{self, StreamExt as _};
use rustls::version::TLS13;

use crate::pair::{Pair, REFUSED, SLOT, SOON, Signs, row, state};

#[tokio::test]
async fn a_proposal_gets_its_outcome() {
    let pair = Pair::new().await;
    assert_eq!(
        pair.propose(b"x").await,
        ProposeOutcome::Reply(Bytes::from_static(&[2, 4, b'x']))
    );
    assert_eq!(
        pair.propose(b"l").await,
        ProposeOutcome::NotLeader(Some(NodeId(3)))
    );
    assert_eq!(pair.propose(b"n").await, ProposeOutcome::NotLeader(None));
    assert_eq!(pair.propose(b"o").await, ProposeOutcome::Overloaded);
    assert_eq!(pair.propose(b"u").await, ProposeOutcome::Unknown);
}

#[tokio::test]
async fn a_proposal_without_an_answer_is_unknown_once_it_may_have_been_sent() {
    let pair = Pair::new().await;
    let (to, command) = (pair.server.id, Bytes::from_static(b"w"));
    let late = pair
        .client
        .propose(to, GroupId(1), command.clone(), Duration::from_millis(100));
    assert_eq!(late.await, ProposeOutcome::Unknown);
    let nobody = pair.client.propose(NodeId(8), GroupId(1), command.clone(), SOON);
    assert_eq!(nobody.await, ProposeOutcome::Unreachable);
    // Point node 2's entry at a closed port.
    let (id, mut entry) = pair.caller.entry();
    let closed = std::net::TcpListener::bind("127.0.0.1:0").unwrap();
    entry.address = closed.local_addr().unwrap().to_string();
    drop(closed);
    pair.known.replace([(id, entry)]);
    let deaf = pair.client.propose(id, GroupId(1), command, SOON);
    assert_eq!(deaf.await, ProposeOutcome::Unreachable);
}

#[tokio::test]
async fn changes_and_their_outcomes_cross_the_link() {
    let pair = Pair::new().await;
    let node = eunoe_raft::Node {
        address: "there:1".to_owned(),
        spki_sha256: [4; 32],
    };
    let changes = [
        GroupChange::AddLearner { id: NodeId(4), node },
        GroupChange::Promote(NodeId(4)),
        GroupChange::TransferLeader(NodeId(4)),
        GroupChange::Remove(Removal::of(NodeId(4))),
        GroupChange::MayRemove(Removal {
            id: NodeId(5),
            allow_no_spare: true,
        }),
    ];
    let mut outcomes = Vec::new();
    for (group, change) in (0..).zip(&changes) {
        let outcome = pair
            .client
            .change_group(pair.server.id, GroupId(group), change.clone(), SOON);
        outcomes.push(outcome.await);
    }
    let expected = [
        ChangeOutcome::Done,
        ChangeOutcome::NotLeader(Some(NodeId(3))),
        ChangeOutcome::NotLeader(None),
        ChangeOutcome::Refused(ChangeRefusal::NoSpare),
        ChangeOutcome::Unknown,
    ];
    assert_eq!(outcomes, expected);
    let seen = pair.handler.changes.lock().unwrap().clone();
    assert_eq!(
        seen,
        changes
            .map(|change| (pair.caller.id, change))
            .into_iter()
            .collect::<Vec<_>>()
    );
}

#[tokio::test]
async fn a_part_of_a_root_is_released_or_refused_with_the_reason() {
    let pair = Pair::new().await;
    let ask_for = async |part, node, boot: u8| {
        let boot = BootId([boot; 16]);
        let asked = (part, SLOT);
        pair.client
            .release_root(node, asked, boot, &Signs(NodeId(2)), SOON)
            .await
    };
    let ask = async |node, boot| ask_for(RootPart::Share, node, boot).await;
    assert_eq!(ask(pair.server.id, 0).await.unwrap().expose(), [7; 69]);
    let whole = ask_for(RootPart::Whole, pair.server.id, 0).await.unwrap();
    assert_eq!(whole.expose(), [7; 34]);
    for (first, refused) in [
        (1, RefusedGrant::Sealed),
        (2, RefusedGrant::NotAdmitted),
        (3, RefusedGrant::NotRecorded),
    ] {
        let error = ask(pair.server.id, first).await.unwrap_err();
        assert_eq!(error, GrantError::Refused(refused));
    }
    let nobody = ask(NodeId(8), 0).await.unwrap_err();
    assert_eq!(nobody, GrantError::Transport(TransportError::Refused));
}

#[tokio::test]
async fn a_certificate_alone_gets_nothing_of_a_root() {
    let pair = Pair::new().await;
    let to = pair.server.id;
    // A caller that has node 2's certificate but not the signing key on its disk.
    let asked = (RootPart::Share, SLOT);
    let released = pair
        .client
        .release_root(to, asked, BootId([0; 16]), &Signs(NodeId(5)), SOON);
    let refused = released.await.unwrap_err();
    assert_eq!(refused, GrantError::Refused(RefusedGrant::NotAdmitted));
    // The same for the recipient, when a root is sent to it.
    *pair.handler.signs_as.lock().unwrap() = Some(NodeId(5));
    let given = GivenRoot {
        slot: SLOT,
        root: Some(SecretBytes::new(vec![7; 34])),
        share: Some(SecretBytes::new(vec![8; 69])),
    };
    let brought = pair.client.install_root(to, given, &Signs(NodeId(2)));
    assert_eq!(brought.await.unwrap_err(), TransportError::Refused);
}

#[tokio::test]
async fn roots_leases_and_positions_cross_the_link() {
    let pair = Pair::new().await;
    let (to, client) = (pair.server.id, &pair.client);
    let given = |root: Option<Vec<u8>>, share: Option<Vec<u8>>| GivenRoot {
        slot: SLOT,
        root: root.map(SecretBytes::new),
        share: share.map(SecretBytes::new),
    };
    let both = given(Some(vec![7; 34]), Some(vec![8; 69]));
    assert!(client.install_root(to, both, &Signs(NodeId(2))).await.is_ok());
    // A realm's first share is sent without its root.
    assert!(
        client
            .install_root(to, given(None, Some(vec![9; 69])), &Signs(NodeId(2)))
            .await
            .is_ok()
    );
    // A refusal is not mistaken for confirmation that the share is stored.
    assert!(
        client
            .install_root(to, given(Some(vec![7; 34]), None), &Signs(NodeId(2)))
            .await
            .is_err()
    );
    let lease = client.renew_lease(to, SOON).await.expect("the lease is granted");
    assert_eq!((lease.ttl_ms, lease.control_index), (5_000, 77));
    assert!(client.await_applied(to, 77, SOON).await.is_ok());
    assert!(client.await_applied(to, 78, SOON).await.is_err());
}

#[tokio::test]
async fn a_node_retires_or_did_not_say_so() {
    let pair = Pair::new().await;
    let (client, to) = (&pair.client, pair.server.id);
    assert!(client.retire(to).await.is_err());
    assert_eq!(client.retire(to).await, Ok(()));
}

#[tokio::test]
async fn a_node_speaks_for_a_certificate_or_says_why_not() {
    let pair = Pair::new().await;
    let ask = async |node, certificate| pair.client.judge_node(node, certificate, SOON).await;
    assert_eq!(ask(pair.server.id, "a good one").await, Ok(()));
    for (certificate, why) in REFUSED {
        assert_eq!(ask(pair.server.id, certificate).await, Err(why));
    }
    assert_eq!(ask(NodeId(8), "a good one").await, Err(VerdictRefusal::Silent));
}

#[tokio::test]
async fn typing_pings_and_drains_arrive() {
    let pair = Pair::new().await;
    let conversation = ConversationId([3; 16]);
    let relayed = pair
        .client
        .relay_typing(pair.server.id, conversation, 6, true)
        .await;
    assert_eq!(relayed, Ok(()));
    assert_eq!(*pair.handler.typing.lock().unwrap(), [(6, true)]);
    assert_eq!(pair.client.ping(pair.server.id).await, Ok(state()));
    assert_eq!(pair.client.drain(pair.server.id).await, Ok(vec![GroupId(2)]));
}

#[tokio::test]
async fn how_long_an_answer_took_is_known_of_a_node_that_answers() {
    let pair = Pair::new().await;
    let begun = std::time::Instant::now();
    let took = pair.client.round_trip(pair.server.id).await.unwrap();
    assert!(took > Duration::ZERO && took <= begun.elapsed());
    let nobody = pair.client.round_trip(NodeId(8)).await;
    assert_eq!(nobody, Err(TransportError::Refused));
}

#[tokio::test]
async fn r4_a_key_that_is_near_answers_at_once_and_data_that_is_far_does_not() {
    let pair = Pair::new().await;
    let (id, far) = (pair.server.id, Duration::from_millis(200));
    let rows = || vec![row(b"one"), row(b"two")];
    assert!(pair.client.possession(id, rows()).await.is_ok());
    *pair.handler.rows_take.lock().unwrap() = far;
    // A relay that has the node's key can echo quickly, so at least one of these round trips is fast.
    let mut key = Duration::MAX;
    for _ in 0..32 {
        key = key.min(pair.client.round_trip(id).await.unwrap());
    }
    assert!(key < far, "{key:?}");
    assert!(pair.client.possession(id, rows()).await.unwrap() >= far);
}

#[tokio::test]
async fn what_a_node_does_not_have_it_cannot_show() {
    let pair = Pair::new().await;
    let id = pair.server.id;
    let missing = pair.client.possession(id, vec![row(b"one"), row(b"gone")]).await;
    assert!(missing.is_err());
    let other = (b"one".to_vec(), b"something else".to_vec());
    let wrong = pair.client.possession(id, vec![other]).await;
    assert_eq!(wrong, Err(TransportError::Broken));
}

#[tokio::test]
async fn r4_what_an_honest_node_shows_on_one_connection_shows_nothing_on_another() {
    let pair = Pair::new().await;
    let question = PossessRequest {
        nonce: Bytes::from_static(&[7; 32]),
        rows: vec![Bytes::from_static(b"one")],
    };
    let mut answers = Vec::new();
    for _ in 0..2 {
        let channel = pair
            .authority
            .channel(pair.server.address, &pair.caller.issued, &[&TLS13]);
        let mut connection = PeerServiceClient::new(channel);
        for _ in 0..2 {
            let answer = connection.possess(question.clone()).await.unwrap();
            answers.push(answer.into_inner().mac);
        }
    }
    assert_eq!((&answers[0], &answers[2]), (&answers[1], &answers[3]));
    assert_ne!(answers[0], answers[2]);
}

#[tokio::test]
async fn raft_calls_are_answered_or_refused() {
    let pair = Pair::new().await;
    assert_eq!(pair.call(1).await, Ok(Bytes::from_static(b"\x02vote")));
    assert_eq!(pair.call(9).await, Err(TransportError::Refused));
    // The mock treats group 8 as impersonation of another node.
    assert_eq!(pair.call(8).await, Err(TransportError::Refused));
}

#[tokio::test]
async fn an_append_stream_opens_idle_and_answers_in_order() {
    let pair = Pair::new().await;
    let (sender, mut answers) = pair.append().await;
    let big = Bytes::from(vec![5; 1 << 20]);
    for number in 0..64u8 {
        sender.unbounded_send(Bytes::from(vec![number])).unwrap();
        sender.unbounded_send(big.clone()).unwrap();
    }
    for number in 0..64u8 {
        assert_eq!(answers.next().await.unwrap().unwrap(), [number][..]);
        assert!(answers.next().await.unwrap().unwrap() == big);
    }
    drop(sender);
    assert!(answers.next().await.is_none());
}

#[tokio::test]
async fn an_append_stream_to_a_group_that_is_not_there_is_refused() {
    let pair = Pair::new().await;
    let requests = stream::iter([Bytes::from_static(b"x")]).boxed();
    let target = pair.target(Channel::Append);
    let opened = pair
        .transport
        .open_append_stream(target, GroupId(9), requests, SOON);
    let mut answers = opened.await.unwrap();
    assert_eq!(answers.next().await, Some(Err(TransportError::Refused)));
}

#[tokio::test]
async fn a_snapshot_arrives_whole_or_as_a_failure() {
    let pair = Pair::new().await;
    let send = |chunks: Vec<io::Result<Bytes>>| {
        let chunks = stream::iter(chunks).boxed();
        let (target, header) = (pair.target(Channel::Bulk), Bytes::from_static(b"h"));
        pair.transport
            .send_snapshot(target, GroupId(1), header, chunks, SOON)
    };
    let whole = vec![Ok(Bytes::from_static(b"1")), Ok(Bytes::from_static(b"2"))];
    assert_eq!(send(whole).await, Ok(Bytes::from_static(b"h12")));
    let torn = vec![
        Ok(Bytes::from_static(b"1")),
        Err(io::ErrorKind::UnexpectedEof.into()),
    ];
    assert_eq!(send(torn).await, Err(TransportError::Broken));
    let whole = vec![Ok(Bytes::from_static(b"3"))];
    assert_eq!(send(whole).await, Ok(Bytes::from_static(b"h3")));
    let ends = pair.echo.snapshots.lock().unwrap().clone();
    let torn = Err(io::ErrorKind::UnexpectedEof);
    assert_eq!(ends, [Ok(b"h12".to_vec()), torn, Ok(b"h3".to_vec())]);
}

#[tokio::test]
async fn a_snapshot_that_is_given_up_under_way_does_not_look_whole() {
    let pair = Pair::new().await;
    let chunks = stream::iter([Ok(Bytes::from_static(b"1"))]).chain(stream::pending());
    let (target, header) = (pair.target(Channel::Bulk), Bytes::from_static(b"h"));
    let late = Duration::from_millis(200);
    let sent = pair
        .transport
        .send_snapshot(target, GroupId(1), header, chunks.boxed(), late);
    assert_eq!(sent.await, Err(TransportError::Timeout));
    let end = loop {
        let ended = pair.echo.snapshots.lock().unwrap().pop();
        match ended {
            Some(end) => break end,
            None => tokio::task::yield_now().await,
        }
    };
    assert_eq!(end, Err(io::ErrorKind::UnexpectedEof));
}

#[tokio::test]
async fn a_caller_with_another_key_is_refused() {
    let pair = Pair::new().await;
    let (id, mut entry) = pair.caller.entry();
    entry.spki_sha256 = [0; 32];
    pair.admitted.replace([pair.server.entry(), (id, entry)]);
    // The server rejects the handshake after the caller considers it complete, so the error may come from
    // either side.
    assert!(pair.client.ping(pair.server.id).await.is_err());
    assert!(pair.call(1).await.is_err());
    pair.admitted.replace([pair.server.entry(), pair.caller.entry()]);
    assert!(pair.client.ping(pair.server.id).await.is_ok());
}

#[tokio::test]
async fn a_server_with_another_key_gets_nothing() {
    let pair = Pair::new().await;
    let (id, mut entry) = pair.server.entry();
    entry.spki_sha256 = [0; 32];
    pair.known.replace([(id, entry)]);
    assert_eq!(pair.client.ping(id).await, Err(TransportError::Unreachable));
    assert_eq!(pair.propose(b"x").await, ProposeOutcome::Unreachable);
    // Raft's membership has a different key than the directory, so the peer is not called at all.
    assert_eq!(pair.call(1).await, Err(TransportError::Refused));
}

#[tokio::test]
async fn a_node_under_another_nodes_address_gets_nothing() {
    let pair = Pair::new().await;
    let (_, entry) = pair.server.entry();
    pair.known.replace([(NodeId(3), entry)]);
    assert_eq!(
        pair.client.ping(NodeId(3)).await,
        Err(TransportError::Unreachable)
    );
}

#[tokio::test]
async fn a_removed_node_is_refused_on_its_open_connection() {
    let pair = Pair::new().await;
    let (sender, mut answers) = pair.append().await;
    sender.unbounded_send(Bytes::from_static(b"1")).unwrap();
    assert_eq!(answers.next().await, Some(Ok(Bytes::from_static(b"1"))));
    assert!(pair.client.ping(pair.server.id).await.is_ok());
    pair.admitted.replace([pair.server.entry()]);
    assert_eq!(
        pair.client.ping(pair.server.id).await,
        Err(TransportError::Refused)
    );
    assert_eq!(pair.propose(b"x").await, ProposeOutcome::Unreachable);
    // The open stream also ends, without responding to further requests.
    let _ = sender.unbounded_send(Bytes::from_static(b"2"));
    assert!(!matches!(answers.next().await, Some(Ok(_))));
}

#[tokio::test]
async fn a_stream_to_a_removed_node_ends() {
    let pair = Pair::new().await;
    let (_sender, mut answers) = pair.append().await;
    pair.known.replace([pair.caller.entry()]);
    assert_eq!(answers.next().await, Some(Err(TransportError::Refused)));
    assert!(answers.next().await.is_none());
}

#[tokio::test]
async fn a_removed_node_is_told_so_and_nothing_else() {
    let pair = Pair::new().await;
    let id = pair.server.id;
    assert!(pair.client.ping(id).await.is_ok());
    pair.admitted.replace_removed([pair.caller.entry()]);
    pair.admitted.replace([pair.server.entry()]);
    assert_eq!(pair.client.ping(id).await, Err(TransportError::Removed));
    assert_eq!(pair.propose(b"x").await, ProposeOutcome::Unreachable);
    // The same applies to a connection opened after the removal.
    let late = Pair::new().await;
    late.admitted.replace_removed([late.caller.entry()]);
    late.admitted.replace([late.server.entry()]);
    assert_eq!(
        late.client.ping(late.server.id).await,
        Err(TransportError::Removed)
    );
    assert!(late.call(1).await.is_err());
}
