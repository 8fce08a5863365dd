//! The status of the root key, as reported to operators.

use eunoe_core::control;
use eunoe_node::api_error::ApiResult;
use eunoe_proto::cluster as proto;
use eunoe_raft::GroupHandle;
use eunoe_types::Fault;

/// Returns the status of the current root and its shares. `nodes` holds the results of a fresh probe.
pub(super) fn status(group: &GroupHandle, nodes: &[proto::Node]) -> ApiResult<Option<proto::Root>> {
    let (root, sealed, keys) = group.with_view(|view| {
        let epoch = control::epoch(view)?;
        let root = epoch.map(|epoch| Ok::<_, Fault>((epoch.epoch, control::current_root(view, &epoch)?)));
        Ok::<_, Fault>((
            root.transpose()?,
            control::is_sealed(view)?,
            control::current_share_keys(view)?,
        ))
    })??;
    let Some((epoch, Some(root))) = root else {
        return Ok(None);
    };
    let holders: Vec<u64> = root
        .commitments
        .iter()
        .flat_map(|commitments| commitments.stored_by.iter().map(|node| node.0))
        .collect();
    let has_share = |id: &u64| {
        nodes
            .iter()
            .any(|node| node.id == *id && node.share_kept == Some(true))
    };
    let present: Vec<u64> = holders.iter().copied().filter(has_share).collect();
    let threshold = u32::from(root.sharing.threshold);
    let losses_left = u32::try_from(present.len())
        .unwrap_or(u32::MAX)
        .checked_sub(threshold);
    Ok(Some(proto::Root {
        epoch,
        holders,
        threshold,
        present,
        losses_left,
        sealed,
        reserve: keys
            .iter()
            .flat_map(|keys| &keys.reserve)
            .map(|key| key.node.0)
            .collect(),
        absent: keys
            .iter()
            .flat_map(|keys| keys.absent())
            .map(|node| node.0)
            .collect(),
    }))
}
