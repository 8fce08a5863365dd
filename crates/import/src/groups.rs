//! Joins the fragments of each conversation, which may be anywhere in the files.
//!
//! A first pass notes where each conversation starts and ends. The next holds conversations in memory until
//! their last fragment, and leaves those that exceed its budget to a further pass.

use std::collections::{HashMap, HashSet};

use eunoe_cli_common::failure::Failure;

use crate::chat::{Chat, too_long};
use crate::formats::{Authors, Reader, settle_owner};
use crate::fragment::Fragment;
use crate::input::{self, Passes};
use crate::origin::{self, FileDigest};
use crate::records::refuse_oversized;
use crate::settings::{Format, Settings};
use crate::times::Hints;
use crate::warnings::fingerprint;

/// The budget for incomplete conversations. A single conversation may exceed it.
pub(super) const HELD_BYTES_MAX: usize = 128 * 1024 * 1024;
pub(super) const CHAT_BYTES_MAX: usize = 256 * 1024 * 1024;
/// Approximate memory for a fragment besides its text.
pub(super) const FRAGMENT_OVERHEAD_BYTES: usize = 400;

/// Receives a conversation or the reason why a record is rejected, and returns whether to go on.
pub(super) type Visitor<'a> = dyn FnMut(Result<Chat, Failure>) -> Result<bool, Failure> + 'a;

/// The fragments of one conversation.
struct Extent {
    /// The ordinals of the first and the last.
    first: u64,
    last: u64,
    bytes: usize,
    /// Whether the conversation has been passed on, or has a malformed fragment.
    is_done: bool,
}

/// The result of the first pass.
#[derive(Default)]
struct Index {
    extents: HashMap<[u8; 16], Extent>,
    digest: FileDigest,
    hints: Hints,
    authors: Authors,
}

/// The incomplete conversations of one pass.
#[derive(Default)]
struct Held {
    chats: HashMap<[u8; 16], Chat>,
    bytes: usize,
    bytes_max: usize,
    has_deferred: bool,
}

/// Passes each conversation to `visit` when its last fragment has been read.
pub(super) fn read(
    files: &[Passes],
    format: Format,
    settings: &Settings,
    held_bytes_max: usize,
    visit: &mut Visitor<'_>,
) -> Result<(), Failure> {
    let reader = Reader::new(files, format, settings)?;
    let mut settings = settings.clone();
    let mut index = Index::of(&reader, &settings)?;
    if settings.calendar.order.is_none()
        && let Some(order) = index.hints.date_order()?
    {
        settings.calendar.order = Some(order);
        index = Index::of(&reader, &settings)?;
    }
    index.authors.check(&settings)?;
    let changed = || Failure::io("read the input", &input::changed());
    let digest = index.digest.finish();
    let mut is_first_pass = true;
    loop {
        let mut held = Held {
            bytes_max: held_bytes_max,
            ..Held::default()
        };
        let is_complete = reader.pass(&settings, |ordinal, fragment| {
            let next = match fragment.chat {
                Ok(chat) => {
                    let extent = index.extents.get_mut(&fingerprint(&chat.external_ref));
                    let extent = extent.ok_or_else(changed)?;
                    let origin = origin::of(&digest, extent.first);
                    let joined = held.add(chat, ordinal, extent);
                    joined.map(|joined| {
                        joined.and_then(|chat| completed(chat, format, &settings, origin, digest))
                    })
                }
                Err(reason) => is_first_pass.then(|| Err(reason.at(fragment.place))),
            };
            next.map_or(Ok(true), &mut *visit)
        })?;
        if is_complete && !held.chats.is_empty() {
            return Err(changed());
        }
        if !is_complete || !held.has_deferred {
            return Ok(());
        }
        is_first_pass = false;
    }
}

impl Index {
    fn of(reader: &Reader<'_>, settings: &Settings) -> Result<Self, Failure> {
        let mut index = Self::default();
        reader.pass(settings, |ordinal, fragment| {
            refuse_oversized(fragment.place, &fragment.chat, settings)?;
            index.add(&fragment, ordinal);
            fragment
                .chat
                .iter()
                .for_each(|chat| index.authors.add(chat, settings));
            Ok(true)
        })?;
        Ok(index)
    }

    fn add(&mut self, fragment: &Fragment, ordinal: u64) {
        self.digest.add(&fragment.source);
        self.hints.add(fragment.hint, fragment.place);
        if let Some(external_ref) = &fragment.external_ref {
            let extent = self.extents.entry(fingerprint(external_ref)).or_insert(Extent {
                first: ordinal,
                last: ordinal,
                bytes: 0,
                is_done: false,
            });
            extent.last = ordinal;
            extent.bytes += fragment.source.len() + FRAGMENT_OVERHEAD_BYTES;
            extent.is_done |= fragment.chat.is_err();
        }
    }
}

impl Held {
    /// Adds a fragment, and returns its conversation if it was the last.
    fn add(&mut self, fragment: Chat, ordinal: u64, extent: &mut Extent) -> Option<Result<Chat, Failure>> {
        if extent.is_done {
            return None;
        }
        if extent.bytes > CHAT_BYTES_MAX {
            extent.is_done = true;
            return Some(Err(too_long("conversation", CHAT_BYTES_MAX).at(fragment.place)));
        }
        let key = fingerprint(&fragment.external_ref);
        if ordinal != extent.first {
            merge(self.chats.get_mut(&key)?, fragment);
        } else if self.chats.is_empty() || self.bytes + extent.bytes <= self.bytes_max {
            self.bytes += extent.bytes;
            self.chats.insert(key, fragment);
        } else {
            self.has_deferred = true;
            return None;
        }
        if ordinal != extent.last {
            return None;
        }
        extent.is_done = true;
        self.bytes -= extent.bytes;
        self.chats.remove(&key).map(Ok)
    }
}

/// Adds a fragment that is further on in the input. Only one that describes the conversation itself has a
/// creation time.
fn merge(chat: &mut Chat, mut later: Chat) {
    if later.updated_at.is_some() && later.updated_at < chat.updated_at {
        std::mem::swap(chat, &mut later);
        chat.place = later.place;
    }
    if later.created_at.is_some() {
        chat.created_at = later.created_at;
        chat.title = later.title;
        chat.is_closed = later.is_closed;
        chat.closed_at = later.closed_at;
        chat.updated_at = later.updated_at;
    }
    if !later.participants.is_empty() {
        chat.participants = later.participants;
    }
    chat.is_deleted |= later.is_deleted;
    chat.deleted_keys.extend(later.deleted_keys);
    chat.pages.extend(later.pages);
    chat.pages_total = chat.pages_total.max(later.pages_total);
    chat.turns.extend(later.turns);
    chat.warnings.extend(later.warnings);
    chat.unknown_keys.merge(&later.unknown_keys);
}

/// Keeps the last copy of each message, and puts the turns in order.
fn completed(
    mut chat: Chat,
    format: Format,
    settings: &Settings,
    origin: [u8; 32],
    file: [u8; 32],
) -> Result<Chat, Failure> {
    let mut seen = HashSet::<String>::from_iter(std::mem::take(&mut chat.deleted_keys));
    if chat.is_deleted {
        chat.turns.clear();
    }
    chat.turns.reverse();
    chat.turns
        .retain(|turn| turn.key.is_empty() || seen.insert(turn.key.clone()));
    chat.turns.reverse();
    // Chatwoot's times are in seconds, and its pages may be in any order. An answer follows its question.
    if format == Format::Chatwoot {
        let id = |key: &str| key.split('-').next().and_then(|id| id.parse::<u64>().ok());
        chat.turns
            .sort_by_key(|turn| (id(&turn.key), turn.key.ends_with("-answer")));
    }
    chat.turns.sort_by_key(|turn| turn.time);
    if (chat.pages.len() as u64) < chat.pages_total {
        chat.warn(
            "conversation_parts",
            "is incomplete, because the input lacks some of its pages",
        );
    }
    chat.origin = origin;
    chat.file = Some(file);
    let place = chat.place;
    settle_owner(&mut chat, settings)
        .and_then(|()| chat.complete())
        .map_err(|reason| reason.at(place))?;
    Ok(chat)
}
