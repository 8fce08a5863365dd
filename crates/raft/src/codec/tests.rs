//! Golden bytes for every encoding, and checks that decoding is canonical.

use std::collections::BTreeMap;

use bytes::Bytes;
use eunoe_store::snapshot::Chunk;
use openraft::EntryPayload;
use openraft::entry::RaftEntry;
use openraft::raft::{
    AppendEntriesRequest, AppendError, TransferLeaderError, TransferLeaderRequest, VoteRequest, VoteResponse,
};
use openraft::vote::RaftLeaderId;
use proptest::prelude::*;

use super::recode::FORMS;
use super::*;
use crate::Node;
use crate::types::{Command, Entry, LeaderId, LogId, Membership, SnapshotMeta, StoredMembership, Vote};

fn id(index: u64) -> LogId {
    LogId::new(LeaderId::new(5, 2), index)
}

fn vote(committed: bool) -> Vote {
    Vote {
        leader_id: LeaderId::new(5, 2),
        committed,
    }
}

fn members(configs: &[&[u64]], nodes: &[u64]) -> Membership {
    let configs = configs
        .iter()
        .map(|ids| ids.iter().copied().collect())
        .collect::<Vec<_>>();
    let node = |id: u64| Node {
        address: format!("n{id}"),
        spki_sha256: [u8::try_from(id).expect("small"); 32],
    };
    let nodes: BTreeMap<u64, Node> = nodes.iter().map(|id| (*id, node(*id))).collect();
    Membership::new(configs, nodes).expect("all voters are nodes")
}

fn stored_members() -> StoredMembership {
    StoredMembership::new(Some(id(1)), members(&[&[1]], &[1]))
}

fn entry(payload: crate::types::Payload) -> Entry {
    Entry::new(id(300), payload)
}

fn append(entries: Vec<Entry>) -> AppendEntriesRequest<crate::types::TypeConfig> {
    AppendEntriesRequest {
        vote: vote(true),
        prev_log_id: Some(id(299)),
        entries,
        leader_commit: None,
    }
}

fn header() -> SnapshotHeader {
    SnapshotHeader {
        vote: vote(true),
        meta: SnapshotMeta {
            last_log_id: Some(id(300)),
            last_membership: stored_members(),
        },
    }
}

fn data_chunk() -> SnapshotChunk {
    SnapshotChunk::Data(Chunk {
        file: 1,
        offset: 300,
        data: Bytes::from_static(b"xy"),
    })
}

fn recode(form: &str) -> fn(&Bytes) -> Result<Bytes, DecodeError> {
    let found = FORMS.iter().find(|(name, _)| *name == form);
    found.expect("the encoding is in `FORMS`").1
}

const SPKI_1: &str = "0101010101010101010101010101010101010101010101010101010101010101";
const SPKI_2: &str = "0202020202020202020202020202020202020202020202020202020202020202";
const SPKI_3: &str = "0303030303030303030303030303030303030303030303030303030303030303";

/// The name of an encoding, the actual bytes, and the expected hex. Spaces only separate fields.
type Golden = (&'static str, Bytes, String);

/// Returns the golden cases for every encoding.
fn golden() -> Vec<Golden> {
    [
        stored_forms(),
        append_forms(),
        frame_forms(),
        call_forms(),
        snapshot_forms(),
    ]
    .concat()
}

fn blank() -> Entry {
    entry(EntryPayload::Blank)
}

fn stored_members_hex() -> String {
    format!("01 050201 01 0101 01 01 026e31 {SPKI_1}")
}

fn stored_forms() -> Vec<Golden> {
    let normal = EntryPayload::Normal(Command(Bytes::from_static(b"hi")));
    let joint = EntryPayload::Membership(members(&[&[1, 2], &[2, 3]], &[1, 2, 3]));
    let stored = stored_members_hex();
    let joint_hex = format!(
        "01 02 0502ac02 02 020102 020203 03 01 026e31 {SPKI_1} 02 026e32 {SPKI_2} 03 026e33 {SPKI_3}"
    );
    vec![
        ("log id", encode_log_id(&id(300)), "01 0502ac02".into()),
        ("vote", encode_stored_vote(&vote(true)), "01 0502 01".into()),
        ("vote", encode_stored_vote(&vote(false)), "01 0502 00".into()),
        ("entry", encode_entry(&blank()), "01 00 0502ac02".into()),
        (
            "entry",
            encode_entry(&entry(normal)),
            "01 01 0502ac02 6869".into(),
        ),
        ("entry", encode_entry(&entry(joint)), joint_hex),
        (
            "applied",
            encode_applied(Some(&id(300)), &stored_members()).into(),
            format!("01 01 0502ac02 {stored}"),
        ),
        (
            "applied",
            encode_applied(None, &StoredMembership::default()).into(),
            "01 00 00 00 00".into(),
        ),
    ]
}

fn frame_forms() -> Vec<Golden> {
    let body = Bytes::from_static(b"hi");
    let request = |call| RequestPart {
        id: 300,
        group: eunoe_types::GroupId(4),
        call,
        body: body.clone(),
    };
    let requests = [None, Some(crate::CallKind::Heartbeat)].map(request);
    let responses = [Some(body), None].map(|body| ResponsePart { id: 300, body });
    vec![
        ("requests", encode_requests(&[]), "01 00".into()),
        (
            "requests",
            encode_requests(&requests),
            "01 02 ac02 04 00 026869 ac02 04 03 026869".into(),
        ),
        (
            "responses",
            encode_responses(&responses),
            "01 02 ac02 01 026869 ac02 00".into(),
        ),
    ]
}

fn append_forms() -> Vec<Golden> {
    vec![
        (
            "append",
            encode_append(&append(vec![blank()])),
            "01 050201 01 0502ab02 00 01 06 01000502ac02".into(),
        ),
        (
            "append",
            encode_append(&append(Vec::new())),
            "01 050201 01 0502ab02 00 00".into(),
        ),
        (
            "append result",
            encode_append_result(&Ok(Some(id(300)))),
            "01 00 01 0502ac02".into(),
        ),
        (
            "append result",
            encode_append_result(&Ok(None)),
            "01 00 00".into(),
        ),
        (
            "append result",
            encode_append_result(&Err(conflict(id(300)))),
            "01 01 0502ac02".into(),
        ),
        (
            "append result",
            encode_append_result(&Err(AppendError::HigherVote(vote(false)))),
            "01 02 050200".into(),
        ),
    ]
}

fn call_forms() -> Vec<Golden> {
    let mut transferred = VoteRequest::new(vote(false), Some(id(300)));
    transferred.leadership_transfer_from = Some(Vote::new_committed(4, 1));
    vec![
        (
            "vote request",
            encode_vote_request(&VoteRequest::new(vote(false), None)),
            "01 050200 00 00".into(),
        ),
        (
            "vote request",
            encode_vote_request(&transferred),
            "01 050200 01 0502ac02 01".into(),
        ),
        (
            "vote response",
            encode_vote_response(&VoteResponse::new(vote(false), Some(id(300)), true)),
            "01 050200 01 01 0502ac02".into(),
        ),
        (
            "transfer",
            encode_transfer(&TransferLeaderRequest::new(vote(true), 3, Some(id(300)))),
            "01 050201 03 01 0502ac02".into(),
        ),
        ("transfer result", encode_transfer_result(&Ok(())), "01 00".into()),
        (
            "transfer result",
            encode_transfer_result(&Err(TransferLeaderError::VoteChanged {
                expected: vote(true),
                actual: vote(false),
            })),
            "01 01 050201 050200".into(),
        ),
        (
            "transfer result",
            encode_transfer_result(&Err(TransferLeaderError::LogNotFlushed {
                expected: Some(id(300)),
                actual: None,
            })),
            "01 02 01 0502ac02 00".into(),
        ),
    ]
}

fn snapshot_forms() -> Vec<Golden> {
    let stored = stored_members_hex();
    vec![
        (
            "header",
            encode_header(&header()),
            format!("01 050201 01 0502ac02 {stored}"),
        ),
        (
            "snapshot result",
            encode_snapshot_result(&vote(false)),
            "01 050200".into(),
        ),
        (
            "chunk",
            SnapshotChunk::Manifest(Bytes::from_static(b"abc")).encode(),
            "01 616263".into(),
        ),
        ("chunk", data_chunk().encode(), "02 01 ac02 7879".into()),
    ]
}

#[test]
fn every_encoding_matches_its_golden_bytes_and_round_trips() {
    for (form, encoded, expected) in golden() {
        assert_eq!(hex::encode(&encoded[..]), expected.replace(' ', ""), "{form}");
        let again = recode(form)(&encoded).expect(form);
        assert_eq!(again, encoded, "{form} does not round-trip");
    }
    let forms: Vec<_> = golden().into_iter().map(|(form, ..)| form).collect();
    for (form, _) in FORMS {
        assert!(forms.contains(form), "{form} has no golden bytes");
    }
}

/// Whether the encoding ends with a variable-length field whose length is given by its container.
fn is_open_ended(form: &str, encoded: &[u8]) -> bool {
    form == "chunk" || (form == "entry" && encoded[1] == 1)
}

#[test]
fn truncated_input_and_trailing_bytes_are_rejected() {
    for (form, encoded, _) in golden() {
        if is_open_ended(form, &encoded) {
            continue;
        }
        for end in 0..encoded.len() {
            assert!(
                recode(form)(&encoded.slice(..end)).is_err(),
                "{form} cut at {end}"
            );
        }
        let longer: Bytes = [&encoded[..], &[0]].concat().into();
        assert!(recode(form)(&longer).is_err(), "{form} with a trailing byte");
    }
    assert!(decode_entry(&Bytes::from_static(b"\x01\x01\x05")).is_err());
    assert!(decode_chunk(&Bytes::from_static(b"\x02\x01")).is_err());
}

#[test]
fn unknown_versions_are_refused() {
    for (form, encoded, _) in golden().into_iter().filter(|(form, ..)| *form != "chunk") {
        let mut newer = encoded.to_vec();
        newer[0] = 2;
        assert_eq!(
            recode(form)(&newer.into()),
            Err(DecodeError::UnknownTag(2)),
            "{form}"
        );
    }
}

#[test]
fn entries_of_a_request_must_be_consecutive() {
    let hole = Entry::new(id(302), EntryPayload::Blank);
    let request = append(vec![entry(EntryPayload::Blank), hole]);
    assert_eq!(
        decode_append(&encode_append(&request)).expect_err("the entries have a gap"),
        DecodeError::Range
    );
}

#[test]
fn an_empty_set_of_voters_is_refused() {
    // A membership entry with one set of no voters, and no nodes.
    let entry = Bytes::from_static(b"\x01\x02\x05\x02\x07\x01\x00\x00");
    assert_eq!(decode_entry(&entry).err(), Some(DecodeError::Range));
}

#[test]
fn a_transfer_overrides_only_the_lease_of_the_leader_of_the_term_before() {
    let named = |is_transfer: bool, own: Vote| {
        let mut request = VoteRequest::new(Vote::new(5, 2), None);
        request.leadership_transfer_from = is_transfer.then_some(Vote::new_committed(4, 1));
        let mut received = decode_vote_request(&encode_vote_request(&request)).unwrap();
        name_transferring_leader(&mut received, own);
        received.leadership_transfer_from
    };
    let leader = Vote::new_committed(4, 1);
    assert_eq!(named(true, leader), Some(leader));
    assert_eq!(named(false, leader), None);
    assert_eq!(named(true, Vote::new_committed(5, 1)), None, "a later leader");
    assert_eq!(named(true, Vote::new(4, 1)), None, "a candidate");
}

#[test]
fn a_forwarded_entry_is_not_encoded_again() {
    let encoded = encode_entry(&entry(EntryPayload::Normal(Command(Bytes::from_static(b"hi")))));
    let again = encode_entry(&decode_entry(&encoded).expect("an entry"));
    assert_eq!(again.as_ptr(), encoded.as_ptr(), "the entry was copied");
}

proptest! {
    #[test]
    fn arbitrary_bytes_are_rejected_or_canonical(bytes in prop::collection::vec(any::<u8>(), 0..200)) {
        let bytes = Bytes::from(bytes);
        for (form, recode) in FORMS {
            if let Ok(again) = recode(&bytes) {
                prop_assert_eq!(&again, &bytes, "{} has two encodings", form);
            }
        }
    }

    #[test]
    fn damaged_encodings_are_rejected_or_canonical(
        which in any::<prop::sample::Index>(),
        at in any::<prop::sample::Index>(),
        value in any::<u8>(),
    ) {
        let golden = golden();
        let (form, encoded, _) = which.get(&golden);
        let mut damaged = encoded.to_vec();
        *at.get_mut(&mut damaged[..]) = value;
        let damaged = Bytes::from(damaged);
        if let Ok(again) = recode(form)(&damaged) {
            prop_assert_eq!(&again, &damaged, "{} has two encodings", form);
        }
    }
}
