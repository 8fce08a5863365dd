//! This node's approval of a joining node's certificate (ADR 14).

use std::sync::Arc;
use std::time::Duration;

use eunoe_core::control::{self, Command, Judged, Reply};

use crate::context::Shared;
use crate::custody::attester::{Registered, UNSIGNED};
use crate::custody::key_registration;
use crate::env;
use crate::error::NodeError;
use crate::identity::candidate::Candidate;
use crate::peer::outcome::VerdictRefusal;

/// How long this node may take to catch up with the requesting node.
const BARRIER_MAX: Duration = Duration::from_secs(5);

/// Validates a certificate. Returns `Ok` once this node's signed approval is committed.
pub async fn judge(shared: &Arc<Shared>, certificate: &str) -> Result<(), VerdictRefusal> {
    let Candidate { identity, sha256 } = (shared.authorities)(certificate)?;
    if !shared.directory.allows(&identity.site) {
        return Err(VerdictRefusal::Outside);
    }
    let said = Judged {
        node: shared.config.node_id,
        candidate: identity.node,
        certificate: sha256,
        spki_sha256: identity.spki_sha256,
        site: identity.site.to_string(),
        time: env::now(),
        signature: UNSIGNED,
    };
    match say(shared, said).await {
        Ok(true) => Ok(()),
        Ok(false) | Err(_) => Err(VerdictRefusal::NotRecorded),
    }
}

/// Proposes the approval and returns whether it was committed.
async fn say(shared: &Arc<Shared>, said: Judged) -> Result<bool, NodeError> {
    let groups = shared.groups()?;
    let control = groups.control();
    if control.read_barrier(BARRIER_MAX).await.is_err() {
        return Ok(false);
    }
    // Releases that predate approvals could not apply one.
    let judges = control.with_view(|view| control::judges(view, said.candidate))??;
    if judges.is_none() || key_registration::ensure_registered(shared).await? != Registered::Own {
        return Ok(false);
    }
    let command = Command::JudgeNode(shared.signer.sign(said)).encode();
    let reply = groups.propose_control(command.into()).await;
    Ok(reply.is_ok_and(|reply| Reply::decode(&reply) == Ok(Reply::Done)))
}
