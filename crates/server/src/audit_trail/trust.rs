//! Records whom a node accepts as a client: its issuers and authorities with their grants, and its `[audit]` settings.
//! Whoever can edit those can give themselves every role, and makes no call that would leave an event.

use std::sync::Arc;
use std::time::Duration;

use eunoe_cluster::config::{AuditConfig, Config, Oidc};
use eunoe_cluster::node_error::NodeError;
use eunoe_proto::record::audit_spool_entry::Change;
use eunoe_proto::record::{AuditEvent, AuditOutcome, AuditValue, RecordedTrust};
use eunoe_types::{Grant, TenantId, TimeMs};
use prost::Message as _;
use sha2::{Digest as _, Sha256};

use super::values::value;
use super::{Trail, action};
use crate::oidc::Issuers;
use crate::tls::TlsMaterial;

/// Shorter than the interval between reloads, so that every state of the files is seen.
const INTERVAL: Duration = Duration::from_secs(2);
/// The most days after which an unchanged state is recorded again, because its events expire.
const REPEAT_DAYS: u32 = 30;
/// The most keys that an event lists.
const KEYS_MAX: usize = 64;
const TENANTS: &str = "tenants";
const DEFAULT_TENANT: &str = "default_tenant";

/// Returns a tenant's name as these events have it. A grant may list a tenant that has no key yet.
pub(super) fn tenant_hash(tenant: &TenantId) -> String {
    hex::encode(&Sha256::digest(tenant.as_str())[..8])
}

/// Returns whether one of these events concerns a tenant, and removes the other tenants from it.
pub(super) fn narrow_to_tenant(event: &mut AuditEvent, tenant_hash: &str) -> bool {
    event
        .values
        .retain(|it| it.name != DEFAULT_TENANT || it.text == tenant_hash);
    let Some(listed) = event
        .values
        .iter_mut()
        .find(|it| it.name == TENANTS && it.text != "*")
    else {
        return true;
    };
    let is_listed = listed.text.split(' ').any(|hash| hash == tenant_hash);
    tenant_hash.clone_into(&mut listed.text);
    is_listed
}

fn source(kind: &str, id: &str, mut values: Vec<AuditValue>) -> AuditEvent {
    values.retain(|it| !it.text.is_empty());
    AuditEvent {
        action: action::TRUST.to_owned(),
        count: 1,
        outcome: AuditOutcome::Success.into(),
        object_type: kind.to_owned(),
        object_id: id.to_owned(),
        values,
        ..AuditEvent::default()
    }
}

fn grant_values(grant: &Grant) -> Vec<AuditValue> {
    let roles = Vec::from_iter(grant.roles().map(|role| role.name()));
    let tenants = match grant.tenants() {
        Some(listed) => Vec::from_iter(listed.iter().map(tenant_hash)).join(" "),
        None => "*".to_owned(),
    };
    vec![value("roles", roles.join(" ")), value(TENANTS, tenants)]
}

/// It names every field, so that a new one needs a decision.
fn issuer(config: &Oidc) -> AuditEvent {
    let Oidc {
        issuer,
        audience,
        // The keys are recorded instead of their source.
        jwks_file: _,
        jwks_url: _,
        jwks_ca_file: _,
        tenant_claim,
        role_claim,
        subject_claim,
        country_claim,
        leeway_seconds,
        token_bytes_max: _,
        token_days_max,
        // It decides only whether the configuration is valid.
        shared_references: _,
        grant,
        default_tenant,
        subject_prefix,
        agent_prefix,
        is_in_oidc_table,
    } = config;
    let mut values = grant_values(grant);
    values.extend([
        value("audience", audience),
        value("tenant_claim", tenant_claim),
        value("role_claim", role_claim),
        value("subject_claim", subject_claim),
        value("country_claim", country_claim.as_deref().unwrap_or_default()),
        value("leeway_seconds", leeway_seconds),
        value(
            DEFAULT_TENANT,
            default_tenant.as_ref().map(tenant_hash).unwrap_or_default(),
        ),
        value("subject_prefix", subject_prefix),
        value("agent_prefix", agent_prefix.as_deref().unwrap_or_default()),
        value("needs_subject", !is_in_oidc_table),
    ]);
    // With the default, the event and the grants' hash equal those of a node that lacks the setting.
    let is_default = *token_days_max == eunoe_types::limits::TOKEN_DAYS_DEFAULT;
    values.extend((!is_default).then(|| value("token_days_max", token_days_max)));
    source("issuer", issuer, values)
}

fn settings(config: &AuditConfig) -> AuditEvent {
    let AuditConfig {
        witnesses,
        quorum,
        own_words_only,
        event_days,
    } = config;
    let witnesses = Vec::from_iter(witnesses.iter().map(|it| it.key.to_string()));
    let values = vec![
        value("event_days", event_days),
        value("own_words_only", own_words_only),
        value("quorum", quorum),
        value("witnesses", witnesses.join(" ")),
    ];
    source("settings", "audit", values)
}

/// Lists keys. One more hash stands for those beyond the limit, so that a change of them is still a change.
fn key_list(keys: &[[u8; 32]]) -> String {
    let (listed, rest) = keys.split_at(keys.len().min(KEYS_MAX));
    let mut texts = Vec::from_iter(listed.iter().map(hex::encode));
    if !rest.is_empty() {
        texts.push(format!("more:{}", hex::encode(Sha256::digest(rest.concat()))));
    }
    texts.join(" ")
}

fn digest(events: &[AuditEvent]) -> Sha256 {
    let encoded = events.iter().map(AuditEvent::encode_length_delimited_to_vec);
    encoded.fold(Sha256::new(), Sha256::chain_update)
}

/// What one node trusts.
pub(crate) struct TrustedSources {
    /// The events without keys: the settings, `tls.ca`, each further authority, and each issuer.
    configured: Vec<AuditEvent>,
    configured_digest: Sha256,
    material: TlsMaterial,
    issuers: Issuers,
}

impl TrustedSources {
    pub(crate) fn new(config: &Config, material: TlsMaterial, issuers: Issuers) -> Self {
        let own = source("authority", "tls.ca", grant_values(&config.tls.ca_grant));
        let mut configured = vec![settings(&config.audit), own];
        for (index, authority) in config.tls.client_authorities.iter().enumerate() {
            let id = format!("tls.client_authorities[{index}]");
            configured.push(source("authority", &id, grant_values(&authority.grant)));
        }
        configured.extend(config.issuers.iter().map(issuer));
        Self {
            configured_digest: digest(&configured),
            configured,
            material,
            issuers,
        }
    }

    /// Returns a hash of what should be equal on all nodes. That excludes the keys in `tls.ca`, because each site may have
    /// its own, and those that nodes fetch, because they do so at different times.
    pub(crate) fn comparable_sha256(&self) -> [u8; 32] {
        let of_clients = self.material.authority_keys().into_iter().skip(1);
        let from_files = self.issuers.all().iter().filter(|it| !it.fetches_keys());
        let lists = of_clients.chain(from_files.map(|it| it.thumbprints()));
        let hashes = lists.map(|keys| Sha256::digest(keys.concat()));
        hashes
            .fold(self.configured_digest.clone(), Sha256::chain_update)
            .finalize()
            .into()
    }

    /// Returns the events of the current state, without a time. The settings come first.
    fn events(&self, revoked_in_file: &[[u8; 32]]) -> Vec<AuditEvent> {
        let mut keys = vec![value("revoked_keys", key_list(revoked_in_file))];
        let of_issuers = self.issuers.all().iter().map(|it| it.thumbprints());
        let of_sources = self.material.authority_keys().into_iter().chain(of_issuers);
        keys.extend(of_sources.map(|list| value("keys", key_list(&list))));
        let mut events = self.configured.clone();
        for (event, keys) in events.iter_mut().zip(keys) {
            event.values.push(keys);
        }
        events
    }
}

/// Returns why a state must be recorded, if it must.
fn reason(last: Option<&RecordedTrust>, sha256: &[u8], now: TimeMs, event_days: u32) -> Option<&'static str> {
    let Some(last) = last else { return Some("first") };
    let period = TimeMs(0).after_days(event_days.min(REPEAT_DAYS));
    if last.sha256 != sha256 {
        Some("changed")
    } else {
        (now.0.abs_diff(last.time_ms) >= period.0).then_some("unchanged")
    }
}

impl Trail {
    /// Records each new state until the node stops.
    pub(crate) async fn follow_trust(self: Arc<Self>, sources: Arc<TrustedSources>) -> Result<(), NodeError> {
        loop {
            self.record_trust(&sources).await?;
            tokio::time::sleep(INTERVAL).await;
        }
    }

    /// Records the current state if it is new.
    pub(crate) async fn record_trust(&self, sources: &TrustedSources) -> Result<(), NodeError> {
        let revocations = self.shared.directory.revocations();
        let revoked_in_file = revocations.read(|it| Vec::from_iter(it.file_keys().iter().copied()));
        let events = sources.events(&revoked_in_file);
        let sha256 = digest(&events).finalize().to_vec();
        let now = self.now();
        let last = self.spool.recorded_trust();
        let Some(reason) = reason(last.as_ref(), &sha256, now, self.shared.config.audit.event_days) else {
            return Ok(());
        };
        for event in events {
            let event = AuditEvent {
                time_ms: now.0,
                reason: reason.to_owned(),
                ..event
            };
            self.spool.record(0, Change::Ended(event));
        }
        let recorded = RecordedTrust {
            sha256: sha256.into(),
            time_ms: now.0,
        };
        self.spool.record(0, Change::Trust(recorded));
        self.sync().await;
        self.wake.notify_one();
        Ok(())
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_state_is_recorded_when_it_changes_and_before_its_events_expire() {
        let last = RecordedTrust {
            sha256: vec![1].into(),
            time_ms: 0,
        };
        let on =
            |day, sha256, event_days| reason(Some(&last), &[sha256], TimeMs(0).after_days(day), event_days);
        assert_eq!(reason(None, &[1], TimeMs(0), 400), Some("first"));
        assert_eq!(on(0, 2, 400), Some("changed"));
        assert_eq!(on(29, 1, 400), None);
        assert_eq!(on(30, 1, 400), Some("unchanged"));
        assert_eq!(on(2, 1, 2), Some("unchanged"));
    }

    #[test]
    fn a_tenant_sees_only_its_own_sources_and_no_other_tenant() {
        let hash = |name| tenant_hash(&TenantId::new(name).unwrap());
        let listed = Grant::parse(Some(&["dpo".into()]), Some(&["acme".into(), "beta".into()])).unwrap();
        let mut values = grant_values(&listed);
        values.push(value(DEFAULT_TENANT, hash("beta")));
        let mut event = source("issuer", "staff", values);
        assert!(!narrow_to_tenant(&mut event.clone(), &hash("other")));
        assert!(narrow_to_tenant(&mut event, &hash("acme")));
        let texts = Vec::from_iter(event.values.iter().map(|it| it.text.clone()));
        assert_eq!(texts, ["dpo".to_owned(), hash("acme")]);
        let mut for_all = source("authority", "tls.ca", grant_values(&Grant::all()));
        assert!(narrow_to_tenant(&mut for_all, &hash("other")));
    }
}
