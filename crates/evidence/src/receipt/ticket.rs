//! The erasure ticket, which the requester keeps. It identifies whose data was erased and is the only way to
//! recompute a receipt's commitment. It is personal data.

use std::fmt;

use sha2::{Digest as _, Sha256};

use crate::encoding::encode_base64;
use crate::json::{JsonError, Object};

/// Maximum size of a ticket in bytes.
pub const TICKET_BYTES_MAX: usize = 16 * 1024;

const FORMAT: &str = "eunoe/erasure-ticket@v1";

/// Why a ticket is malformed.
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
pub enum TicketError {
    /// The document is not canonical JSON, or has a missing or unexpected field.
    #[error(transparent)]
    Json(#[from] JsonError),
    /// The format identifier is wrong.
    #[error("not a ticket, or an unsupported version")]
    Format,
    /// The tenant name cannot be encoded in a ticket.
    #[error("the tenant name contains a quote, a backslash or a character that is not printable ASCII")]
    Tenant,
    /// More than [`TICKET_BYTES_MAX`] bytes.
    #[error("the ticket exceeds the size limit")]
    TooLong,
}

/// An erasure ticket. [`fmt::Display`] gives its only valid encoding. Its `Debug` output contains no personal
/// data.
#[derive(Clone, PartialEq, Eq)]
pub struct Ticket {
    request: [u8; 16],
    commit: [u8; 32],
    tenant: String,
    reference: Vec<u8>,
    kid: [u8; 16],
    blind: [u8; 32],
}

/// Computes `c`, the commitment to a key's owner. A guess cannot be tested without `blind`.
pub fn subject_commitment(
    realm: &[u8; 16],
    kid: &[u8; 16],
    blind: &[u8; 32],
    tenant: &str,
    reference: &[u8],
) -> [u8; 32] {
    let name_hash = Sha256::new()
        .chain_update(tenant)
        .chain_update([0])
        .chain_update(reference);
    Sha256::new()
        .chain_update(b"eunoe/subject-commit/v1\0")
        .chain_update(realm)
        .chain_update(kid)
        .chain_update(blind)
        .chain_update(name_hash.finalize())
        .finalize()
        .into()
}

impl Ticket {
    /// Creates an erasure ticket. `reference` is the tenant's name for the subject, or empty for a target
    /// without such a name.
    pub fn new(
        request: [u8; 16],
        commit: [u8; 32],
        tenant: &str,
        reference: &[u8],
        kid: [u8; 16],
        blind: [u8; 32],
    ) -> Result<Self, TicketError> {
        let is_plain = |byte: u8| matches!(byte, b' '..=b'~') && byte != b'"' && byte != b'\\';
        if !tenant.bytes().all(is_plain) {
            return Err(TicketError::Tenant);
        }
        let ticket = Self {
            request,
            commit,
            tenant: tenant.to_owned(),
            reference: reference.to_vec(),
            kid,
            blind,
        };
        if ticket.to_string().len() > TICKET_BYTES_MAX {
            return Err(TicketError::TooLong);
        }
        Ok(ticket)
    }

    /// Parses a ticket without verifying it.
    pub fn parse(bytes: &[u8]) -> Result<Self, TicketError> {
        if bytes.len() > TICKET_BYTES_MAX {
            return Err(TicketError::TooLong);
        }
        let ticket = Object::parse(bytes)?;
        ticket.expect_only(&[
            "blind",
            "commit",
            "format",
            "kid",
            "reference",
            "request",
            "tenant",
        ])?;
        if ticket.text("format")? != FORMAT {
            return Err(TicketError::Format);
        }
        Self::new(
            ticket.array("request")?,
            ticket.array("commit")?,
            ticket.text("tenant")?,
            &ticket.bytes("reference")?,
            ticket.array("kid")?,
            ticket.array("blind")?,
        )
    }

    /// The erasure's id.
    pub fn request(&self) -> &[u8; 16] {
        &self.request
    }

    /// The commitment that the ticket claims to open.
    pub fn commit(&self) -> &[u8; 32] {
        &self.commit
    }

    /// The tenant that requested the erasure.
    pub fn tenant(&self) -> &str {
        &self.tenant
    }

    /// The tenant's name for the subject.
    pub fn reference(&self) -> &[u8] {
        &self.reference
    }

    /// Computes the commitment that the ticket opens in a realm.
    pub fn opens(&self, realm: &[u8; 16]) -> [u8; 32] {
        subject_commitment(realm, &self.kid, &self.blind, &self.tenant, &self.reference)
    }
}

impl fmt::Display for Ticket {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{{\"blind\":\"{}\"", encode_base64(&self.blind))?;
        write!(
            f,
            ",\"commit\":\"{}\",\"format\":\"{FORMAT}\"",
            encode_base64(&self.commit)
        )?;
        write!(f, ",\"kid\":\"{}\"", encode_base64(&self.kid))?;
        write!(f, ",\"reference\":\"{}\"", encode_base64(&self.reference))?;
        write!(f, ",\"request\":\"{}\"", encode_base64(&self.request))?;
        write!(f, ",\"tenant\":\"{}\"}}", self.tenant)
    }
}

impl fmt::Debug for Ticket {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("Ticket").finish_non_exhaustive()
    }
}
