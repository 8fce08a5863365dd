//! The record of a controller's compliance document, such as a processor agreement.

use super::{LoggedError, LoggedStatement, text};
use crate::encoding::encode_base64;
use crate::json::Object;

/// What a DPO recorded about a document. Times are milliseconds since 1970. It shows which file was recorded
/// and when, not what the file states or that it was not revoked later.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct DocumentRecord {
    /// The tenant.
    pub tenant: String,
    /// The document's id.
    pub id: String,
    /// Its kind, such as `AGREEMENT`.
    pub kind: String,
    /// Its title.
    pub title: String,
    /// Whom or what it concerns. May be empty.
    pub party: String,
    /// SHA-256 of the file.
    pub sha256: [u8; 32],
    /// When it takes effect.
    pub issued_ms: u64,
    /// When it expires, or 0.
    pub expires_ms: u64,
    /// When it was recorded.
    pub recorded_ms: u64,
    /// When it was revoked, or 0.
    pub revoked_ms: u64,
    /// Keeps the digest from confirming a guess.
    pub salt: Vec<u8>,
}

impl LoggedStatement for DocumentRecord {
    const FORMAT: &'static str = "eunoe/document-record@v1";

    fn to_json(&self) -> String {
        let quoted = |value: &str| format!("\"{}\"", text::encode(value));
        let fields = [
            ("expires_ms", self.expires_ms.to_string()),
            ("id", quoted(&self.id)),
            ("issued_ms", self.issued_ms.to_string()),
            ("kind", quoted(&self.kind)),
            ("party", quoted(&self.party)),
            ("recorded_ms", self.recorded_ms.to_string()),
            ("revoked_ms", self.revoked_ms.to_string()),
            ("salt", quoted(&encode_base64(&self.salt))),
            ("sha256", quoted(&hex::encode(self.sha256))),
            ("tenant", quoted(&self.tenant)),
            ("title", quoted(&self.title)),
        ];
        let fields = fields.map(|(name, value)| format!("\"{name}\":{value}"));
        format!("{{{}}}", fields.join(","))
    }

    fn from_json(object: &Object<'_>) -> Result<Self, LoggedError> {
        Ok(Self {
            tenant: text::decode(object, "tenant")?,
            id: text::decode(object, "id")?,
            kind: text::decode(object, "kind")?,
            title: text::decode(object, "title")?,
            party: text::decode(object, "party")?,
            sha256: text::hex(object, "sha256")?,
            issued_ms: object.number("issued_ms")?,
            expires_ms: object.number("expires_ms")?,
            recorded_ms: object.number("recorded_ms")?,
            revoked_ms: object.number("revoked_ms")?,
            salt: object.bytes("salt")?,
        })
    }
}
