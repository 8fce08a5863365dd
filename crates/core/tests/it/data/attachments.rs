//! Attachments. An attachment must be complete before a message can reference it, belongs to one message, and
//! is deleted with that message.

use std::assert_matches;

use eunoe_core::data::{
    self, Append, AttachmentLink, DataMachine, DropUpload, Edit, KeySetRef, Operation, ParticipantRef,
    Redact, RedactionReason, Rejection, Reply, Section, StoreChunk,
};
use eunoe_core::invariant::Pass;
use eunoe_types::{AttachmentId, Day, GroupId, Kid, MessageId, Seq, TimeMs};

use super::generate::{commands, refs, replies};
use super::stream::{CONVERSATION, created};
use crate::support::{Rows, run};

/// The table of attachments, and the table of uploads that no message references.
const TABLES: [u8; 2] = [0x1c, 0x1d];

/// The rows of a data group with one conversation.
struct Fixture(Rows);

impl Fixture {
    fn new() -> Self {
        let mut fixture = Self(Rows::default());
        fixture.propose(created());
        fixture
    }

    fn propose(&mut self, operation: Operation<'_>) -> Reply {
        let reply = replies(&run(&DataMachine, &mut self.0, &commands(&[operation]), 1)).remove(0);
        let violations = Pass::new(GroupId(1))
            .finish(&self.0)
            .expect("the rows can be read");
        assert_eq!(violations, []);
        reply
    }

    fn chunk(&mut self, attachment: u8, number: u32, last: bool, content: u8) -> Reply {
        let keys = match number {
            0 => KeySetRef::Inline {
                day: Day(1),
                refs: refs(CONVERSATION, 1, vec![Kid([0x41; 16])]),
            },
            _ => KeySetRef::Number(0),
        };
        self.propose(Operation::StoreChunk(StoreChunk {
            conversation: CONVERSATION,
            attachment: AttachmentId([attachment; 16]),
            number,
            last,
            time: TimeMs(u64::from(number) + 10),
            section: Section {
                keys,
                envelope: &[content],
            },
        }))
    }

    fn append(&mut self, id: u8, attachments: Vec<AttachmentLink>) -> Reply {
        self.propose(Operation::Append(Append {
            conversation: CONVERSATION,
            id: MessageId([id; 16]),
            time: TimeMs(20),
            author: ParticipantRef::Number(0),
            purpose: 0,
            sections: Vec::new(),
            attachments,
            after: None,
        }))
    }

    fn edit(&mut self, message: u8, number: u32, attachments: Vec<AttachmentLink>) -> Reply {
        self.propose(Operation::Edit(Edit {
            conversation: CONVERSATION,
            message: MessageId([message; 16]),
            id: MessageId([0x80 + number as u8; 16]),
            time: TimeMs(30),
            number,
            sections: Vec::new(),
            attachments,
        }))
    }

    fn drop_upload(&mut self, attachment: u8, before: u64) {
        let upload = DropUpload {
            conversation: CONVERSATION,
            attachment: AttachmentId([attachment; 16]),
            before: TimeMs(before),
        };
        assert_eq!(self.propose(Operation::DropUpload(upload)), Reply::UploadDropped);
    }

    /// Counts the attachment rows, including chunks.
    fn rows(&self) -> usize {
        self.0.0.keys().filter(|key| TABLES.contains(&key[0])).count()
    }
}

fn attachment_ref(attachment: u8, chunks: u32) -> AttachmentLink {
    AttachmentLink {
        id: AttachmentId([attachment; 16]),
        chunks,
    }
}

fn is_stored(reply: &Reply) -> bool {
    matches!(reply, Reply::Stored(_))
}

#[test]
fn chunks_are_stored_in_order_and_only_once() {
    let mut fixture = Fixture::new();
    assert_eq!(
        fixture.chunk(7, 1, false, 1),
        Reply::Rejected(Rejection::OutOfOrder)
    );
    assert!(is_stored(&fixture.chunk(7, 0, false, 1)));
    assert_eq!(
        fixture.chunk(7, 2, true, 1),
        Reply::Rejected(Rejection::OutOfOrder)
    );
    assert!(is_stored(&fixture.chunk(7, 1, true, 1)));
    let before = fixture.0.clone();
    // Retrying the upload neither stores a chunk again nor replaces one.
    assert!(is_stored(&fixture.chunk(7, 0, false, 1)) && is_stored(&fixture.chunk(7, 1, true, 1)));
    // An upload that ends at a different chunk is a different upload. Chunk contents are compared by the
    // callers that can decrypt them.
    for (number, last) in [(0, true), (1, false), (2, true)] {
        let refused = fixture.chunk(7, number, last, 1);
        assert_eq!(refused, Reply::Rejected(Rejection::RequestIdReused));
    }
    assert_eq!(fixture.0, before);
}

#[test]
fn attachment_must_be_complete_and_belongs_to_one_message() {
    let mut fixture = Fixture::new();
    let none = Reply::Rejected(Rejection::NoSuchAttachment);
    assert_eq!(fixture.append(1, vec![attachment_ref(7, 1)]), none);
    fixture.chunk(7, 0, false, 1);
    assert_eq!(fixture.append(1, vec![attachment_ref(7, 1)]), none);
    fixture.chunk(7, 1, true, 1);
    // The chunk count in the reference must match the complete upload.
    assert_eq!(fixture.append(1, vec![attachment_ref(7, 1)]), none);
    assert_matches!(fixture.append(1, vec![attachment_ref(7, 2)]), Reply::Appended(_));
    let other = Reply::Rejected(Rejection::AttachmentInUse);
    assert_eq!(fixture.append(2, vec![attachment_ref(7, 2)]), other);
    fixture.drop_upload(7, u64::MAX);
    let row = data::attachment(&fixture.0, &CONVERSATION, &AttachmentId([7; 16])).expect("decodes");
    assert_eq!(
        row.expect("the attachment is kept because a message references it")
            .message,
        Some(Seq(1))
    );
    // The owning message may reference the attachment again.
    assert_matches!(fixture.edit(1, 1, vec![attachment_ref(7, 2)]), Reply::Edited(_));
}

#[test]
fn edits_and_redactions_delete_unreferenced_attachments() {
    let mut fixture = Fixture::new();
    for attachment in [7, 8, 9] {
        fixture.chunk(attachment, 0, false, 1);
        fixture.chunk(attachment, 1, true, 1);
    }
    fixture.append(1, vec![attachment_ref(7, 2), attachment_ref(8, 2)]);
    assert_eq!(
        fixture.rows(),
        10,
        "three rows per attachment, plus one for the pending upload"
    );
    // The edit keeps one attachment, drops one and adds one.
    assert_matches!(
        fixture.edit(1, 1, vec![attachment_ref(8, 2), attachment_ref(9, 2)]),
        Reply::Edited(_)
    );
    assert_eq!(fixture.rows(), 6);
    fixture.propose(Operation::Redact(Redact {
        conversation: CONVERSATION,
        seq: Seq(1),
        time: TimeMs(40),
        reason: RedactionReason::Withdrawn,
    }));
    assert_eq!(fixture.rows(), 0);
}

#[test]
fn unreferenced_upload_is_dropped_unless_still_active() {
    let mut fixture = Fixture::new();
    fixture.chunk(7, 0, false, 1);
    fixture.chunk(7, 1, false, 1);
    let waiting = data::uploads(&fixture.0, None, 9).expect("decodes");
    assert_eq!(waiting, [((CONVERSATION, AttachmentId([7; 16])), TimeMs(11))]);
    fixture.drop_upload(7, 10);
    assert_eq!(fixture.rows(), 4);
    fixture.drop_upload(7, 11);
    assert_eq!(fixture.rows(), 0);
    // An upload that continues after it was dropped has to start again.
    assert_eq!(
        fixture.chunk(7, 2, true, 1),
        Reply::Rejected(Rejection::OutOfOrder)
    );
}
