//! A node's state in the response to a ping.

use std::time::Duration;

use bytes::Bytes;
use eunoe_cluster::identity::trust::{TRUSTED_MAX, Trust};
use eunoe_cluster::links;
use eunoe_cluster::peer::outcome::{ClockReport, Load, PeerState};
use eunoe_proto::peer::PingResponse;
use eunoe_raft::TransportError;
use eunoe_types::{BootId, GroupId, NodeId, TimeMs};

/// Returns the response of node `own`.
pub(super) fn response(own: NodeId, state: &PeerState) -> PingResponse {
    let trust = state.trust.as_ref();
    let trusted = trust.into_iter().flat_map(|trust| &trust.trusted);
    PingResponse {
        node_id: own.0,
        unsealed: state.unsealed,
        begun: state.initialised_groups.iter().map(|group| group.0).collect(),
        genesis: state.genesis,
        draining: state.draining,
        reaches: state.reaches.iter().map(|node| node.0).collect(),
        links: links::to_proto(own, &state.links),
        sync_time_us: Some(links::micros(state.sync_time)),
        resting: state.resting.iter().map(|group| group.0).collect(),
        knows_asker: state.knows_requester,
        started: state.started,
        boot_id: Bytes::copy_from_slice(state.boot.as_bytes()),
        lease_left_ms: state.lease_left_ms,
        share_kept: state.holds_share,
        lacks_last_export: state.lacks_last_export,
        backup_failure: state.backup_failure.clone().unwrap_or_default(),
        schedules_backups: state.schedules_backups,
        // Without it, a leader of 0.4.0 hands no group back to this node.
        has_round_interval: true,
        without_quorum: state.without_quorum.iter().map(|group| group.0).collect(),
        vault_class: state.vault.as_str().to_owned(),
        issuer_sha256: trust.map_or_else(Bytes::new, |trust| Bytes::copy_from_slice(&trust.issuer)),
        issuer_expires_ms: trust.map_or(0, |trust| trust.expires.0),
        certificate_expires_ms: trust.and_then(|trust| trust.own_expires).map_or(0, |time| time.0),
        trusted_sha256: trusted.map(|key| Bytes::copy_from_slice(key)).collect(),
        grants_sha256: state.grants_sha256.map(Vec::from).unwrap_or_default().into(),
        time_ms: state.time.0,
        time_confirmations: state.clock.map_or(0, |clock| clock.confirmations),
        confirmed_time_ms: state.clock.map(|clock| clock.confirmed.0),
        settled_time_ms: state.clock.and_then(|clock| clock.settled).map(|time| time.0),
        lease_ms: state.lease_ms,
        cluster_version: state.version,
        load: state.load.map(|load| load.0),
        disk_full: state.disk_is_full,
        disk_headroom_bytes: state.disk_headroom,
        behind_destination: state.is_behind_destination,
        contradicts_witness: state.contradicts_witness,
        vault_silent: state.vault_unresponsive,
    }
}

/// Decodes the state that `from` reports, after checking that the response carries its node id.
pub(super) fn read_state(from: NodeId, reply: PingResponse) -> Result<PeerState, TransportError> {
    let trust = read_trust(&reply);
    let duration = |micros: u32| Duration::from_micros(micros.into());
    let links = reply
        .links
        .iter()
        .map(|link| (NodeId(link.to_node_id), link.round_trip_us.map(duration)));
    let state = match NodeId(reply.node_id) {
        node if node == from => PeerState {
            node,
            unsealed: reply.unsealed,
            initialised_groups: reply.begun.into_iter().map(GroupId).collect(),
            genesis: reply.genesis,
            draining: reply.draining,
            reaches: reply.reaches.into_iter().map(NodeId).collect(),
            links: links.collect(),
            sync_time: duration(reply.sync_time_us.unwrap_or_default()),
            resting: reply.resting.into_iter().map(GroupId).collect(),
            knows_requester: reply.knows_asker,
            started: reply.started,
            lease_left_ms: reply.lease_left_ms,
            holds_share: reply.share_kept,
            vault_unresponsive: reply.vault_silent,
            lacks_last_export: reply.lacks_last_export,
            backup_failure: Some(reply.backup_failure).filter(|cause| !cause.is_empty()),
            schedules_backups: reply.schedules_backups,
            without_quorum: reply.without_quorum.into_iter().map(GroupId).collect(),
            vault: reply.vault_class.parse().map_err(|_| TransportError::Broken)?,
            boot: BootId::try_from(&reply.boot_id[..]).map_err(|_| TransportError::Broken)?,
            trust,
            grants_sha256: reply.grants_sha256[..].try_into().ok(),
            time: TimeMs(reply.time_ms),
            clock: reply.confirmed_time_ms.map(|confirmed| ClockReport {
                confirmations: reply.time_confirmations,
                confirmed: TimeMs(confirmed),
                settled: reply.settled_time_ms.map(TimeMs),
            }),
            lease_ms: reply.lease_ms,
            version: reply.cluster_version,
            load: reply.load.map(Load),
            disk_is_full: reply.disk_full,
            disk_headroom: reply.disk_headroom_bytes,
            is_behind_destination: reply.behind_destination,
            contradicts_witness: reply.contradicts_witness,
        },
        _ => return Err(TransportError::Broken),
    };
    // Reject a process with an invalid lease duration: the log would not grant it a root.
    if state.process().has_valid_lease() {
        Ok(state)
    } else {
        Err(TransportError::Broken)
    }
}

/// Returns `None` if a hash is malformed.
fn read_trust(reply: &PingResponse) -> Option<Trust> {
    let key = |bytes: &Bytes| <[u8; 32]>::try_from(&bytes[..]).ok();
    let trusted = reply.trusted_sha256.iter().take(TRUSTED_MAX);
    Some(Trust {
        issuer: key(&reply.issuer_sha256)?,
        expires: TimeMs(reply.issuer_expires_ms),
        own_expires: (reply.certificate_expires_ms > 0).then_some(TimeMs(reply.certificate_expires_ms)),
        trusted: trusted.map(key).collect::<Option<_>>()?,
    })
}
