//! Decides whether data may be erased, expired or closed now (docs/design/rights.md#clearance). Only a [`Cleared`]
//! builds those commands.

pub(crate) mod open_rights;

pub(crate) mod budget;

use eunoe_chat::call::random_id;
use eunoe_chat::records::Records;
use eunoe_chat::storage::keeping::{Keeper, Keeping, Removal, Unkept};
use eunoe_chat::storage::pins::{self, Scope};
use eunoe_cluster::api_error::{ApiError, ApiResult};
use eunoe_cluster::groups::Groups;
use eunoe_core::control::{self, BrakeCommand, Command, KeyToExpire, Rejection, Reply, RequestErasure};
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
    /// A hold defers the erasure of its person, and does not cover this.
    AheadOfErasure,
    /// The controller has completed a purpose. The recipients know that already.
    Completion,
    /// This person has withdrawn a consent, or their objection was upheld. The recipients know that already.
    Withdrawal(Kid),
    /// A person has had no activity for the policy's period.
    UnusedVisitor,
    /// A conversation has had no message for the policy's period.
    Idle,
    /// A retention rule's period has ended.
    Retention,
}

/// What a cause must wait for or do, apart from the holds and restrictions that keep the data.
#[derive(Clone, Copy, PartialEq, Eq)]
pub(crate) enum Duty {
    /// Wait until a restore is confirmed, because it may have lost a hold.
    AwaitRestore,
    /// Pin what holds have come to cover, which needs all data groups.
    ExtendPins,
    /// Wait while a person has an objection, a case or a visitor, or the access ledger names them.
    AwaitOpenRights,
    /// Send `ERASURE` to the recipients.
    NotifyRecipients,
    /// Add a step to the person's open cases.
    NoteInCases,
    /// Count against the budget of the tenant's brake, because one caller can cause any number of them.
    CountInBudget,
}

impl Cause {
    pub(crate) fn has(self, duty: Duty) -> bool {
        use Duty::{AwaitOpenRights, AwaitRestore, CountInBudget, ExtendPins, NoteInCases, NotifyRecipients};
        let duties: &[Duty] = match self {
            Self::Request => &[
                AwaitRestore,
                ExtendPins,
                NotifyRecipients,
                NoteInCases,
                CountInBudget,
            ],
            Self::AheadOfErasure | Self::Completion | Self::Withdrawal(_) => {
                &[AwaitRestore, ExtendPins, CountInBudget]
            }
            Self::Tenant | Self::Retention => &[AwaitRestore, ExtendPins],
            Self::Remainder => &[],
            Self::UnusedVisitor => &[AwaitRestore, ExtendPins, AwaitOpenRights, NotifyRecipients],
            Self::Idle => &[AwaitRestore],
        };
        duties.contains(&duty)
    }

    /// Whose decision it is.
    pub(crate) fn removal(self) -> Removal {
        match self {
            Self::Request | Self::Tenant | Self::Remainder | Self::AheadOfErasure => Removal::Erasure,
            Self::Withdrawal(person) => Removal::ByPerson(person),
            Self::Completion | Self::UnusedVisitor | Self::Idle | Self::Retention => Removal::ByController,
        }
    }
}

/// Why data must not end yet.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Obstacle {
    /// A restore is not confirmed.
    Restore,
    /// The tenant is moving.
    Move,
    /// A legal hold covers it.
    Hold,
    /// The tenant has a hold, and a data group does not respond.
    Outage,
    /// This person is restricted.
    Restriction(Kid),
    /// The person has an objection, a case or a visitor, or the access ledger names them.
    OpenRight,
}

impl Obstacle {
    /// Returns what keeps the data, unless the obstacle is of another kind.
    pub fn keeper(self) -> Option<Keeper> {
        match self {
            Self::Hold => Some(Keeper::Hold),
            Self::Restriction(person) => Some(Keeper::Restriction(person)),
            Self::Restore | Self::Move | Self::Outage | Self::OpenRight => None,
        }
    }
}

impl From<Keeper> for Obstacle {
    fn from(keeper: Keeper) -> Self {
        match keeper {
            Keeper::Hold => Self::Hold,
            Keeper::Restriction(person) => Self::Restriction(person),
        }
    }
}

/// A key whose data may end now.
pub struct Cleared {
    tenant: Kid,
    target: Kid,
    cause: Cause,
    _proof: Unkept,
}

/// Clears keys of one tenant. It extends all pins at most once, so use it for one batch.
pub struct Clearance<'a> {
    keeping: Keeping<'a>,
    /// Whether all pins could be extended, once that was tried or an extension has failed.
    has_pins: Option<bool>,
    /// Further keys that end with each key that it clears.
    companions: Vec<Kid>,
}

impl<'a> Clearance<'a> {
    /// Starts a batch.
    pub fn new(keeping: Keeping<'a>) -> Self {
        Self {
            keeping,
            has_pins: None,
            companions: Vec::new(),
        }
    }

    pub(crate) fn of(records: Records<'a>, tenant: Kid) -> Self {
        Self::new(Keeping::of(records, tenant))
    }

    /// Names further keys that the erasure will fence, whose pins `apply` checks too.
    pub(crate) fn including(self, companions: Vec<Kid>) -> Self {
        Self { companions, ..self }
    }

    /// Clears a key, unless something keeps its data.
    pub async fn clear(&mut self, cause: Cause, target: Kid) -> ApiResult<Result<Cleared, Obstacle>> {
        let keeping = self.keeping;
        let cleared = |proof| Cleared {
            tenant: keeping.tenant,
            target,
            cause,
            _proof: proof,
        };
        if !keeping.groups.is_in_use(target)? {
            return Ok(Ok(cleared(Unkept::NOTHING_LEFT)));
        }
        if cause.has(Duty::ExtendPins) && !self.extend_pins(target).await? && !keeping.is_pinned(target)? {
            return Ok(Err(Obstacle::Outage));
        }
        Ok(self.check(cause, target).await?.map(cleared))
    }

    /// Returns what keeps a key's data according to this node's state, and changes nothing.
    pub async fn obstacle(&self, cause: Cause, target: Kid) -> ApiResult<Option<Obstacle>> {
        Ok(self.check(cause, target).await?.err())
    }

    async fn check(&self, cause: Cause, target: Kid) -> ApiResult<Result<Unkept, Obstacle>> {
        let keeping = self.keeping;
        let control = keeping.groups.control();
        let unconfirmed = control.with_view(|view| control::unconfirmed_since(view, &keeping.tenant))??;
        if cause.has(Duty::AwaitRestore) && unconfirmed.is_some() {
            return Ok(Err(Obstacle::Restore));
        }
        // The tenant's erasure ends what a move has left, and a remainder belongs to an erasure from before the move.
        let is_moving = control.with_view(|view| control::is_moving(view, &keeping.tenant))??;
        if is_moving && ![Cause::Tenant, Cause::Remainder].contains(&cause) {
            return Ok(Err(Obstacle::Move));
        }
        let verdict = match cause == Cause::Idle {
            // Closing removes no message, so the owners of those have no say.
            true => {
                let owners = Box::pin(keeping.conversation(ConversationId(target.0))).await?;
                owners.details(cause.removal())?
            }
            false => Box::pin(keeping.key(target, cause.removal())).await?,
        };
        if verdict.is_ok()
            && cause.has(Duty::AwaitOpenRights)
            && Box::pin(open_rights::has_any(keeping.records()?, keeping.tenant, target)).await?
        {
            return Ok(Err(Obstacle::OpenRight));
        }
        Ok(verdict.map_err(Obstacle::from))
    }

    async fn extend_pins(&mut self, target: Kid) -> ApiResult<bool> {
        if self.has_pins.is_none() {
            let kids = [&[target][..], &self.companions].concat();
            self.has_pins = match Box::pin(pins::extend(
                self.keeping.groups,
                self.keeping.tenant,
                Scope::Keys(&kids),
            ))
            .await
            {
                Err(error) if error.fault.is_some() => return Err(error),
                Err(_) => Some(false),
                Ok(is_all) => is_all.then_some(true),
            };
        }
        Ok(self.has_pins != Some(false))
    }

    /// Extends all pins, which for a large batch costs less than doing so for each key.
    pub fn for_batch(self) -> Self {
        let companions = vec![self.keeping.tenant];
        self.including(companions)
    }

    /// Fences a key on the cluster's own initiative, for a cause that notifies no recipient.
    pub(crate) async fn erase(
        &mut self,
        cause: Cause,
        target: Kid,
        urgent: bool,
    ) -> ApiResult<Result<ErasureId, Obstacle>> {
        let request = RequestErasure {
            urgent,
            ..self.own_request(cause, target)?
        };
        let reply = match self.clear(cause, target).await? {
            Ok(cleared) => cleared.erase(self.keeping.groups, &request).await?,
            Err(Obstacle::Outage) => return Err(outage()),
            Err(obstacle) => return Ok(Err(obstacle)),
        };
        match reply {
            Reply::Erasure { id, .. } => Ok(Ok(id)),
            Reply::Rejected(Rejection::Held) => Ok(Err(Obstacle::Hold)),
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
            tenant: self.keeping.tenant,
            requester: RequesterMac::default(),
            two_people: false,
            reason: reason as u8,
            urgent: false,
            hold_s: 0,
            same_name_keys: Vec::new(),
            nonce: None,
            time: self.keeping.groups.clock().start_of_wait(),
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
        let Self { tenant, target, .. } = self;
        let request = RequestErasure {
            tenant,
            target,
            ..request.clone()
        };
        let brake = groups
            .control()
            .with_view(|view| control::brake(view, Some(&tenant)))??;
        let command = match brake.is_some() && self.cause.has(Duty::CountInBudget) {
            true => {
                let people = Box::pin(budget::people(groups, tenant, target)).await?;
                let command = |view: &dyn eunoe_core::StateView| BrakeCommand::request(view, request, people);
                Command::Brake(groups.control().with_view(command)??)
            }
            false => Command::RequestErasure(request),
        };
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
