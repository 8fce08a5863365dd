//! What a person's erasure covers in addition to their key and its descendants.
//!
//! * Their linked visitors, and their keys under other spellings.
//! * SUPPORT conversations that staff opened and in which they are the first visitor.
//! * Their messages as a second visitor that an earlier release stored without their key. Reads return none
//!   of these once the key is fenced, and the purge redacts them.

use std::collections::HashSet;
use std::sync::Arc;
use std::time::Duration;

use eunoe_boxed::boxed;
use eunoe_chat::call::CallContext;
use eunoe_chat::records::{self};
use eunoe_chat::storage::keeping::{Keeping, Removal};
use eunoe_chat::storage::reach::{PersonKeys, Reach};
use eunoe_chat::storage::redaction::redact_due;
use eunoe_chat::storage::scan::{self, Conversations, SealedMessage, SealedMessages};
use eunoe_cluster::api_error::{ApiError, ApiResult};
use eunoe_cluster::groups::{DataGroup, Groups};
use eunoe_core::ShardRange;
use eunoe_core::control::{self, Command, RequestErasure, RightsAction, WriteRecords};
use eunoe_core::data::{
    ConversationRow, FirstVisitor, ParticipantByKey, ParticipantKind, ParticipantsOf, Profile,
};
use eunoe_core::record::{Collection, Expected, RecordName};
use eunoe_proto::record::ErasureNote;
use eunoe_types::{ConversationId, ErasureId, ErrorCode, Fault, Kid, limits};
use futures::future::{join_all, try_join_all};

use crate::clearance::{Cause, Clearance};

/// How long an erasure waits for the data groups. A fence needs only the control group, so it then continues
/// with the state of any replica, or without the group. The purge catches up with what it missed.
const DATA_TIMEOUT: Duration = Duration::from_secs(2);

/// Maximum conversations that an error names.
const NAMED_MAX: usize = 20;

/// A visitor's place in a SUPPORT conversation of which they are not the principal.
#[derive(PartialEq, Eq)]
enum Place {
    /// Staff opened it, so the conversation is about this visitor.
    First,
    /// It is about another visitor.
    Second,
}

/// Returns a person's place in a conversation that is in use, if they are such a visitor.
async fn place(
    groups: &Groups,
    person: Kid,
    id: &ConversationId,
    row: &ConversationRow,
) -> ApiResult<Option<Place>> {
    if row.profile != Profile::Support || row.principal == person {
        return Ok(None);
    }
    let (own, visitor) = groups
        .of(id)
        .ask((ParticipantByKey(*id, person), FirstVisitor(*id)))
        .await?;
    if own.is_none_or(|(_, own)| own.kind != ParticipantKind::Visitor) || !groups.is_in_use(id.kid())? {
        return Ok(None);
    }
    let is_served = visitor == Some(person);
    Ok(Some(if is_served { Place::First } else { Place::Second }))
}

/// Whether a person wrote a message and their key does not encrypt all of it.
fn lacks_key(person: Kid, message: &SealedMessage) -> bool {
    message.author.kid == person && message.keys.iter().any(|refs| !refs.contains(person))
}

/// Removes what an erased visitor's key did not encrypt in one group, unless a legal hold keeps it.
#[boxed]
pub async fn remove_unkeyed(groups: &Groups, group: DataGroup<'_>, person: Kid) -> ApiResult<()> {
    let mut conversations = Conversations::within(groups, group.shards(), person);
    while let Some((id, row)) = conversations.next().await? {
        let keeping = Keeping {
            groups,
            records: None,
            tenant: row.tenant,
        };
        match place(groups, person, &id, &row).await? {
            None => {}
            // The erasure missed it, in an earlier release or without a majority of this group.
            Some(Place::First) => {
                let _unless_held = Clearance::new(keeping)
                    .erase(Cause::Remainder, id.kid(), false)
                    .await?;
            }
            Some(Place::Second) => {
                let due =
                    |message: &SealedMessage| Ok(lacks_key(person, message).then_some(Removal::Erasure));
                redact_due(keeping, id, &due, &mut keeping.start()?).await?;
            }
        }
    }
    Ok(())
}

/// Returns the keys of the person whom an erasure covers. There are none for a conversation or a tenant.
pub(crate) fn covered(groups: &Groups, request: &RequestErasure) -> Result<PersonKeys, Fault> {
    Reach::Owned.of(groups, &[&[request.target][..], &request.same_name_keys].concat())
}

/// The conversations that were found of a person.
#[derive(Clone, Copy, Debug, Default)]
pub struct Coverage {
    /// Those in which the person takes part or is named.
    pub conversations: u64,
    /// Those that are about the person and have another visitor, whose messages are erased with them.
    pub shared: u64,
}

/// What a scan of a person's conversations found.
#[derive(Default)]
pub(crate) struct Survey {
    /// `None` if a data group did not respond, so that some may be missing.
    pub(crate) coverage: Option<Coverage>,
    /// The conversations that the person must adopt, each after the key that adopts it.
    adoptions: Vec<(Kid, Kid)>,
    /// The number of the person's messages that lack their key.
    unkeyed_messages: u64,
    /// The conversations that the person opened as staff, that need their key, and that a visitor has joined.
    pub(crate) of_others: Vec<ConversationId>,
}

/// The shards whose groups have passed a barrier since a call arrived.
#[derive(Clone)]
pub(crate) struct CurrentShards(Vec<ShardRange>);

impl CurrentShards {
    /// Passes the barriers of all data groups that respond in time.
    pub(crate) async fn confirm(groups: &Groups) -> Self {
        let pass = async |group: DataGroup<'_>| {
            let passed = group.barrier(DATA_TIMEOUT).await;
            passed.is_ok().then(|| group.shards())
        };
        let passed = join_all(groups.data().into_iter().map(pass)).await;
        Self(passed.into_iter().flatten().collect())
    }

    /// A barrier also covers the child of a later split.
    fn include(&self, group: DataGroup<'_>) -> bool {
        self.0
            .iter()
            .any(|shards| shards.contains(group.shards().first()))
    }
}

/// Scans the conversations in use of a person's keys.
pub(crate) async fn survey(groups: &Groups, people: &[Kid]) -> Result<Survey, Fault> {
    survey_of(groups, people, &CurrentShards::confirm(groups).await).await
}

async fn survey_of(groups: &Groups, people: &[Kid], current: &CurrentShards) -> Result<Survey, Fault> {
    let scan = async |group: DataGroup<'_>| {
        let mut part = Survey::default();
        let is_current = current.include(group);
        match survey_group(groups, group, people, &mut part).await {
            Ok(coverage) => part.coverage = is_current.then_some(coverage),
            Err(error) => error.fault.map_or(Ok(()), Err)?,
        }
        Ok::<_, Fault>(part)
    };
    let mut survey = Survey {
        coverage: Some(Coverage::default()),
        ..Survey::default()
    };
    for part in try_join_all(groups.data().into_iter().map(scan)).await? {
        survey.coverage = survey.coverage.zip(part.coverage).map(|(sum, part)| Coverage {
            conversations: sum.conversations + part.conversations,
            shared: sum.shared + part.shared,
        });
        survey.adoptions.extend(part.adoptions);
        survey.unkeyed_messages += part.unkeyed_messages;
        survey.of_others.extend(part.of_others);
    }
    Ok(survey)
}

async fn survey_group(
    groups: &Groups,
    group: DataGroup<'_>,
    people: &[Kid],
    survey: &mut Survey,
) -> ApiResult<Coverage> {
    let mut coverage = Coverage::default();
    let mut seen = HashSet::new();
    for person in people.iter().copied() {
        let mut conversations = Conversations::within(groups, group.shards(), person);
        while let Some((id, row)) = conversations.next().await? {
            if !groups.is_in_use(id.kid())? {
                continue;
            }
            coverage.conversations += u64::from(seen.insert(id));
            let place = place(groups, person, &id, &row).await?;
            if row.principal == person || place == Some(Place::First) {
                let is_shared = has_other_visitor(groups, &id, people).await?;
                coverage.shared += u64::from(is_shared);
                if is_shared && !people.contains(&scan::served_person(groups, &id, row.principal).await?) {
                    survey.of_others.push(id);
                }
            }
            match place {
                Some(Place::First) => survey.adoptions.push((person, id.kid())),
                Some(Place::Second) => {
                    survey.unkeyed_messages += SealedMessages::of(groups, id)
                        .count(|message| lacks_key(person, message))
                        .await?;
                }
                None => {}
            }
        }
    }
    Ok(coverage)
}

/// The error for an erasure of staff that would destroy their visitors' conversations.
fn conversations_of_others(ids: &[ConversationId]) -> ApiError {
    let named: Vec<String> = ids.iter().take(NAMED_MAX).map(ToString::to_string).collect();
    let message = format!(
        "the person opened conversations of other people that need their key, and only a dpo may erase those \
         with them (include_conversations_of_others); there are {}, such as {}",
        ids.len(),
        named.join(", ")
    );
    ApiError::new(ErrorCode::FailedPrecondition, "CONVERSATIONS_OF_OTHERS", message)
}

/// Whether a conversation has a visitor who is not erased, and is none of these people.
async fn has_other_visitor(groups: &Groups, id: &ConversationId, people: &[Kid]) -> ApiResult<bool> {
    for row in groups.of(id).ask(ParticipantsOf(*id)).await? {
        if row.kind == ParticipantKind::Visitor && !people.contains(&row.kid) && groups.is_in_use(row.kid)? {
            return Ok(true);
        }
    }
    Ok(false)
}

/// Makes an erasure reach everything that it covers.
pub(crate) struct ErasureCascade {
    pub(crate) context: Arc<CallContext>,
}

impl ErasureCascade {
    /// Makes the target of a person's erasure adopt all that it must cover, and returns what was found. `others` are
    /// keys of the same person under other spellings. It fails if that includes conversations about other people, unless
    /// `includes_others` is set.
    pub(crate) async fn prepare(
        &self,
        request: &RequestErasure,
        people: &[Kid],
        others: &[Kid],
        includes_others: bool,
        current: Option<&CurrentShards>,
    ) -> ApiResult<Option<Coverage>> {
        if !people.contains(&request.target) {
            return Ok(None);
        }
        let survey = match current {
            Some(current) => survey_of(&self.context.groups, people, current).await?,
            None => survey(&self.context.groups, people).await?,
        };
        if !includes_others && !survey.of_others.is_empty() {
            return Err(conversations_of_others(&survey.of_others));
        }
        let coverage = survey.coverage;
        self.widen(request, survey, others).await?;
        Ok(coverage)
    }

    /// Makes the target adopt what its erasure must cover, and records the messages that it will redact.
    async fn widen(&self, request: &RequestErasure, survey: Survey, others: &[Kid]) -> ApiResult<()> {
        let groups = &*self.context.groups;
        let target = request.target;
        let is_other_name = |kid: &&Kid| **kid != target && !request.same_name_keys.contains(kid);
        let mut adoptions: Vec<(Kid, Kid)> = others
            .iter()
            .filter(is_other_name)
            .map(|kid| (target, *kid))
            .collect();
        adoptions.extend(survey.adoptions);
        let note = ErasureNote {
            redacted_messages: survey.unkeyed_messages,
            is_of_purpose: false,
        };
        if adoptions.is_empty() && note.redacted_messages == 0 {
            return Ok(());
        }
        for adoptions in adoptions.chunks(limits::PIN_KEYS_MAX) {
            let batch = WriteRecords {
                adoptions: adoptions.to_vec(),
                ..WriteRecords::default()
            };
            records::propose(groups, request.tenant, RightsAction::Write(batch)).await?;
        }
        if note.redacted_messages > 0 {
            let name = RecordName::new(Collection::ErasureNote, request.tenant, request.id.0);
            let write = self
                .context
                .records()
                .put(name, &[request.tenant], Expected::Any, &note)?;
            self.context
                .records()
                .write_control(request.tenant, vec![write])
                .await?;
        }
        self.context.keys.barrier().await.map(drop)
    }

    /// Fences all keys of an erasure now. The leader would do so shortly, but a dependent is readable until
    /// then.
    pub(crate) async fn fence_all(&self, id: &ErasureId, people: &[Kid]) -> ApiResult<()> {
        let mut has_dependents = false;
        for person in people {
            has_dependents |= !self
                .context
                .groups
                .control()
                .with_view(|view| control::dependents(view, person))??
                .is_empty();
        }
        if !has_dependents {
            return Ok(());
        }
        loop {
            self.context.keys.barrier().await?;
            if self
                .context
                .erasure_row(id)?
                .is_none_or(|row| row.expanding == 0 || row.state.cancelled().is_some())
            {
                return Ok(());
            }
            self.context
                .groups
                .propose_control(Command::ExpandErasure(*id).encode().into())
                .await?;
        }
    }
}
