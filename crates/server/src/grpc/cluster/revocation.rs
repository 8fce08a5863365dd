//! Revoking keys and tokens (ADR 28).

use std::time::Duration;

use eunoe_chat::wire;
use eunoe_cluster::api_error::{ApiError, ApiResult};
use eunoe_cluster::env;
use eunoe_cluster::identity::peer::SpkiHash;
use eunoe_core::StateView;
use eunoe_core::control::{self, Command, NodeRow, RevocationCommand, RevokedKey, RevokedTokens};
use eunoe_node::survey;
use eunoe_node::tolerance::{Part, tolerance};
use eunoe_proto::cluster as proto;
use eunoe_proto::peer::AwaitAppliedRequest;
use eunoe_types::{ErrorCode, Fault, NodeId, Retry, TimeMs, limits};
use futures::future::join_all;

use super::{CHANGE_TIMEOUT, Cluster};
use crate::audit_trail::trace;
use crate::grpc::input;
use crate::revocation::scoped_name;
use crate::tls::ClientIdentity;

/// How long a node may take to confirm that it enforces a revocation.
const CONFIRM_TIMEOUT: Duration = Duration::from_secs(5);
const DAY_MS: u64 = 86_400_000;
/// How far an issuer's clock may be ahead. A later time would also refuse tokens that are yet to be issued.
const AHEAD_MS_MAX: u64 = 300_000;
/// The bytes of a subject's keyed hash that identify its revocation in responses.
const ID_BYTES: usize = 8;

impl Cluster {
    pub(super) async fn handle_revoke_key(
        &self,
        caller: ClientIdentity,
        request: proto::RevokeKeyRequest,
    ) -> ApiResult<proto::RevokeKeyResponse> {
        let key = SpkiHash::try_from(&request.key_sha256[..]);
        let key = key.map_err(|_| ApiError::invalid("key_sha256", "must have 32 bytes"))?;
        if caller.key == Some(key) {
            return Err(ApiError::precondition(
                "OWN_CREDENTIAL",
                "this call uses that key, so you would lock yourself out; call with another operator's key",
            ));
        }
        self.prepare_revocation().await?;
        let (after, known, owner) = self.control().with_view(|view| {
            let after = control::revocation_counts(view)?.keys;
            let known = control::revoked_key(view, &key)?;
            let owner = node_keys(view)?.into_iter().find(|(known, _)| *known == key);
            Ok::<_, Fault>((after, known, owner.map(|(_, node)| node)))
        })??;
        let revoked = known.unwrap_or(RevokedKey { time: env::now() });
        if known.is_none() {
            if let Some(owner) = owner {
                self.check_may_lose(owner).await?;
            }
            let command = RevocationCommand::Key {
                spki_sha256: key,
                after,
                time: revoked.time,
            };
            self.propose(&Command::Revocation(command)).await?;
        }
        Ok(proto::RevokeKeyResponse {
            unconfirmed_nodes: self.unconfirmed_nodes(Some(key)).await?,
            revocation: Some(key_revocation(&key, revoked, owner)),
        })
    }

    pub(super) async fn handle_revoke_tokens(
        &self,
        caller: ClientIdentity,
        request: proto::RevokeTokensRequest,
    ) -> ApiResult<proto::RevokeTokensResponse> {
        let issuers = &self.context.shared.config.issuers;
        let days = issuers
            .iter()
            .map(|it| it.token_days_max)
            .fold(limits::TOKEN_DAYS_DEFAULT, u32::max);
        let leeway_ms = issuers
            .iter()
            .map(|it| it.leeway_seconds * 1_000)
            .max()
            .unwrap_or(0);
        let new = requested_tokens(&request, env::now(), leeway_ms, days)?;
        let subject = input::subject("subject", request.subject)?;
        if caller.by_token && caller.subject.as_ref() == Some(&subject) && new.covers(caller.issued) {
            return Err(ApiError::precondition(
                "OWN_CREDENTIAL",
                "this call uses one of those tokens; call with a certificate, or get a new token and name a \
                 time before its issue",
            ));
        }
        self.prepare_revocation().await?;
        let scope = caller.tenant.name();
        let account = self.context.keyring.unsealed()?.account("", &subject);
        trace::note_account(
            &self.context.people.keys_to_tag_in(scope, &subject).await?,
            account,
        );
        let revoke = async |name: &str| {
            let hash = self
                .context
                .keyring
                .unsealed()?
                .token_subject(&scoped_name(scope, name));
            self.propose(&Command::Revocation(RevocationCommand::Tokens(hash, new)))
                .await?;
            ApiResult::Ok(hash)
        };
        let others = self.context.people.names_to_revoke(scope, &subject).await?;
        let subject = revoke(&subject).await?;
        for name in others {
            revoke(&name)
                .await
                .map_err(|error| error.partial("some of the person's tokens are revoked"))?;
        }
        let stored = self
            .control()
            .with_view(|view| control::revoked_subject(view, &subject))??;
        Ok(proto::RevokeTokensResponse {
            unconfirmed_nodes: self.unconfirmed_nodes(None).await?,
            revocation: Some(token_revocation(&subject, stored.unwrap_or(new))),
            tenant: scope.map(ToString::to_string).unwrap_or_default(),
        })
    }

    pub(super) async fn revocations(&self) -> ApiResult<proto::ListRevocationsResponse> {
        let outdated = self.is_outdated().await;
        let (mut revocations, awaits_export) = self.control().with_view(|view| {
            let owners = node_keys(view)?;
            let mut all = Vec::new();
            for (key, revoked) in control::revoked_keys(view)? {
                let owner = owners.iter().find(|(known, _)| *known == key);
                all.push(key_revocation(&key, revoked, owner.map(|(_, node)| *node)));
            }
            for (subject, revoked) in control::revoked_subjects(view)? {
                all.push(token_revocation(&subject, revoked));
            }
            Ok::<_, Fault>((all, control::revocation_awaits_export(view)?))
        })??;
        revocations.sort_by_key(|one| one.revoke_time.map(|time| (time.seconds, time.nanos)));
        let enforced = &self.context.revocations;
        Ok(proto::ListRevocationsResponse {
            revocations,
            awaits_export,
            outdated,
            file_error: enforced.read(|revoked| revoked.file_error().unwrap_or_default().to_owned()),
            file_keys_sha256: enforced.read(|revoked| revoked.file_keys().iter().map(hex::encode).collect()),
        })
    }

    /// Fails if a new node's key is revoked.
    pub(super) fn check_not_revoked(&self, key: &SpkiHash) -> ApiResult<()> {
        match self.context.revocations.has_key(key) {
            true => Err(key_revoked()),
            false => Ok(()),
        }
    }

    /// Catches up with the control group.
    async fn prepare_revocation(&self) -> ApiResult<()> {
        self.check_may_change(self.control())?;
        self.control().read_barrier(CHANGE_TIMEOUT).await?;
        Ok(())
    }

    /// Checks that every group keeps a responding majority without `lost`, and that `lost` is not this node.
    async fn check_may_lose(&self, lost: NodeId) -> ApiResult<()> {
        let nodes = self.probe_all().await?;
        let facts = survey::facts(&self.context.shared, self.groups(), &nodes).await?;
        let revoked = nodes
            .iter()
            .filter(|(row, _)| self.context.revocations.has_key(&row.spki_sha256));
        let without = revoked.map(|(row, _)| row.id).chain([lost]).collect();
        for (quorum, after) in facts.quorums.iter().zip(tolerance(&facts, &without)) {
            if let (Part::Group(group), None) = (after.part, after.losses_left)
                && quorum.members().contains(&lost)
            {
                let message = format!(
                    "without node {lost}, group {group} would have no responding majority; start the other \
                     voters, add and promote a node, or change the node's key first"
                );
                return Err(ApiError::new(
                    ErrorCode::FailedPrecondition,
                    "NO_MAJORITY",
                    message,
                ));
            }
        }
        if lost == self.control().node_id() {
            let message = "the key is this node's, so it could not confirm the revocation; use another node";
            return Err(ApiError {
                retry: Retry::OtherNode,
                ..ApiError::unavailable("ASK_ANOTHER_NODE", message)
            });
        }
        Ok(())
    }

    /// Waits for the members to apply the control group's log, and returns those that did not. The member whose
    /// key is `revoked` is not asked.
    async fn unconfirmed_nodes(&self, revoked: Option<SpkiHash>) -> ApiResult<Vec<u64>> {
        let passed = self.control().read_barrier(CHANGE_TIMEOUT).await;
        let index = passed
            .map_err(|error| ApiError::from(error).after_the_effect())?
            .index;
        let mut members: Vec<NodeRow> = self.control().with_view(control::nodes)??;
        // This node has passed the barrier.
        let own = self.control().node_id();
        members.retain(|row| row.state.is_admitted() && row.id != own && Some(row.spki_sha256) != revoked);
        let peers = &self.context.peers;
        let request = AwaitAppliedRequest { control_index: index };
        let calls = members
            .iter()
            .map(|row| peers.await_applied(row.id, request, CONFIRM_TIMEOUT));
        let results = join_all(calls).await;
        let failed = members.iter().zip(results).filter(|(_, result)| result.is_err());
        Ok(failed.map(|(row, _)| row.id.0).collect())
    }
}

/// Returns the current and announced keys of all nodes. A node may already use its announced key.
fn node_keys(view: &dyn StateView) -> Result<Vec<(SpkiHash, NodeId)>, Fault> {
    let mut keys = Vec::new();
    let mut nodes = control::nodes(view)?;
    // A removed node's key may have been admitted again under a new id.
    nodes.sort_by_key(|row| !row.state.is_admitted());
    for row in nodes {
        keys.push((row.spki_sha256, row.id));
        keys.extend(control::pending_tls_key(view, row.id)?.map(|key| (key, row.id)));
    }
    Ok(keys)
}

/// Validates the times in a request. A token that was issued before `now` may state a time up to `leeway_ms`
/// after it.
fn requested_tokens(
    request: &proto::RevokeTokensRequest,
    now: TimeMs,
    leeway_ms: u64,
    default_days: u32,
) -> ApiResult<RevokedTokens> {
    let issued_before = wire::optional_time("issued_before_time", request.issued_before_time)?;
    let issued_before = issued_before.unwrap_or(TimeMs(now.0 + leeway_ms));
    if issued_before.0 > now.0 + AHEAD_MS_MAX {
        return Err(ApiError::invalid(
            "issued_before_time",
            "must be at most five minutes from now",
        ));
    }
    let days = match request.lifetime_days {
        0 => default_days,
        days @ 1..=limits::TOKEN_DAYS_MAX => days,
        _ => return Err(ApiError::invalid("lifetime_days", "must be at most 3650")),
    };
    let end = TimeMs(issued_before.0 + u64::from(days) * DAY_MS);
    if end <= now {
        return Err(ApiError::invalid(
            "issued_before_time",
            "is longer ago than the tokens' lifetime, so the revocation would have ended already",
        ));
    }
    Ok(RevokedTokens {
        issued_before,
        end,
        time: now,
    })
}

fn key_revocation(key: &SpkiHash, revoked: RevokedKey, owner: Option<NodeId>) -> proto::Revocation {
    proto::Revocation {
        revoke_time: Some(wire::timestamp(revoked.time)),
        key_sha256: hex::encode(key),
        node_id: owner.map(|node| node.0),
        ..proto::Revocation::default()
    }
}

fn token_revocation(subject: &[u8; 32], revoked: RevokedTokens) -> proto::Revocation {
    proto::Revocation {
        revoke_time: Some(wire::timestamp(revoked.time)),
        subject_id: hex::encode(&subject[..ID_BYTES]),
        issued_before_time: Some(wire::timestamp(revoked.issued_before)),
        end_time: Some(wire::timestamp(revoked.end)),
        ..proto::Revocation::default()
    }
}

/// The error for admitting a node with a revoked key.
pub(super) fn key_revoked() -> ApiError {
    ApiError {
        field: Some("certificate".into()),
        ..ApiError::precondition("KEY_USED", "the key is revoked; generate a new one")
    }
}

/// The error for a revocation beyond the limit.
pub(super) fn too_many() -> ApiError {
    ApiError::precondition(
        "TOO_MANY_REVOCATIONS",
        "10,000 keys, or the tokens of 10,000 subjects, are already revoked; list the key in `tls.revoked`, \
         or replace the authority or the issuer's key",
    )
}

/// The error for a revocation whose check of the quorum is outdated.
pub(super) fn raced() -> ApiError {
    ApiError::unavailable(
        "CHANGE_UNDER_WAY",
        "another key was revoked at the same time; try again",
    )
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_revocation_of_tokens_ends_one_lifetime_after_the_last_issue() {
        let now = TimeMs(1_000 * DAY_MS);
        let times = |day: Option<u64>, lifetime_days| {
            let request = proto::RevokeTokensRequest {
                subject: String::new(),
                issued_before_time: day.map(|day| wire::timestamp(TimeMs(day * DAY_MS))),
                lifetime_days,
            };
            let revoked = requested_tokens(&request, now, 0, 90).ok()?;
            Some((revoked.issued_before.0 / DAY_MS, revoked.end.0 / DAY_MS))
        };
        assert_eq!(times(None, 0), Some((1_000, 1_090)));
        assert_eq!(times(Some(999), 2), Some((999, 1_001)));
        assert_eq!(times(None, 3_650), Some((1_000, 4_650)));
        assert_eq!(times(Some(999), 1), None);
        assert_eq!(times(Some(1_001), 1), None);
        assert_eq!(times(None, 3_651), None);
    }

    #[test]
    fn by_default_a_revocation_covers_an_issuer_whose_clock_is_ahead() {
        let now = TimeMs(1_000 * DAY_MS);
        let revoked = requested_tokens(&proto::RevokeTokensRequest::default(), now, 30_000, 90).unwrap();
        assert_eq!(revoked.issued_before, TimeMs(now.0 + 30_000));
    }
}
