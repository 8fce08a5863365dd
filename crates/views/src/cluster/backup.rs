//! Formats backup sets, drills and the fault tolerance that they provide.

use eunoe_cli_common::encoding::hex;
use eunoe_cli_common::output::{list, printable};
use eunoe_client::cluster_types::{BackupKind, BackupSet, DrillResult, Survival};
use eunoe_client::types::Timestamp;
use serde_json::{Value, json};

use super::status::{OUTDATED, root_json};

/// Formats backup sets and the fault tolerance, one item on each line.
pub fn sets_text(sets: &[BackupSet], survival: Option<&Survival>) -> String {
    let mut lines: Vec<String> = sets.iter().map(set_text).collect();
    lines.extend(survival.iter().flat_map(|survival| survival_text(survival)));
    lines.join("\n")
}

/// Names what a backup set contains.
pub fn kind(set: &BackupSet) -> &'static str {
    match set.kind() {
        BackupKind::Data => "data",
        BackupKind::Keys => "keys",
        BackupKind::Unspecified => "unknown",
    }
}

/// Formats a backup set as JSON.
pub fn set_json(set: &BackupSet) -> Value {
    if !set.complete {
        return json!({"name": set.name, "kind": kind(set), "complete": false, "damaged": set.damaged});
    }
    let mut json = json!({
        "name": set.name,
        "kind": kind(set),
        "complete": true,
        "manifest_sha256": hex(&set.manifest_sha256),
        "epoch": set.epoch,
        "incarnation": set.incarnation,
        "created_ms": set.created_ms,
        "node": set.node_id,
        "bytes": set.bytes,
        "scheduled": set.scheduled,
    });
    if let Some(ms) = set.oldest_part_ms {
        json["oldest_part_ms"] = ms.into();
    }
    json
}

fn set_text(set: &BackupSet) -> String {
    let kind = kind(set);
    let name = printable(&set.name);
    if !set.complete {
        let state = if set.damaged { "DAMAGED" } else { "UNFINISHED" };
        return format!("{kind} {name}  {state}: it will never be restored");
    }
    let oldest = set
        .oldest_part_ms
        .map(|ms| format!(" (A GROUP ONLY UP TO {})", timestamp(ms)));
    let saved = format!("{}{}", timestamp(set.created_ms), oldest.unwrap_or_default());
    format!(
        "{kind} {name}  saved {saved}, {} bytes, epoch {}, by node {}{}",
        set.bytes,
        set.epoch,
        set.node_id,
        if set.scheduled { ", scheduled" } else { "" }
    )
}

fn timestamp(ms: u64) -> Timestamp {
    let seconds = i64::try_from(ms / 1_000).unwrap_or_default();
    Timestamp { seconds, nanos: 0 }
}

/// Formats the fault tolerance as JSON.
pub fn survival_json(survival: &Survival) -> Value {
    json!({
        "root": survival.root.as_ref().map(root_json),
        "exported_epoch": survival.exported_epoch,
        "fatal_sites": survival.fatal_sites,
        "tolerances": Value::from_iter(survival.tolerances.iter().map(super::tolerance::to_json)),
        "destination_checked": survival.destination_checked,
        "data_saved_ms": survival.data_saved_ms,
        "data_age_seconds": survival.data_age_seconds,
        "backup_interval_seconds": survival.backup_interval_seconds,
        "damaged_set": Some(&survival.damaged_set).filter(|name| !name.is_empty()),
        "outdated": survival.outdated,
    })
}

/// States which data a restore would return.
pub fn data_text(survival: &Survival) -> String {
    let damaged = match survival.damaged_set.as_str() {
        "" => String::new(),
        name => format!("THE NEWEST BACKUP SET, {}, IS DAMAGED; ", printable(name)),
    };
    let age = survival
        .data_age_seconds
        .map(|age| format!(" ({age} s ago)"))
        .unwrap_or_default();
    match survival.data_saved_ms {
        _ if !survival.destination_checked => "this node has not checked which data is backed up".to_owned(),
        None => format!("{damaged}NO DATA BACKUP CAN BE RESTORED: run `eunoe cluster backup`"),
        Some(saved) => format!(
            "{damaged}the data up to {}{age} survives the loss of all disks if enough vaults remain; only `eunoe \
             cluster drill restore` checks its files",
            timestamp(saved)
        ),
    }
}

/// Describes the cluster's fault tolerance, and which failures would lose all data.
pub fn survival_text(survival: &Survival) -> Vec<String> {
    let Some(root) = &survival.root else {
        return vec!["the state of the root key is unknown".to_owned()];
    };
    let exported = match survival.exported_epoch {
        Some(epoch) if epoch == root.epoch => {
            format!("the key trees of the current epoch ({epoch}) are in the backup destination")
        }
        Some(epoch) => format!(
            "THE KEY TREES OF THE CURRENT EPOCH ({}) ARE NOT IN THE BACKUP DESTINATION, only those of \
             epoch {epoch}: until they are, a restore recovers the state before the current epoch",
            root.epoch
        ),
        None => "NO KEY TREES ARE IN THE BACKUP DESTINATION: there is nothing to restore from".to_owned(),
    };
    let present = root.present.len();
    let needed = root.threshold;
    let vaults = match root.losses_left {
        None => format!(
            "ONLY {present} VAULTS RESPOND, BUT {needed} ARE NEEDED: if the others are lost, all data is \
             lost, regardless of backups"
        ),
        Some(left) => format!(
            "{left} of the {present} responding vaults can be lost; losing {} loses all data, regardless \
             of backups, because the root key needs {needed} shares",
            left + 1
        ),
    };
    let vaults = match root.absent.as_slice() {
        [] => vaults,
        absent => format!(
            "{vaults}; the vaults of these absent nodes count too if they are intact: {}",
            list(absent)
        ),
    };
    let sites = match survival.fatal_sites.as_slice() {
        [] => "no single site holds so many vaults that losing it would lose all data".to_owned(),
        sites => {
            let sites: Vec<String> = sites.iter().map(|site| printable(site)).collect();
            format!("LOSING ANY ONE OF THESE SITES LOSES ALL DATA: {}", list(&sites))
        }
    };
    let outdated = survival.outdated.then(|| OUTDATED.to_owned());
    outdated
        .into_iter()
        .chain([exported, data_text(survival), vaults, sites])
        .collect()
}

/// States what a drill verified, and what it did not.
pub fn drill_text(result: &DrillResult) -> String {
    let mut lines: Vec<String> = result.sets.iter().map(set_text).collect();
    lines.push(format!(
        "verified in {} s: every byte is intact, {} rows satisfy all invariants, and the current root key \
         unwraps the keys of {} of {} conversations with {} messages; {} were erased after the backup",
        result.took_ms.div_ceil(1_000),
        result.rows,
        result.keys_opened,
        result.conversations,
        result.messages,
        result.erased_conversations
    ));
    lines.push(
        "not verified: that the old cluster's nodes can hand over their shares, that new machines are \
         available, and the content of any message"
            .to_owned(),
    );
    lines.extend(result.survival.iter().flat_map(survival_text));
    lines.join("\n")
}

#[cfg(test)]
mod tests {
    use eunoe_client::cluster_types::Root;

    use super::*;

    fn survival(exported: Option<u64>, losses_left: Option<u32>, sites: &[&str]) -> String {
        let root = Root {
            epoch: 4,
            holders: vec![1, 2, 3],
            threshold: 2,
            present: vec![1, 2, 3],
            losses_left,
            absent: if losses_left == Some(0) {
                vec![4]
            } else {
                Vec::new()
            },
            reserve: Vec::new(),
            sealed: false,
        };
        let survival = Survival {
            root: Some(root),
            exported_epoch: exported,
            fatal_sites: sites.iter().map(|site| (*site).to_owned()).collect(),
            destination_checked: true,
            data_saved_ms: exported.map(|_| 1_700_000_000_000),
            ..Default::default()
        };
        survival_text(&survival).join("\n")
    }

    #[test]
    fn text_output_describes_what_would_lose_all_data() {
        let good = survival(Some(4), Some(1), &[]);
        assert!(
            good.contains("1 of the 3 responding vaults can be lost; losing 2 loses all data"),
            "{good}"
        );
        assert!(good.contains("survives the loss of all disks") && good.contains("no single site"));
        assert!(survival(Some(3), Some(1), &[]).contains("only those of epoch 3"));
        assert!(survival(None, Some(1), &[]).contains("nothing to restore from"));
        assert!(survival(Some(4), Some(0), &[]).contains("absent nodes count too if they are intact: 4"));
        assert!(survival(Some(4), None, &[]).contains("BUT 2 ARE NEEDED"));
        assert!(survival(Some(4), Some(0), &["de/fra/fra1"]).ends_with("LOSES ALL DATA: de/fra/fra1"));
    }

    #[test]
    fn only_a_data_backup_that_was_found_is_reported_to_survive() {
        let text = |destination_checked, data_saved_ms| {
            data_text(&Survival {
                destination_checked,
                data_saved_ms,
                ..Default::default()
            })
        };
        assert!(
            text(true, Some(1_700_000_000_000)).starts_with("the data up to 2023-11-14T22:13:20Z survives")
        );
        assert!(text(true, None).starts_with("NO DATA BACKUP"));
        assert!(text(false, None).contains("has not checked"));
    }

    #[test]
    fn backup_sets_are_formatted_as_json_and_text() {
        let set = BackupSet {
            scheduled: false,
            oldest_part_ms: None,
            name: "001-1".to_owned(),
            kind: BackupKind::Keys.into(),
            complete: true,
            manifest_sha256: vec![0xab; 2].into(),
            epoch: 4,
            incarnation: 1,
            created_ms: 1_700_000_000_000,
            node_id: 1,
            bytes: 7,
            damaged: false,
        };
        assert_eq!(
            set_json(&set).to_string(),
            r#"{"bytes":7,"complete":true,"created_ms":1700000000000,"epoch":4,"incarnation":1,"kind":"keys","manifest_sha256":"abab","name":"001-1","node":1,"scheduled":false}"#
        );
        assert_eq!(
            set_text(&set),
            "keys 001-1  saved 2023-11-14T22:13:20Z, 7 bytes, epoch 4, by node 1"
        );
        let unfinished = BackupSet {
            complete: false,
            ..set
        };
        assert!(set_text(&unfinished).contains("UNFINISHED"));
    }
}
