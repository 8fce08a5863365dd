//! gRPC statuses on the peer link: what a server returns, and how a caller interprets a failed call.
//!
//! The server deliberately uses only codes that neither tonic nor HTTP/2 generate, so a broken connection is
//! never mistaken for a response.

use std::error::Error;

use eunoe_cluster::peer::outcome::{ApprovalRefusal, ChangeRefusal, RefusedGrant};
use eunoe_proto::peer::{ChangeRefusal as WireRefusal, VerdictRefusal as WireVerdict};
use eunoe_raft::{ReadError, ServeError, TransportError};
use tonic::{Code, Status};

use crate::tls::ConnectError;

/// Metadata key on a rejection: the caller was a node of this cluster and has been permanently removed.
const REMOVED: &str = "eunoe-removed";

/// The status for every request from a node that is not admitted.
pub(super) fn not_admitted(was_removed: bool) -> Status {
    let mut status = Status::permission_denied("the node is not admitted");
    if was_removed {
        let flag = tonic::metadata::MetadataValue::from_static("true");
        status.metadata_mut().insert(REMOVED, flag);
    }
    status
}

/// Whether `status` represents a failure to connect, in which case the request was never sent.
pub(super) fn was_never_sent(status: &Status) -> bool {
    let mut source: Option<&(dyn Error + 'static)> = status.source();
    while let Some(error) = source {
        if error.is::<ConnectError>() {
            return true;
        }
        source = error.source();
    }
    false
}

pub(super) fn transport_error(status: &Status) -> TransportError {
    if was_never_sent(status) {
        return TransportError::Unreachable;
    }
    match status.code() {
        Code::PermissionDenied if status.metadata().contains_key(REMOVED) => TransportError::Removed,
        Code::DeadlineExceeded => TransportError::Timeout,
        Code::FailedPrecondition | Code::NotFound | Code::PermissionDenied | Code::Unauthenticated => {
            TransportError::Refused
        }
        Code::Ok
        | Code::Cancelled
        | Code::Unknown
        | Code::InvalidArgument
        | Code::AlreadyExists
        | Code::ResourceExhausted
        | Code::Aborted
        | Code::OutOfRange
        | Code::Unimplemented
        | Code::Internal
        | Code::Unavailable
        | Code::DataLoss => TransportError::Broken,
    }
}

pub(super) fn of_raft(error: &ServeError) -> Status {
    let code = match error {
        ServeError::UnknownGroup => Code::NotFound,
        ServeError::Malformed(_) => Code::InvalidArgument,
        ServeError::Impersonation | ServeError::NotVoter => Code::PermissionDenied,
        ServeError::Snapshot(_) => Code::DataLoss,
        ServeError::Io(_) => Code::Internal,
        ServeError::Read(ReadError::Overloaded) => Code::ResourceExhausted,
        ServeError::Read(ReadError::Timeout | ReadError::Stopped) | ServeError::Stopped => {
            Code::FailedPrecondition
        }
    };
    // These errors' messages contain no user content.
    Status::new(code, error.to_string())
}

pub(super) fn of_grant(refused: RefusedGrant) -> Status {
    let code = match refused {
        RefusedGrant::Sealed => Code::FailedPrecondition,
        RefusedGrant::NotAdmitted => Code::PermissionDenied,
        RefusedGrant::NotRecorded => Code::Aborted,
    };
    Status::new(code, refused.to_string())
}

pub(super) fn refused_grant(status: &Status) -> Option<RefusedGrant> {
    let all = [
        RefusedGrant::Sealed,
        RefusedGrant::NotAdmitted,
        RefusedGrant::NotRecorded,
    ];
    all.into_iter()
        .find(|refused| of_grant(*refused).code() == status.code())
}

const REFUSALS: [(ChangeRefusal, WireRefusal); 7] = [
    (ChangeRefusal::NoMajority, WireRefusal::NoMajority),
    (ChangeRefusal::NoSpare, WireRefusal::NoSpare),
    (ChangeRefusal::Unresponsive, WireRefusal::Silent),
    (ChangeRefusal::LastVoter, WireRefusal::LastVoter),
    (ChangeRefusal::TooManyVoters, WireRefusal::TooManyVoters),
    (ChangeRefusal::InProgress, WireRefusal::UnderWay),
    (ChangeRefusal::Members, WireRefusal::Members),
];

pub(super) fn of_refusal(refusal: ChangeRefusal) -> i32 {
    let known = REFUSALS.iter().find(|(known, _)| *known == refusal);
    known.map_or(WireRefusal::Members, |(_, wire)| *wire).into()
}

/// Returns `None` for a number that this version does not know.
pub(super) fn read_refusal(number: i32) -> Option<ChangeRefusal> {
    let known = REFUSALS.iter().find(|(_, wire)| i32::from(*wire) == number);
    known.map(|(refusal, _)| *refusal)
}

const APPROVAL_REFUSALS: [(ApprovalRefusal, WireVerdict); 6] = [
    (ApprovalRefusal::SiteNotAllowed, WireVerdict::Outside),
    (ApprovalRefusal::NotTrusted, WireVerdict::NotTrusted),
    (ApprovalRefusal::Expired, WireVerdict::Expired),
    (ApprovalRefusal::OtherRealm, WireVerdict::OtherRealm),
    (ApprovalRefusal::TooLong, WireVerdict::TooLong),
    (ApprovalRefusal::NotRecorded, WireVerdict::NotRecorded),
];

pub(super) fn of_approval(approval: Result<(), ApprovalRefusal>) -> i32 {
    let Err(refusal) = approval else {
        return WireVerdict::Unspecified.into();
    };
    let known = APPROVAL_REFUSALS.iter().find(|(known, _)| *known == refusal);
    known.map_or(WireVerdict::NotRecorded, |(_, wire)| *wire).into()
}

/// A number that this version does not know is treated as a refusal.
pub(super) fn read_approval(number: i32) -> Result<(), ApprovalRefusal> {
    if number == i32::from(WireVerdict::Unspecified) {
        return Ok(());
    }
    let known = APPROVAL_REFUSALS
        .iter()
        .find(|(_, wire)| i32::from(*wire) == number);
    Err(known.map_or(ApprovalRefusal::NotRecorded, |(refusal, _)| *refusal))
}
