//! Tests of calls between nodes.

mod authentication;

use std::io;
use std::time::Duration;

use bytes::Bytes;
use eunoe_cluster::identity::peer::PeerEntry;
use eunoe_cluster::peer::calls::PeerCalls as _;
use eunoe_cluster::peer::outcome::{
    ApprovalRefusal, ChangeOutcome, ChangeRefusal, GrantError, GroupChange, ProposeOutcome, RefusedGrant,
    RootMaterial, RootPart,
};
use eunoe_cluster::peer::plain::PlainCalls as _;
use eunoe_crypto::{DeferredShare, SecretBytes};
use eunoe_proto::peer::peer_service_client::PeerServiceClient;
use eunoe_proto::peer::{AwaitAppliedRequest, PossessRequest};
use eunoe_raft::{CallKind, Channel, PeerTransport as _, Removal, TransportError};
use eunoe_types::{BootId, ConversationId, GroupId, NodeId};
use futures::stream::{self, StreamExt as _};
use rustls::version::TLS13;

use crate::pair::{CALL_TIMEOUT, Pair, REFUSED, SLOT, TestSigner, row, state};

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
async fn an_unanswered_proposal_is_unknown_if_it_may_have_been_sent() {
    let pair = Pair::new().await;
    let to = pair.server.id;
    let command = Bytes::from_static(b"w");
    let late = pair
        .client
        .propose(to, GroupId(1), command.clone(), Duration::from_millis(100));
    assert_eq!(late.await, ProposeOutcome::Unknown);
    let unknown_node = pair
        .client
        .propose(NodeId(8), GroupId(1), command.clone(), CALL_TIMEOUT);
    assert_eq!(unknown_node.await, ProposeOutcome::Unreachable);
    // Point node 2's entry at a closed port.
    let (id, mut entry) = pair.caller.entry();
    let closed = std::net::TcpListener::bind("127.0.0.1:0").unwrap();
    entry.address = closed.local_addr().unwrap().to_string();
    drop(closed);
    pair.caller_directory.replace([(id, entry)]);
    let closed_port = pair.client.propose(id, GroupId(1), command, CALL_TIMEOUT);
    assert_eq!(closed_port.await, ProposeOutcome::Unreachable);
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
            .change_group(pair.server.id, GroupId(group), change.clone(), CALL_TIMEOUT);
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
    let received = pair.handler.changes.lock().unwrap().clone();
    assert_eq!(
        received,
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

        pair.client
            .release_root(node, part, SLOT, boot, &TestSigner(NodeId(2)), CALL_TIMEOUT)
            .await
    };
    let ask = async |node, boot| ask_for(RootPart::Share, node, boot).await;
    assert_eq!(ask(pair.server.id, 0).await.unwrap().expose(), [7; 69]);
    let whole = ask_for(RootPart::Whole, pair.server.id, 0).await.unwrap();
    assert_eq!(whole.expose(), [7; 34]);
    // The handler returns a deferred share reversed.
    let deferred = RootPart::Deferred(DeferredShare::from_bytes(&[1, 2, 3]));
    let opened = ask_for(deferred, pair.server.id, 0).await.unwrap();
    assert_eq!(opened.expose(), [3, 2, 1]);
    for (first, refused) in [
        (1, RefusedGrant::Sealed),
        (2, RefusedGrant::NotAdmitted),
        (3, RefusedGrant::NotRecorded),
    ] {
        let error = ask(pair.server.id, first).await.unwrap_err();
        assert_eq!(error, GrantError::Refused(refused));
    }
    let unknown_node = ask(NodeId(8), 0).await.unwrap_err();
    assert_eq!(unknown_node, GrantError::Transport(TransportError::Refused));
}

#[tokio::test]
async fn a_certificate_alone_cannot_obtain_root_material() {
    let pair = Pair::new().await;
    let to = pair.server.id;
    // A caller that has node 2's certificate but not the signing key on its disk.

    let released = pair.client.release_root(
        to,
        RootPart::Share,
        SLOT,
        BootId([0; 16]),
        &TestSigner(NodeId(5)),
        CALL_TIMEOUT,
    );
    let refused = released.await.unwrap_err();
    assert_eq!(refused, GrantError::Refused(RefusedGrant::NotAdmitted));
    // The same for the recipient, when a root is sent to it.
    *pair.handler.signs_as.lock().unwrap() = Some(NodeId(5));
    let material = RootMaterial {
        slot: SLOT,
        root: Some(SecretBytes::new(vec![7; 34])),
        share: Some(SecretBytes::new(vec![8; 69])),
    };
    let installed = pair.client.install_root(to, material, &TestSigner(NodeId(2)));
    assert_eq!(installed.await.unwrap_err(), TransportError::Refused);
}

#[tokio::test]
async fn roots_leases_and_positions_cross_the_link() {
    let pair = Pair::new().await;
    let to = pair.server.id;
    let client = &pair.client;
    let material = |root: Option<Vec<u8>>, share: Option<Vec<u8>>| RootMaterial {
        slot: SLOT,
        root: root.map(SecretBytes::new),
        share: share.map(SecretBytes::new),
    };
    let both = material(Some(vec![7; 34]), Some(vec![8; 69]));
    assert!(
        client
            .install_root(to, both, &TestSigner(NodeId(2)))
            .await
            .is_ok()
    );
    // A realm's first share is sent without its root.
    assert!(
        client
            .install_root(to, material(None, Some(vec![9; 69])), &TestSigner(NodeId(2)))
            .await
            .is_ok()
    );
    // A refusal is not mistaken for confirmation that the share is stored.
    assert!(
        client
            .install_root(to, material(Some(vec![7; 34]), None), &TestSigner(NodeId(2)))
            .await
            .is_err()
    );
    let lease = client
        .renew_lease(to, CALL_TIMEOUT)
        .await
        .expect("the lease is granted");
    assert_eq!((lease.ttl_ms, lease.control_index), (5_000, 77));
    let await_applied =
        |control_index| client.await_applied(to, AwaitAppliedRequest { control_index }, CALL_TIMEOUT);
    assert!(await_applied(77).await.is_ok());
    assert!(await_applied(78).await.is_err());
}

#[tokio::test]
async fn retire_succeeds_only_once_the_node_confirms_it() {
    let pair = Pair::new().await;
    let client = &pair.client;
    let to = pair.server.id;
    assert!(client.retire(to).await.is_err());
    assert_eq!(client.retire(to).await, Ok(()));
}

#[tokio::test]
async fn a_node_approves_a_certificate_or_returns_the_reason() {
    let pair = Pair::new().await;
    let ask = async |node, certificate| pair.client.approve_node(node, certificate, CALL_TIMEOUT).await;
    assert_eq!(ask(pair.server.id, "a good one").await, Ok(()));
    for (certificate, refusal) in REFUSED {
        assert_eq!(ask(pair.server.id, certificate).await, Err(refusal));
    }
    assert_eq!(
        ask(NodeId(8), "a good one").await,
        Err(ApprovalRefusal::Unresponsive)
    );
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
async fn round_trip_time_is_measured_for_a_responsive_node() {
    let pair = Pair::new().await;
    let started = std::time::Instant::now();
    let elapsed = pair.client.round_trip(pair.server.id).await.unwrap();
    assert!(elapsed > Duration::ZERO && elapsed <= started.elapsed());
    let unknown_node = pair.client.round_trip(NodeId(8)).await;
    assert_eq!(unknown_node, Err(TransportError::Refused));
}

#[tokio::test]
async fn r4_proof_of_possession_detects_distant_data_behind_a_near_relay() {
    let pair = Pair::new().await;
    let id = pair.server.id;
    let row_delay = Duration::from_millis(200);
    let rows = || vec![row(b"one"), row(b"two")];
    assert!(pair.client.prove_possession(id, rows()).await.is_ok());
    *pair.handler.row_delay.lock().unwrap() = row_delay;
    // A relay that has the node's key can echo quickly, so at least one of these round trips is fast.
    let mut key = Duration::MAX;
    for _ in 0..32 {
        key = key.min(pair.client.round_trip(id).await.unwrap());
    }
    assert!(key < row_delay, "{key:?}");
    assert!(pair.client.prove_possession(id, rows()).await.unwrap() >= row_delay);
}

#[tokio::test]
async fn a_node_cannot_prove_possession_of_rows_it_lacks() {
    let pair = Pair::new().await;
    let id = pair.server.id;
    let missing = pair
        .client
        .prove_possession(id, vec![row(b"one"), row(b"gone")])
        .await;
    assert!(missing.is_err());
    let other = (b"one".to_vec(), b"something else".to_vec());
    let wrong = pair.client.prove_possession(id, vec![other]).await;
    assert_eq!(wrong, Err(TransportError::Broken));
}

#[tokio::test]
async fn r4_a_proof_of_possession_is_bound_to_its_connection() {
    let pair = Pair::new().await;
    let request = PossessRequest {
        nonce: Bytes::from_static(&[7; 32]),
        rows: vec![Bytes::from_static(b"one")],
    };
    let mut responses = Vec::new();
    for _ in 0..2 {
        let channel = pair
            .authority
            .channel(pair.server.address, &pair.caller.issued, &[&TLS13]);
        let mut connection = PeerServiceClient::new(channel);
        for _ in 0..2 {
            let response = connection.possess(request.clone()).await.unwrap();
            responses.push(response.into_inner().mac);
        }
    }
    assert_eq!((&responses[0], &responses[2]), (&responses[1], &responses[3]));
    assert_ne!(responses[0], responses[2]);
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
async fn a_rejected_voter_question_is_no_answer() {
    let pair = Pair::new().await;
    let ask = |group| {
        let to = pair.target(Channel::Control);
        let kind = CallKind::IsVoter;
        pair.transport
            .call(to, GroupId(group), kind, Bytes::new(), CALL_TIMEOUT)
    };
    // For group 10 the mock finds the call malformed.
    assert_eq!(ask(10).await, Err(TransportError::Broken));
    assert_eq!(pair.call(10).await, Err(TransportError::Broken));
    assert_eq!(ask(8).await, Err(TransportError::Refused));
}

#[tokio::test]
async fn a_recovery_holder_only_follows_the_control_group() {
    let pair = Pair::new().await;
    pair.server_directory.set_recovery_holders(vec![pair.caller.id]);
    let control = GroupId::CONTROL;
    let refused = Err(TransportError::Refused);
    let call = |group, kind| {
        let to = pair.target(Channel::Control);
        pair.transport.call(to, group, kind, Bytes::new(), CALL_TIMEOUT)
    };
    for kind in [
        CallKind::Vote,
        CallKind::PreVote,
        CallKind::Heartbeat,
        CallKind::TransferLeader,
    ] {
        assert_eq!(call(control, kind).await, refused);
    }
    for kind in [CallKind::ReadPosition, CallKind::IsVoter] {
        assert!(call(control, kind).await.is_ok());
        assert_eq!(call(GroupId(1), kind).await, refused);
    }
    let to = pair.target(Channel::Append);
    let requests = stream::pending().boxed();
    let opened = pair
        .transport
        .open_append_stream(to, control, requests, CALL_TIMEOUT);
    assert_eq!(opened.await.err(), Some(TransportError::Refused));
    let to = pair.target(Channel::Bulk);
    let chunks = stream::empty().boxed();
    let sent = pair
        .transport
        .send_snapshot(to, control, Bytes::new(), chunks, CALL_TIMEOUT);
    assert_eq!(sent.await, refused);
    assert_eq!(
        pair.client.drain(pair.server.id).await,
        Err(TransportError::Refused)
    );
    assert_eq!(
        pair.client.retire(pair.server.id).await,
        Err(TransportError::Refused)
    );
}

#[tokio::test]
async fn an_append_stream_opens_idle_and_answers_in_order() {
    let pair = Pair::new().await;
    let (sender, mut responses) = pair.append().await;
    let big = Bytes::from(vec![5; 1 << 20]);
    for number in 0..64u8 {
        sender.unbounded_send(Bytes::from(vec![number])).unwrap();
        sender.unbounded_send(big.clone()).unwrap();
    }
    for number in 0..64u8 {
        assert_eq!(responses.next().await.unwrap().unwrap(), [number][..]);
        assert!(responses.next().await.unwrap().unwrap() == big);
    }
    drop(sender);
    assert!(responses.next().await.is_none());
}

#[tokio::test]
async fn an_append_stream_to_an_unknown_group_is_refused() {
    let pair = Pair::new().await;
    let requests = stream::iter([Bytes::from_static(b"x")]).boxed();
    let target = pair.target(Channel::Append);
    let opened = pair
        .transport
        .open_append_stream(target, GroupId(9), requests, CALL_TIMEOUT);
    let mut responses = opened.await.unwrap();
    assert_eq!(responses.next().await, Some(Err(TransportError::Refused)));
}

#[tokio::test]
async fn a_snapshot_arrives_whole_or_as_a_failure() {
    let pair = Pair::new().await;
    let send = |chunks: Vec<io::Result<Bytes>>| {
        let chunks = stream::iter(chunks).boxed();
        let target = pair.target(Channel::Bulk);
        let header = Bytes::from_static(b"h");
        pair.transport
            .send_snapshot(target, GroupId(1), header, chunks, CALL_TIMEOUT)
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
async fn an_abandoned_snapshot_is_not_received_as_complete() {
    let pair = Pair::new().await;
    let chunks = stream::iter([Ok(Bytes::from_static(b"1"))]).chain(stream::pending());
    let target = pair.target(Channel::Bulk);
    let header = Bytes::from_static(b"h");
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
