//! Golden replies of both state machines. Replies are not stored, but nodes of other releases decode them.

use eunoe_core::{control, data};
use eunoe_types::{ErasureId, Seq, TimeMs};

use crate::data::generate::commands;
use crate::support::table::{assert_golden, unhex};
use crate::support::{Rows, run};

const CONTROL: &[(&str, &str)] = &[
    ("done", "0101"),
    ("keys", "010206010203040506"),
    ("an erasure", "0104e1e1e1e1e1e1e1e1e1e1e1e1e1e1e1e101"),
    ("one under way", "0104e1e1e1e1e1e1e1e1e1e1e1e1e1e1e1e100"),
    ("GenesisDone", "010301"),
    ("NoGenesis", "010302"),
    ("PagesMissing", "010303"),
    ("NodeIdUsed", "010304"),
    ("NoSuchNode", "010305"),
    ("WrongEpoch", "010306"),
    ("WrongVersion", "010307"),
    ("SiteMalformed", "010320"),
    ("SiteOutside", "010321"),
    ("RequestIdReused", "010308"),
    ("NoSuchKey", "010309"),
    ("KeyErased", "01030a"),
    ("NothingToExpand", "01030b"),
    ("WrongAttempt", "01030c"),
    ("WrongChunk", "01030d"),
    ("WrongDigest", "01030e"),
    ("KeyNotFenced", "01030f"),
    ("TooFewHolders", "010310"),
    ("NoSuchErasure", "010311"),
    ("TooLate", "010312"),
    ("TenantMade", "010313"),
    ("AskedAgain", "010314"),
    ("BadSharing", "010318"),
    ("NotVerified", "010319"),
    ("NodeAdmitted", "01031a"),
    ("Sealed", "01031b"),
    ("OtherKeys", "010322"),
    ("NotSigned", "010323"),
    ("BadLease", "010324"),
    ("LeaseNotOver", "010325"),
    ("TooFewClocks", "010328"),
    ("OtherVersion", "010329"),
    ("TooManyRules", "01032a"),
    ("KeyNotErased", "01032b"),
    ("AnotherLeaves", "01033c"),
    ("AddressInUse", "01033d"),
    ("DestinationConfigured", "010346"),
    ("NodeFar", "010326"),
    ("NotJudged", "010327"),
];
const DATA: &[(&str, &str)] = &[
    ("reply 0", "01010101"),
    ("reply 1", "01010101"),
    ("reply 2", "01010201acd295ffbc3101000100"),
    ("reply 3", "01010202acd295ffbc310200020001"),
    ("reply 4", "01010381d095ffbc31"),
    ("reply 5", "0101140184d795ffbc3100"),
    ("reply 6", "01010203b6d795ffbc3100010100"),
    ("reply 7", "01011502e8d795ffbc3100"),
    ("reply 8", "0101160000"),
    ("reply 9", "0101160000"),
    ("reply 10", "01010204b8e795ffbc31000200"),
    ("reply 11", "0101160000"),
    ("reply 12", "010117"),
    ("reply 13", "01010a01"),
    ("reply 14", "01010100"),
    ("reply 15", "01010100"),
    ("reply 16", "01010501"),
    ("reply 17", "01010502"),
    ("reply 18", "01010381d095ffbc31"),
    ("reply 19", "0101140184d795ffbc3101"),
    ("reply 20", "01010503"),
    ("reply 21", "01011502e8d795ffbc3101"),
    ("reply 22", "0101160001"),
    ("reply 23", "0101160001"),
    ("reply 24", "01010504"),
    ("reply 25", "0101160001"),
    ("reply 26", "010117"),
    ("reply 27", "01010a01"),
];

/// Rejections whose row in the table has another name than the variant.
const LABELS: &[(&str, &str)] = &[
    ("SiteNotAllowed", "SiteOutside"),
    ("TenantCreated", "TenantMade"),
    ("Superseded", "AskedAgain"),
    ("KeyMismatch", "OtherKeys"),
    ("LeaseNotExpired", "LeaseNotOver"),
    ("RuleVersionMismatch", "OtherVersion"),
    ("AnotherLeaving", "AnotherLeaves"),
    ("NodeTooFar", "NodeFar"),
    ("NotApproved", "NotJudged"),
];

fn label(rejection: impl std::fmt::Debug) -> String {
    let name = format!("{rejection:?}");
    let listed = LABELS.iter().find(|(variant, _)| *variant == name);
    listed.map_or(name, |(_, label)| (*label).to_owned())
}

fn control_replies() -> Vec<(String, control::Reply)> {
    use control::{KeyOutcome, Rejection, Reply};
    let outcomes = vec![
        KeyOutcome::Created,
        KeyOutcome::Exists,
        KeyOutcome::Stale,
        KeyOutcome::Frozen,
        KeyOutcome::ParentErased,
        KeyOutcome::DayExpired,
    ];
    let rejections = [
        Rejection::GenesisDone,
        Rejection::NoGenesis,
        Rejection::PagesMissing,
        Rejection::NodeIdUsed,
        Rejection::NoSuchNode,
        Rejection::WrongEpoch,
        Rejection::WrongVersion,
        Rejection::SiteMalformed,
        Rejection::SiteNotAllowed,
        Rejection::RequestIdReused,
        Rejection::NoSuchKey,
        Rejection::KeyErased,
        Rejection::NothingToExpand,
        Rejection::WrongAttempt,
        Rejection::WrongChunk,
        Rejection::WrongDigest,
        Rejection::KeyNotFenced,
        Rejection::TooFewHolders,
        Rejection::NoSuchErasure,
        Rejection::TooLate,
        Rejection::TenantCreated,
        Rejection::Superseded,
        Rejection::BadSharing,
        Rejection::NotVerified,
        Rejection::NodeAdmitted,
        Rejection::Sealed,
        Rejection::KeyMismatch,
        Rejection::NotSigned,
        Rejection::BadLease,
        Rejection::LeaseNotExpired,
        Rejection::TooFewClocks,
        Rejection::RuleVersionMismatch,
        Rejection::TooManyRules,
        Rejection::KeyNotErased,
        Rejection::AnotherLeaving,
        Rejection::AddressInUse,
        Rejection::DestinationConfigured,
        Rejection::NodeTooFar,
        Rejection::NotApproved,
    ];
    let id = ErasureId([0xe1; 16]);
    let plain = [
        ("done".to_owned(), Reply::Done),
        ("keys".to_owned(), Reply::Keys(outcomes)),
        ("an erasure".to_owned(), Reply::Erasure { id, created: true }),
        ("one under way".to_owned(), Reply::Erasure { id, created: false }),
    ];
    plain
        .into_iter()
        .chain(rejections.map(|rejection| (label(rejection), Reply::Rejected(rejection))))
        .collect()
}

#[test]
fn control_replies_match_golden_bytes_and_decode() {
    let replies = control_replies();
    let encoded: Vec<_> = replies
        .iter()
        .map(|(name, reply)| (name.clone(), reply.encode()))
        .collect();
    assert_golden(CONTROL, &encoded);
    for ((_, bytes), (name, reply)) in CONTROL.iter().zip(replies) {
        assert_eq!(control::Reply::decode(&unhex(bytes)), Ok(reply), "{name}");
    }
}

/// Covers every kind of reply, as the state machine produces it.
#[test]
fn data_replies_match_golden_bytes() {
    let operations: Vec<_> = super::data_commands::operations()
        .into_iter()
        .map(|(_, operation)| operation)
        .collect();
    let mut twice = [&operations[..], &operations].concat();
    // Another caller's creation has another ciphertext.
    for operation in &mut twice[operations.len()..] {
        if let data::Operation::Create(new) = operation {
            new.sealed = b"again";
        }
    }
    let answers = run(&data::DataMachine, &mut Rows::default(), &commands(&twice), 1);
    let named: Vec<_> = answers
        .into_iter()
        .enumerate()
        .map(|(at, answer)| (format!("reply {at}"), answer.reply))
        .collect();
    assert_golden(DATA, &named);
}

#[test]
fn data_replies_of_every_kind_decode() {
    use data::{Appended, Rejection, Reply};
    let appended = Appended {
        seq: Seq(300),
        time: TimeMs(1_000),
        participant: 2,
        key_sets: vec![0, 200],
        revisions: 5,
    };
    let rejections = [
        Rejection::NoSuchConversation,
        Rejection::ConversationDiffers,
        Rejection::ConversationClosed,
        Rejection::RequestIdReused,
        Rejection::OutOfOrder,
        Rejection::UnknownNumber,
        Rejection::TooManyParticipants,
        Rejection::NoSuchMessage,
        Rejection::MessageRedacted,
        Rejection::EditConflict,
        Rejection::NoSuchAttachment,
        Rejection::AttachmentInUse,
    ];
    for (tag, rejection) in (1u8..=7).chain(20..).zip(rejections) {
        assert_eq!(
            data::decode_replies(&[1, 1, 4, tag]),
            Ok(vec![Reply::Rejected(rejection)])
        );
    }
    assert_eq!(
        data::decode_replies(&[1, 1, 4, 10]),
        Ok(vec![Reply::Rejected(Rejection::KeyErased)])
    );
    let known = [
        ("01010101", Reply::Created { new: true }),
        ("010102ac02e80702050200c801", Reply::Appended(appended)),
        ("010105ac02", Reply::AppendedBefore { seq: Seq(300) }),
        ("010103e807", Reply::Closed { time: TimeMs(1_000) }),
    ];
    for (bytes, reply) in known {
        assert_eq!(data::decode_replies(&unhex(bytes)), Ok(vec![reply]));
    }
}
