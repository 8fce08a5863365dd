//! Decides whether data may be erased, expired or closed now (docs/design/rights.md#clearance). Only a [`Cleared`]
//! builds those commands.

pub(crate) mod obstacles;

use eunoe_chat::call::random_id;
use eunoe_chat::records::Records;
use eunoe_chat::storage::pins::{self, Scope};
use eunoe_cluster::api_error::{ApiError, ApiResult};
use eunoe_cluster::groups::Groups;
use eunoe_core::control::{self, Command, KeyToExpire, Rejection, Reply, RequestErasure};
use eunoe_core::data::Operation;
use eunoe_proto::erasure::ErasureReason;
use eunoe_types::{ConversationId, ErasureId, Fault, Kid, RequesterMac, RetentionClass, TimeMs};

/// Why data ends.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Cause {
    /// A caller asks for the erasure of a person or a conversation.
    Request,
    /// Two people ask for the erasure of their tenant.
    Tenant,
    /// An erasure missed a conversation of its person.
    Remainder,
    /// Its purposes have ended. The recipients know that already.
    PurposeEnded,
    /// A person has had no activity for the policy's period.
    UnusedVisitor,
    /// A conversation has had no message for the policy's period.
    Idle,
    /// A retention rule's period has ended.
    Retention,
}

/// What a cause must wait for or do. Every cause waits for legal holds.
#[derive(Clone, Copy, PartialEq, Eq)]
pub(crate) enum Duty {
    /// Wait until a restore is confirmed, because it may have lost a hold.
    AwaitRestore,
    /// Pin what holds have come to cover, which needs all data groups.
    ExtendPins,
    /// Wait while one of the data's owners is restricted (GDPR Art. 18).
    AwaitRestriction,
    /// Wait while a person has an objection, a case or a visitor, or the access ledger names them.
    AwaitOpenRights,
    /// Send `ERASURE` to the recipients.
    NotifyRecipients,
    /// Add a step to the person's open cases.
    NoteInCases,
}

impl Cause {
    pub(crate) fn has(self, duty: Duty) -> bool {
        use Duty::{
            AwaitOpenRights, AwaitRestore, AwaitRestriction, ExtendPins, NoteInCases, NotifyRecipients,
        };
        let duties: &[Duty] = match self {
            Self::Request => &[AwaitRestore, ExtendPins, NotifyRecipients, NoteInCases],
            Self::Tenant | Self::PurposeEnded => &[AwaitRestore, ExtendPins],
            Self::Remainder => &[],
            Self::UnusedVisitor => &[
                AwaitRestore,
                ExtendPins,
                AwaitRestriction,
                AwaitOpenRights,
                NotifyRecipients,
            ],
            Self::Idle => &[AwaitRestore, AwaitRestriction],
            Self::Retention => &[AwaitRestore, ExtendPins, AwaitRestriction],
        };
        duties.contains(&duty)
    }
}

/// Why data must not end yet.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Obstacle {
    /// A restore is not confirmed.
    Restore,
    /// A legal hold covers it.
    Hold,
    /// The tenant has a hold, and a data group does not respond.
    Outage,
    /// This person is restricted.
    Restriction(Kid),
    /// The person has an objection, a case or a visitor, or the access ledger names them.
    OpenRight,
}

/// A key whose data may end now.
pub struct Cleared {
    tenant: Kid,
    target: Kid,
}

/// Clears keys of one tenant. It extends all pins at most once, so use it for one batch.
pub struct Clearance<'a> {
    groups: &'a Groups,
    /// `None` on a node that serves no calls yet.
    records: Option<Records<'a>>,
    tenant: Kid,
    /// Whether all pins could be extended, once that was tried or an extension has failed.
    has_pins: Option<bool>,
    /// Further keys that end with each key that it clears.
    companions: Vec<Kid>,
}

impl<'a> Clearance<'a> {
    /// Without `records`, it fails where it would have to read a status.
    pub fn new(groups: &'a Groups, records: Option<Records<'a>>, tenant: Kid) -> Self {
        Self {
            groups,
            records,
            tenant,
            has_pins: None,
            companions: Vec::new(),
        }
    }

    pub(crate) fn of(records: Records<'a>, tenant: Kid) -> Self {
        Self::new(records.groups, Some(records), tenant)
    }

    /// Names further keys that the erasure will fence, whose pins `apply` checks too.
    pub(crate) fn including(self, companions: Vec<Kid>) -> Self {
        Self { companions, ..self }
    }

    /// Clears a key, unless something keeps its data.
    pub async fn clear(&mut self, cause: Cause, target: Kid) -> ApiResult<Result<Cleared, Obstacle>> {
        let cleared = Cleared {
            tenant: self.tenant,
            target,
        };
        if !self.groups.is_in_use(target)? {
            return Ok(Ok(cleared));
        }
        if cause.has(Duty::ExtendPins) && !self.extend_pins(target).await? && !self.is_pinned(target)? {
            return Ok(Err(Obstacle::Outage));
        }
        Ok(self.obstacle(cause, target).await?.map_or(Ok(cleared), Err))
    }

    /// Returns what keeps a key's data according to this node's state, and changes nothing.
    pub async fn obstacle(&self, cause: Cause, target: Kid) -> ApiResult<Option<Obstacle>> {
        let unconfirmed = self
            .groups
            .control()
            .with_view(|view| control::unconfirmed_since(view, &self.tenant))??;
        if cause.has(Duty::AwaitRestore) && unconfirmed.is_some() {
            return Ok(Some(Obstacle::Restore));
        }
        if self.is_held(target).await? {
            return Ok(Some(Obstacle::Hold));
        }
        if cause.has(Duty::AwaitRestriction)
            && let Some(person) = Box::pin(self.restricted_owner(target)).await?
        {
            return Ok(Some(Obstacle::Restriction(person)));
        }
        let has_open_right =
            cause.has(Duty::AwaitOpenRights) && Box::pin(self.has_open_right(target)).await?;
        Ok(has_open_right.then_some(Obstacle::OpenRight))
    }

    async fn extend_pins(&mut self, target: Kid) -> ApiResult<bool> {
        if self.has_pins.is_none() {
            let kids = [&[target][..], &self.companions].concat();
            self.has_pins = match Box::pin(pins::extend(self.groups, self.tenant, Scope::Keys(&kids))).await {
                Err(error) if error.fault.is_some() => return Err(error),
                Err(_) => Some(false),
                Ok(is_all) => is_all.then_some(true),
            };
        }
        Ok(self.has_pins != Some(false))
    }

    /// Extends all pins, which for a large batch costs less than doing so for each key.
    pub fn for_batch(self) -> Self {
        let companions = vec![self.tenant];
        self.including(companions)
    }

    /// Fences a key on the cluster's own initiative, for a cause that notifies no recipient. `None` if something keeps it.
    pub(crate) async fn erase(
        &mut self,
        cause: Cause,
        target: Kid,
        urgent: bool,
    ) -> ApiResult<Option<ErasureId>> {
        let request = RequestErasure {
            urgent,
            ..self.own_request(cause, target)?
        };
        let reply = match self.clear(cause, target).await? {
            Ok(cleared) => cleared.erase(self.groups, &request).await?,
            Err(Obstacle::Outage) => return Err(outage()),
            Err(_) => return Ok(None),
        };
        match reply {
            Reply::Erasure { id, .. } => Ok(Some(id)),
            Reply::Rejected(Rejection::Held) => Ok(None),
            // The key was erased meanwhile, which the caller's next attempt sees.
            Reply::Rejected(_) | Reply::Done | Reply::Keys(_) => Err(ApiError::erased()),
        }
    }

    /// Returns a request that has no requester.
    pub(crate) fn own_request(&self, cause: Cause, target: Kid) -> ApiResult<RequestErasure> {
        let reason = if cause == Cause::Remainder {
            ErasureReason::SubjectRequest
        } else {
            ErasureReason::PurposeEnded
        };
        Ok(RequestErasure {
            id: ErasureId(random_id()?),
            target,
            tenant: self.tenant,
            requester: RequesterMac::default(),
            two_people: false,
            reason: reason as u8,
            urgent: false,
            hold_s: 0,
            same_name_keys: Vec::new(),
            nonce: None,
            time: self.groups.clock().start_of_wait(),
        })
    }
}

/// The error for [`Obstacle::Outage`].
pub(crate) fn outage() -> ApiError {
    ApiError::unavailable(
        "NO_QUORUM",
        "a data group did not respond, so the legal holds could not be checked",
    )
}

impl Cleared {
    /// Proposes its erasure. `apply` checks the pins again.
    pub(crate) async fn erase(self, groups: &Groups, request: &RequestErasure) -> ApiResult<Reply> {
        let Self { tenant, target } = self;
        let command = Command::RequestErasure(RequestErasure {
            tenant,
            target,
            ..request.clone()
        });
        let reply = groups.propose_control(command.encode().into()).await?;
        Ok(Reply::decode(&reply).map_err(Fault::from)?)
    }

    /// Returns its entry in a command that expires keys. A conversation has its class and the time of its closing.
    pub fn expire(self, closed: Option<(RetentionClass, TimeMs)>) -> ApiResult<KeyToExpire> {
        Ok(KeyToExpire {
            id: ErasureId(random_id()?),
            target: self.target,
            closed,
        })
    }

    pub(crate) fn close(self, time: TimeMs) -> Operation<'static> {
        Operation::Close {
            conversation: ConversationId(self.target.0),
            time,
        }
    }
}
