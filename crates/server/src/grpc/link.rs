//! What the token of a privacy link may call.

use std::time::{Duration, UNIX_EPOCH};

use eunoe_cluster::api_error::{ApiError, ApiResult};
use eunoe_rights::requests::link::LinkHolder;
use eunoe_types::{ErrorCode, Role};

use crate::tls::{ClientIdentity, TenantScope};

/// The methods that exercise a person's rights.
const RIGHTS: [&str; 9] = [
    "/eunoe.rights.v1.SubjectService/DescribeSubject",
    "/eunoe.rights.v1.SubjectService/GetSubject",
    "/eunoe.rights.v1.SubjectService/ExportSubject",
    "/eunoe.rights.v1.SubjectService/ObjectToPurpose",
    "/eunoe.rights.v1.CaseService/OpenCase",
    "/eunoe.rights.v1.ConsentService/GetNotice",
    "/eunoe.rights.v1.ConsentService/WithdrawConsent",
    "/eunoe.accountability.v1.LedgerService/ListAccesses",
    "/eunoe.erasure.v1.ErasureService/RequestErasure",
];
/// The methods that an erased person may still call.
const AFTER_ERASURE: [&str; 2] = [
    "/eunoe.erasure.v1.ErasureService/GetErasure",
    "/eunoe.erasure.v1.ErasureService/GetReceipt",
];

/// Returns the identity of a link's holder, if they may call the method with this path.
pub(super) fn identity(holder: LinkHolder, path: &str) -> ApiResult<ClientIdentity> {
    if !AFTER_ERASURE.contains(&path) {
        if !RIGHTS.contains(&path) {
            let message = "a privacy link permits only the calls that exercise the person's rights";
            return Err(ApiError::new(ErrorCode::PermissionDenied, "ROLE", message));
        }
        holder.subject.as_ref().ok_or_else(ApiError::erased)?;
    }
    Ok(ClientIdentity {
        by_token: true,
        subject: holder.subject,
        until: UNIX_EPOCH.checked_add(Duration::from_millis(holder.until.0)),
        issued: Some(holder.issued),
        ..ClientIdentity::new(TenantScope::Name(holder.tenant), Role::Subject)
    })
}
