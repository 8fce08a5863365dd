//! Only admitted nodes with their recorded keys can call or be called.

use super::*;

#[tokio::test]
async fn a_caller_with_another_key_is_refused() {
    let pair = Pair::new().await;
    let (id, mut entry) = pair.caller.entry();
    entry.spki_sha256 = [0; 32];
    pair.server_directory.replace([pair.server.entry(), (id, entry)]);
    // The server rejects the handshake after the caller considers it complete, so the error may come from
    // either side.
    assert!(pair.client.ping(pair.server.id).await.is_err());
    assert!(pair.call(1).await.is_err());
    pair.server_directory
        .replace([pair.server.entry(), pair.caller.entry()]);
    assert!(pair.client.ping(pair.server.id).await.is_ok());
}

#[tokio::test]
async fn a_server_with_another_key_gets_nothing() {
    let pair = Pair::new().await;
    let (id, mut entry) = pair.server.entry();
    entry.spki_sha256 = [0; 32];
    pair.caller_directory.replace([(id, entry)]);
    assert_eq!(pair.client.ping(id).await, Err(TransportError::Unreachable));
    assert_eq!(pair.propose(b"x").await, ProposeOutcome::Unreachable);
    assert_eq!(pair.call(1).await, Err(TransportError::Unreachable));
}

#[tokio::test]
async fn a_second_key_is_accepted_in_both_directions_until_it_is_withdrawn() {
    let pair = Pair::new().await;
    let with_second_key = |(id, mut entry): (NodeId, PeerEntry), is_accepted: bool| {
        entry.other_keys.extend(is_accepted.then_some(entry.spki_sha256));
        entry.spki_sha256 = [0; 32];
        (id, entry)
    };
    for (is_server_accepted, is_caller_accepted) in [(true, true), (false, true), (true, true), (true, false)]
    {
        let server = with_second_key(pair.server.entry(), is_server_accepted);
        pair.caller_directory.replace([server]);
        let caller = with_second_key(pair.caller.entry(), is_caller_accepted);
        pair.server_directory.replace([caller]);
        assert_eq!(
            pair.call(1).await.is_ok(),
            is_server_accepted && is_caller_accepted
        );
    }
}

#[tokio::test]
async fn a_node_at_another_nodes_address_is_sent_nothing() {
    let pair = Pair::new().await;
    let (_, entry) = pair.server.entry();
    pair.caller_directory.replace([(NodeId(3), entry)]);
    assert_eq!(
        pair.client.ping(NodeId(3)).await,
        Err(TransportError::Unreachable)
    );
}

#[tokio::test]
async fn a_removed_node_is_refused_on_its_open_connection() {
    let pair = Pair::new().await;
    let (sender, mut responses) = pair.append().await;
    sender.unbounded_send(Bytes::from_static(b"1")).unwrap();
    assert_eq!(responses.next().await, Some(Ok(Bytes::from_static(b"1"))));
    assert!(pair.client.ping(pair.server.id).await.is_ok());
    pair.server_directory.replace([pair.server.entry()]);
    assert_eq!(
        pair.client.ping(pair.server.id).await,
        Err(TransportError::Refused)
    );
    assert_eq!(pair.propose(b"x").await, ProposeOutcome::Unreachable);
    // The open stream also ends, without responding to further requests.
    let _ = sender.unbounded_send(Bytes::from_static(b"2"));
    assert!(!matches!(responses.next().await, Some(Ok(_))));
}

#[tokio::test]
async fn a_stream_to_a_removed_node_ends() {
    let pair = Pair::new().await;
    let (_sender, mut responses) = pair.append().await;
    pair.caller_directory.replace([pair.caller.entry()]);
    assert_eq!(responses.next().await, Some(Err(TransportError::Refused)));
    assert!(responses.next().await.is_none());
}

#[tokio::test]
async fn a_removed_node_learns_only_that_it_was_removed() {
    let pair = Pair::new().await;
    let id = pair.server.id;
    assert!(pair.client.ping(id).await.is_ok());
    pair.server_directory.replace_removed([pair.caller.entry()]);
    pair.server_directory.replace([pair.server.entry()]);
    assert_eq!(pair.client.ping(id).await, Err(TransportError::Removed));
    assert_eq!(pair.propose(b"x").await, ProposeOutcome::Unreachable);
    // The same applies to a connection opened after the removal.
    let late = Pair::new().await;
    late.server_directory.replace_removed([late.caller.entry()]);
    late.server_directory.replace([late.server.entry()]);
    assert_eq!(
        late.client.ping(late.server.id).await,
        Err(TransportError::Removed)
    );
    assert!(late.call(1).await.is_err());
}
