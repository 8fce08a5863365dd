//! An authenticated client, as far as reads and the access ledger depend on it.

use eunoe_cluster::api_error::{ApiError, ApiResult};
use eunoe_core::placement::Country;
use eunoe_types::{ErrorCode, Role};

/// Who makes a call.
#[derive(Clone)]
pub struct Caller {
    /// The credential's role.
    pub role: Role,
    /// The reference of the person, or the name of the recipient, that the credential names.
    pub name: Option<String>,
    /// The country that the credential declares.
    pub country: Option<Country>,
    /// The visitor to whose view the caller limits this call.
    pub as_visitor: Option<String>,
}

/// Which conversations of a tenant a caller may read.
#[derive(Clone, PartialEq, Eq)]
pub enum Reader {
    /// All of them.
    Tenant,
    /// Those in which this person is a participant.
    Participant(String),
    /// Those in which this person participates as the visitor: the one served, or one who writes on their own
    /// behalf.
    Visitor(String),
}

impl Caller {
    /// A platform's certificate that declares no country.
    pub const PLATFORM: Self = Self {
        role: Role::Platform,
        name: None,
        country: None,
        as_visitor: None,
    };

    /// Returns which of its tenant's conversations the caller may read.
    pub fn reader(&self) -> ApiResult<Reader> {
        if let Some(visitor) = &self.as_visitor {
            return Ok(Reader::Visitor(visitor.clone()));
        }
        match (self.role, &self.name) {
            (Role::Platform, _) => Ok(Reader::Tenant),
            (Role::Agent, Some(subject)) => Ok(Reader::Participant(subject.clone())),
            (Role::Subject, Some(subject)) => Ok(Reader::Visitor(subject.clone())),
            (Role::Agent | Role::Subject, None) => {
                let message = "this role requires a token that identifies the person; a certificate does not";
                Err(ApiError::new(ErrorCode::PermissionDenied, "SUBJECT", message))
            }
            (Role::Dpo | Role::Auditor | Role::Operator | Role::Recipient, _) => {
                let message = "this role may not read content";
                Err(ApiError::new(ErrorCode::PermissionDenied, "ROLE", message))
            }
        }
    }

    /// Fails if the caller is a recipient other than the named one.
    pub fn check_recipient(&self, recipient: &str) -> ApiResult<()> {
        if self.role != Role::Recipient || self.name.as_deref() == Some(recipient) {
            return Ok(());
        }
        let message = "the role recipient may act only for the recipient that its credential names";
        Err(ApiError {
            field: Some("recipient".into()),
            ..ApiError::new(ErrorCode::PermissionDenied, "RECIPIENT", message)
        })
    }
}
