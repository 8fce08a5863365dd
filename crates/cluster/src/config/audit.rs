//! `[audit]`: the witnesses that cosign checkpoints of the transparency log.

use std::path::PathBuf;

use eunoe_evidence::{SignatureType, VerifierKey};
use eunoe_witness::WitnessUrl;
use serde::Deserialize;

use super::ConfigError;

/// Maximum number of witnesses per cluster.
const WITNESSES_MAX: usize = 16;

const EVENT_DAYS: u32 = 400;
const EVENT_DAYS_MAX: u32 = 3_660;

/// The witnesses of the transparency log, and the audit events. Must be the same on all nodes.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct AuditConfig {
    /// The witnesses that are asked to cosign.
    pub witnesses: Vec<WitnessConfig>,
    /// Number of cosignatures required before a receipt is issued. Zero if there are no witnesses.
    pub quorum: usize,
    /// Receipts accept only the nodes' own attestations, not an operator's evidence as a substitute.
    pub own_words_only: bool,
    /// The days for which audit events are kept.
    pub event_days: u32,
}

impl Default for AuditConfig {
    fn default() -> Self {
        Self {
            witnesses: Vec::new(),
            quorum: 0,
            own_words_only: false,
            event_days: EVENT_DAYS,
        }
    }
}

/// One witness.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct WitnessConfig {
    /// Its verifier key, as it publishes it.
    pub key: VerifierKey,
    /// Its URL.
    pub url: WitnessUrl,
    /// The URL as text, for the policy.
    pub address: String,
    /// PEM file of the CAs that its certificate must chain to, for HTTPS.
    pub ca: Option<PathBuf>,
}

#[derive(Deserialize, Default)]
#[serde(deny_unknown_fields)]
pub(super) struct AuditFile {
    /// The witnesses that are asked to cosign checkpoints, at most 16.
    #[serde(default)]
    witnesses: Vec<WitnessFile>,
    /// How many witnesses must have cosigned before a receipt is issued, at most their number. Default: `1`,
    /// or `0` without witnesses.
    quorum: Option<usize>,
    /// Receipts count only the nodes' own attestations, and no operator's evidence in their place.
    #[serde(default)]
    own_words_only: bool,
    /// The days after which audit events are deleted, from 1 to 3,660.
    event_days: Option<u32>,
}

#[derive(Deserialize)]
#[serde(deny_unknown_fields)]
struct WitnessFile {
    /// The witness's verifier key for cosignatures.
    key: String,
    /// The witness's HTTP or HTTPS URL, without a query.
    url: String,
    /// PEM file with the certificate authorities to trust for an HTTPS URL.
    ca: Option<PathBuf>,
}

impl AuditFile {
    pub(super) fn read(self) -> Result<AuditConfig, ConfigError> {
        if self.witnesses.len() > WITNESSES_MAX {
            return Err(ConfigError::field("audit.witnesses", "must be at most 16"));
        }
        let witnesses = self.witnesses.into_iter().enumerate();
        let witnesses = witnesses
            .map(|(index, witness)| witness.read(index))
            .collect::<Result<Vec<_>, _>>()?;
        let count = witnesses.len();
        let quorum = self.quorum.unwrap_or(count.min(1));
        if quorum > count {
            return Err(ConfigError::field(
                "audit.quorum",
                "must be at most the number of witnesses",
            ));
        }
        let event_days = self.event_days.unwrap_or(EVENT_DAYS);
        if !(1..=EVENT_DAYS_MAX).contains(&event_days) {
            return Err(ConfigError::field("audit.event_days", "must be from 1 to 3,660"));
        }
        Ok(AuditConfig {
            event_days,
            witnesses,
            quorum,
            own_words_only: self.own_words_only,
        })
    }
}

impl WitnessFile {
    fn read(self, index: usize) -> Result<WitnessConfig, ConfigError> {
        let field = |name| format!("audit.witnesses[{index}].{name}");
        let key = VerifierKey::parse(&self.key);
        let key = key.map_err(|_| ConfigError::field(&field("key"), "must be a verifier key"))?;
        if key.signature_type() != SignatureType::Cosignature {
            return Err(ConfigError::field(
                &field("key"),
                "must be a key for cosignatures",
            ));
        }
        let url = WitnessUrl::new(&self.url);
        Ok(WitnessConfig {
            key,
            url: url.map_err(|_| {
                ConfigError::field(&field("url"), "must be an http or https URL without a query")
            })?,
            address: self.url,
            ca: self.ca,
        })
    }
}
