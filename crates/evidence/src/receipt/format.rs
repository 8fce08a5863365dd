//! The encoding of a receipt: one canonical JSON document. Entries and proofs are base64, because canonical
//! JSON has no escapes.

use std::fmt;

use super::assumptions::assumptions_of;
use super::{
    Grade, RECEIPT_BYTES_MAX, RECEIPT_ENTRIES_MAX, ROLES, Receipt, ReceiptEntry, ReceiptError, ReceiptFacts,
    check_order,
};
use crate::encoding::{decode_realm, encode_base64};
use crate::json::{Object, Value};
use crate::leaf::{Kind, VaultClass, role_of};
use crate::proof::Proof;

const FORMAT: &str = "eunoe/erasure-receipt@v1";
/// Status: the key is destroyed.
const DESTROYED: &str = "DESTROYED";
/// Status: the key is destroyed, and the nodes' files contain none of its ciphertext.
const PURGED: &str = "PURGED";

const FIELDS: [&str; 15] = [
    "assumptions",
    "commit",
    "entries",
    "epoch",
    "format",
    "grade",
    "key_commit",
    "kind",
    "next_epoch",
    "origin",
    "policy_sha256",
    "realm",
    "request",
    "status",
    "strength",
];

impl ReceiptEntry {
    pub(super) fn new(leaf: Vec<u8>, proof: Proof) -> Result<Self, ReceiptError> {
        let index = proof.index();
        let object = Object::parse(&leaf).map_err(|error| ReceiptError::Entry { index, error })?;
        let role = role_of(&object).map_err(|_| ReceiptError::Role(index))?;
        let role = ROLES.into_iter().find(|known| *known == role);
        let role = role.ok_or(ReceiptError::Role(index))?;
        Ok(Self { leaf, role, proof })
    }

    fn read(position: usize, entry: &Object<'_>) -> Result<Self, ReceiptError> {
        entry.expect_only(&["entry", "proof", "role"])?;
        let proof = Proof::parse(&entry.bytes("proof")?);
        let proof = proof.map_err(|error| ReceiptError::Proof {
            place: position,
            error,
        })?;
        let read = Self::new(entry.bytes("entry")?, proof)?;
        if read.role == entry.text("role")? {
            Ok(read)
        } else {
            Err(ReceiptError::Role(read.proof.index()))
        }
    }
}

impl Receipt {
    /// Parses a receipt without verifying it.
    pub fn parse(bytes: &[u8]) -> Result<Self, ReceiptError> {
        if bytes.len() > RECEIPT_BYTES_MAX {
            return Err(ReceiptError::TooLong);
        }
        let receipt = Object::parse_within(bytes, RECEIPT_BYTES_MAX)?;
        receipt.expect_only(&FIELDS)?;
        constant(&receipt, "format", FORMAT)?;
        let origin = receipt.text("origin")?;
        let realm = decode_realm(origin).ok_or(ReceiptError::Realm)?;
        constant(&receipt, "realm", &hex::encode(realm))?;
        let facts = facts(&receipt)?;
        let entries = receipt.objects("entries")?;
        if entries.len() > RECEIPT_ENTRIES_MAX {
            return Err(ReceiptError::Count);
        }
        let entries = entries.into_iter().enumerate();
        let entries = entries
            .map(|(position, entry)| ReceiptEntry::read(position, entry))
            .collect::<Result<Vec<_>, _>>()?;
        check_order(&entries)?;
        let stated = receipt.list("assumptions")?.iter().map(Value::as_text);
        if !stated.eq(assumptions_of(&entries)
            .iter()
            .map(|assumption| Some(assumption.id)))
        {
            return Err(ReceiptError::Field("assumptions"));
        }
        Ok(Self {
            origin: origin.to_owned(),
            realm,
            policy_sha256: receipt.array("policy_sha256")?,
            facts,
            entries,
        })
    }
}

fn constant(receipt: &Object<'_>, name: &'static str, value: &str) -> Result<(), ReceiptError> {
    if receipt.text(name)? == value {
        Ok(())
    } else {
        Err(ReceiptError::Field(name))
    }
}

fn facts(receipt: &Object<'_>) -> Result<ReceiptFacts, ReceiptError> {
    let epoch = receipt.number("epoch")?;
    if receipt.number("next_epoch")? != epoch + 1 {
        return Err(ReceiptError::Field("next_epoch"));
    }
    let named = |name: &'static str| receipt.text(name).map(|text| (name, text));
    let kind = named("kind")?;
    let grade = named("grade")?;
    let strength = named("strength")?;
    Ok(ReceiptFacts {
        request: receipt.array("request")?,
        kind: Kind::from_name(kind.1).ok_or(ReceiptError::Field(kind.0))?,
        commit: receipt.array("commit")?,
        key_commit: receipt.array("key_commit")?,
        epoch,
        grade: Grade::from_name(grade.1).ok_or(ReceiptError::Field(grade.0))?,
        strength: VaultClass::from_name(strength.1).ok_or(ReceiptError::Field(strength.0))?,
        is_purged: match receipt.text("status")? {
            DESTROYED => false,
            PURGED => true,
            _ => return Err(ReceiptError::Field("status")),
        },
    })
}

/// Writes the document, with its fields sorted by name.
impl fmt::Display for Receipt {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let ids: Vec<String> = assumptions_of(&self.entries)
            .iter()
            .map(|assumption| format!("\"{}\"", assumption.id))
            .collect();
        write!(f, "{{\"assumptions\":[{}]", ids.join(","))?;
        let facts = &self.facts;
        write!(
            f,
            ",\"commit\":\"{}\",\"entries\":[",
            encode_base64(&facts.commit)
        )?;
        for (position, entry) in self.entries.iter().enumerate() {
            write!(
                f,
                "{}{{\"entry\":\"{}\",\"proof\":\"{}\",\"role\":\"{}\"}}",
                if position == 0 { "" } else { "," },
                encode_base64(&entry.leaf),
                encode_base64(entry.proof.to_string().as_bytes()),
                entry.role
            )?;
        }
        write!(f, "],\"epoch\":{},\"format\":\"{FORMAT}\"", facts.epoch)?;
        write!(f, ",\"grade\":\"{}\"", facts.grade.name())?;
        write!(f, ",\"key_commit\":\"{}\"", encode_base64(&facts.key_commit))?;
        write!(
            f,
            ",\"kind\":\"{}\",\"next_epoch\":{}",
            facts.kind.name(),
            facts.epoch + 1
        )?;
        write!(f, ",\"origin\":\"{}\"", self.origin)?;
        write!(f, ",\"policy_sha256\":\"{}\"", encode_base64(&self.policy_sha256))?;
        write!(f, ",\"realm\":\"{}\"", hex::encode(self.realm))?;
        write!(
            f,
            ",\"request\":\"{}\",\"status\":\"{}\"",
            encode_base64(&facts.request),
            if facts.is_purged { PURGED } else { DESTROYED }
        )?;
        write!(f, ",\"strength\":\"{}\"}}", facts.strength.name())
    }
}
