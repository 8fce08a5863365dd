//! Fuzz targets for peer messages.

use eunoe_chat::messaging::Notice;
use eunoe_proto::peer as proto;
use eunoe_raft::CallKind;
use eunoe_types::fuzzing::{Bytes, Reader};
use eunoe_types::{ConversationId, NodeId};
use prost::Message;

use super::{changes, ping, server};
use crate::tls::fuzzing::REALM;

/// Messages that are validated beyond protobuf decoding, and messages that carry bytes for other parsers.
pub(crate) const MESSAGES: &[Reader] = &[
    ("raft call", |bytes| {
        read(bytes, |call: proto::RaftCallRequest| {
            let kind = u8::try_from(call.kind).ok().and_then(CallKind::from_number);
            kind.is_some_and(|kind| {
                assert_eq!(
                    u32::from(kind.number()),
                    call.kind,
                    "a call kind has two encodings"
                );
                true
            })
        })
    }),
    ("raft append", |bytes| {
        read(bytes, |_: proto::RaftAppendRequest| true)
    }),
    ("raft snapshot", |bytes| {
        read(bytes, |_: proto::RaftSnapshotRequest| true)
    }),
    ("propose", |bytes| read(bytes, |_: proto::ProposeRequest| true)),
    ("proposed", |bytes| {
        read(bytes, |answer: proto::ProposeResponse| answer.outcome.is_some())
    }),
    ("change", |bytes| {
        read(bytes, |request: proto::ChangeGroupRequest| {
            let change = request.change;
            let allow = request.allow_no_spare;
            change
                .and_then(|change| changes::read_change(change, allow))
                .is_some()
        })
    }),
    ("release", |bytes| {
        read(bytes, |request: proto::ReleaseRootRequest| {
            server::boot_id(&request.boot_id).is_ok()
        })
    }),
    ("cosign", |bytes| read(bytes, |_: proto::CosignRequest| true)),
    ("judge", |bytes| {
        read(bytes, |request: proto::JudgeNodeRequest| {
            crate::tls::read_candidate(&request.certificate, REALM).is_ok()
        })
    }),
    ("root", |bytes| read(bytes, |_: proto::InstallRootRequest| true)),
    ("state", |bytes| {
        read(bytes, |answer: proto::PingResponse| {
            ping::read_state(NodeId(answer.node_id), answer).is_ok()
        })
    }),
    ("typing", |bytes| {
        read(bytes, |notice: proto::RelayTypingRequest| {
            ConversationId::try_from(&notice.conversation_id[..]).is_ok()
        })
    }),
    ("notice", |bytes| {
        read(bytes, |request| Notice::decode(request).is_some())
    }),
];

fn read<M: Message + Default>(bytes: &Bytes, take: impl Fn(M) -> bool) -> bool {
    M::decode(bytes.clone()).is_ok_and(take)
}
