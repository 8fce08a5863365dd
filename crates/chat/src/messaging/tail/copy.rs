//! `ListChanges`: what turns a caller's copy of a conversation into what it may read now (ADR 0055).

use std::sync::Arc;

use eunoe_boxed::boxed;
use eunoe_cluster::api_error::{ApiError, ApiResult};
use eunoe_core::control::KeyState;
use eunoe_core::data::{HeadOf, MessagesFrom, News, NewsAfter, Page, ReadLimit, Start};
use eunoe_types::{ConversationId, ErrorCode, Seq, TenantId, TimeMs};

use super::guard::Watched;
use crate::call::caller::{Caller, Reader};
use crate::cipher::decrypt::MessageView;
use crate::gate::permit::Refusal;
use crate::gate::permitted_read::PermittedRead;
use crate::messaging::tokens::CopyPosition;
use crate::messaging::{ChatService, ConversationName, Position};

/// Small, because an erasure does not reach the messages that wait in the caller's process.
const PAGE: ReadLimit = ReadLimit {
    rows: 32,
    bytes: 256 * 1024,
};

/// No node issues a position at this index of the control group, so the copy may be from any time.
const UNKNOWN_INDEX: u64 = 0;

/// Where the messages start for a caller that has no copy of a conversation.
#[derive(Clone, Copy)]
pub struct Since {
    /// The caller may have the earlier messages, so it learns only of their changes.
    pub wanted: TimeMs,
    /// The caller has had the earlier messages as new, and has since emptied its copy.
    pub handled: Option<TimeMs>,
}

/// One step for a copy.
pub enum Change {
    /// A new message.
    Message(MessageView),
    /// The new content of a message.
    Edited(MessageView),
    /// A message that was removed from the copy, or could not be read when it was new.
    Restored(MessageView),
    /// A message is no longer readable.
    Removed(Seq),
    /// The copy must drop the whole conversation. What is still readable follows.
    RemovedAll,
}

/// The next changes of a conversation.
#[derive(Default)]
pub struct Changes {
    /// In the order in which they apply.
    pub changes: Vec<Change>,
    /// Where to continue. `None` if the conversation is gone for good.
    pub position: Option<String>,
    /// Whether another call may return more.
    pub has_more: bool,
}

/// Returns the removal of everything, if the copy may have anything.
fn removal(old: Option<CopyPosition>) -> Vec<Change> {
    Vec::from_iter(old.filter(|old| old.at.seq > Seq(0)).map(|_| Change::RemovedAll))
}

/// Whether an error means that no copy of the content may be kept. A move changes nobody's decision, so it only
/// interrupts the feed.
fn withholds(error: &ApiError) -> bool {
    Refusal::caused(error) && error.reason != ApiError::from(Refusal::Moving).reason
}

impl ChatService {
    /// Returns the changes of a conversation after a position, which is empty if there is no copy. Only then does
    /// `since` count.
    #[boxed]
    pub async fn changes(
        self: &Arc<Self>,
        tenant: &TenantId,
        caller: &Caller,
        id: ConversationId,
        purpose: &str,
        position: &str,
        since: Option<Since>,
    ) -> ApiResult<Changes> {
        if caller.reader()? != Reader::Tenant {
            return Err(ApiError::new(
                ErrorCode::PermissionDenied,
                "ROLE",
                "changes need the role platform",
            ));
        }
        let old = match position.parse() {
            Ok(handled) => Some(self.after_handled(id, Seq(handled))?),
            Err(_) if position.is_empty() => None,
            Err(_) => Some(CopyPosition::decode(position)?),
        };
        let since = since.filter(|_| old.is_none());
        let unreadable = || {
            let mut changes = self.unreadable(id, old)?;
            changes.changes.extend(since.map(|_| Change::RemovedAll));
            Ok(changes)
        };
        let read = match self
            .readable(tenant, &Reader::Tenant, &ConversationName::Id(id), purpose)
            .await
        {
            Ok(read) if self.context.groups.is_in_use(id.kid())? => read,
            Ok(_) => return unreadable(),
            Err(error) if withholds(&error) => return unreadable(),
            Err(error) if error.code == ErrorCode::NotFound => {
                return Ok(Changes {
                    position: None,
                    ..unreadable()?
                });
            }
            Err(error) => return Err(error),
        };
        // Nothing would report the release of a legal hold that admits an unlisted purpose.
        read.conversation().purpose(purpose)?;
        match Box::pin(self.readable_changes(tenant, caller, read, old, since)).await {
            Err(error) if withholds(&error) => unreadable(),
            changes => changes,
        }
    }

    /// Returns the position of a copy of which only the last message is known.
    fn after_handled(&self, id: ConversationId, seq: Seq) -> ApiResult<CopyPosition> {
        Ok(CopyPosition {
            at: Position {
                incarnation: self.context.incarnation(self.context.groups.recovery_of(&id))?,
                cluster: self.context.cluster_tag()?,
                control_index: UNKNOWN_INDEX,
                seq,
                revision: 0,
                has_placeholders: false,
            },
            seen: seq,
            has_policy: false,
            has_visitor: false,
        })
    }

    /// Returns the last message before a time.
    async fn last_before(&self, read: &PermittedRead, time: TimeMs) -> ApiResult<Seq> {
        let id = read.conversation().id;
        let query = MessagesFrom {
            id,
            viewer: read.viewer(),
            start: Start::Time(time),
            backward: false,
            limit: ReadLimit { rows: 1, ..PAGE },
        };
        let found = self.context.groups.of(&id).ask(query).await?;
        Ok(found
            .page
            .messages
            .first()
            .map_or(found.head, |(seq, _)| Seq(seq.0 - 1)))
    }

    /// Empties the copy of a conversation that is withheld, fenced or erased. Unless that is final, the position
    /// remembers which messages are not new.
    fn unreadable(&self, id: ConversationId, old: Option<CopyPosition>) -> ApiResult<Changes> {
        let key = self.context.groups.key_state(&id.kid())?;
        let may_return = key.is_some_and(|key| !matches!(key.state, KeyState::Erased { .. }));
        let emptied = old.filter(|_| may_return).map(|old| CopyPosition {
            at: Position {
                seq: Seq(0),
                ..old.at
            },
            ..old
        });
        Ok(Changes {
            changes: removal(old),
            position: emptied.map(CopyPosition::encode),
            has_more: false,
        })
    }

    async fn readable_changes(
        self: &Arc<Self>,
        tenant: &TenantId,
        caller: &Caller,
        read: PermittedRead,
        old: Option<CopyPosition>,
        since: Option<Since>,
    ) -> ApiResult<Changes> {
        let id = read.conversation().id;
        let skipped = match since {
            Some(since) => Some(self.last_before(&read, since.wanted).await?),
            None => None,
        };
        let handled = match since.and_then(|it| it.handled.filter(|time| *time > it.wanted)) {
            Some(time) => self.last_before(&read, time).await?,
            None => Seq(0),
        };
        // Whatever changes after this index is found by the next call.
        let start = self.position(read.conversation(), Seq(0), 0)?;
        let (watched, _) = Watched::start(Arc::clone(self), read, Arc::default())?;
        watched
            .learn_all(|answer| drop(watched.keys.extend(answer)))
            .await?;
        let head = self.context.groups.of(&id).ask(HeadOf(id)).await?;
        let (last_seq, revisions) = head.map_or((Seq(0), 0), |head| (head.last_seq, head.revisions));
        let mut new = CopyPosition {
            at: Position {
                revision: revisions,
                has_placeholders: watched.hides_any()?,
                ..start
            },
            seen: Seq(0),
            has_policy: self
                .gate
                .rules(watched.conversation().tenant())?
                .settings
                .policy
                .is_some(),
            has_visitor: watched.conversation().served().is_some(),
        };
        let as_first_stored = |seq| CopyPosition {
            at: Position {
                control_index: UNKNOWN_INDEX + 1,
                seq,
                ..start
            },
            seen: seq.max(handled),
            ..new
        };
        let old = old.or(skipped.map(as_first_stored));
        let mut changes = removal(old);
        let is_own = |at: Position| at.incarnation == start.incarnation && at.cluster.may_be(start.cluster);
        if let Some(old) = old.filter(|old| is_own(old.at)) {
            if old.seen > last_seq || old.at.revision > revisions {
                return Err(ApiError::invalid("position", "must belong to this conversation"));
            }
            new.seen = old.seen;
            if old.at.seq > Seq(0) && !is_outdated(&watched, old, new)? {
                changes.clear();
                new.at.seq = old.at.seq;
                new.at.revision = old.at.revision;
                // Not every placeholder has a cause that `hides_any` knows.
                new.at.has_placeholders |= old.at.has_placeholders;
            }
        }
        let has_more = Box::pin(self.advance(tenant, caller, &watched, &mut new, &mut changes)).await?;
        if skipped == Some(new.seen) && changes.is_empty() && !has_more {
            // Otherwise a change of the tenant's rules would leave the caller a position for every conversation.
            return Ok(Changes::default());
        }
        Ok(Changes {
            changes,
            position: Some(new.encode()),
            has_more,
        })
    }

    /// Adds one page of revisions or of messages, and returns whether more may follow.
    async fn advance(
        &self,
        tenant: &TenantId,
        caller: &Caller,
        watched: &Watched,
        copy: &mut CopyPosition,
        changes: &mut Vec<Change>,
    ) -> ApiResult<bool> {
        let id = watched.conversation().id;
        let query = NewsAfter {
            id,
            viewer: watched.read.viewer(),
            last: copy.at.seq,
            revision: copy.at.revision,
            limit: PAGE,
        };
        let visit = self
            .ledger
            .visit_conversation(tenant, caller, &watched.read)
            .await?;
        let mut serve = |page: Page| {
            let messages = self.serve_page(&watched.read, visit.as_ref(), page)?;
            copy.at.has_placeholders |= messages.iter().any(MessageView::has_placeholder);
            ApiResult::Ok(messages)
        };
        match self.context.groups.of(&id).ask(query).await? {
            News::Missing | News::Removed => Ok(false),
            News::Revisions { page, last, .. } => {
                changes.extend(
                    serve(page)?
                        .into_iter()
                        .map(|message| match message.is_readable() {
                            true => Change::Edited(message),
                            false => Change::Removed(message.seq),
                        }),
                );
                copy.at.revision = last;
                Ok(true)
            }
            News::Messages { page, shown, .. } => {
                for message in serve(page)? {
                    copy.at.seq = message.seq;
                    match message.seq > copy.seen {
                        _ if !message.is_readable() => {}
                        true => changes.push(Change::Message(message)),
                        false => changes.push(Change::Restored(message)),
                    }
                }
                copy.seen = copy.seen.max(copy.at.seq);
                Ok(copy.at.seq < shown)
            }
        }
    }
}

/// Returns whether a copy may have other messages than are readable now, apart from new and revised ones.
fn is_outdated(watched: &Watched, old: CopyPosition, new: CopyPosition) -> ApiResult<bool> {
    Ok(old.at.control_index == UNKNOWN_INDEX
        || old.has_policy != new.has_policy
        || (old.has_visitor != new.has_visitor && new.at.has_placeholders)
        || watched.hidden_after(old.at)?
        || watched.restored_after(old.at)?)
}
