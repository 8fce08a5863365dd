//! Parses entries. Each must have exactly the fields of its type.

use super::{
    Approval, Attestation, Evidence, KeyLeaf, Kind, Leaf, LeasedProcess, NextLogKey, Process, Root,
    RoundTrips, Sharing, Signed, Statement,
};
use crate::json::{JsonError, Object, Value};
use crate::tile::ENTRY_BYTES_MAX;

const PREFIX: &str = "eunoe/";
const VERSION: &str = "@v1";

/// Returns the type name without the common prefix and version: `holder-attest` for `eunoe/holder-attest@v1`.
pub(crate) fn role_of<'a>(object: &Object<'a>) -> Result<&'a str, JsonError> {
    let role = object.text("t")?.strip_prefix(PREFIX);
    let role = role.and_then(|role| role.strip_suffix(VERSION));
    role.ok_or_else(|| type_error("t", "a type of this version"))
}

pub(super) fn type_error(name: &str, wanted: &'static str) -> JsonError {
    let name = name.to_owned();
    JsonError::Type { name, wanted }
}

impl Leaf {
    /// Parses an entry. An unknown type is not an error, but a known type with the wrong fields is.
    pub(crate) fn parse(entry: &[u8]) -> Result<Self, JsonError> {
        if entry.len() > ENTRY_BYTES_MAX {
            return Err(JsonError::TooLong);
        }
        let object = Object::parse(entry)?;
        object.text("t")?;
        match role_of(&object) {
            Ok(role) => Self::parse_role(role, &object),
            Err(_) => Ok(Self::Other { is_known: false }),
        }
    }

    fn parse_role(role: &str, leaf: &Object<'_>) -> Result<Self, JsonError> {
        match role {
            "genesis" | "epoch-switch" | "epoch-aborted" | "epoch-destroyed" => parse_epoch_leaf(role, leaf),
            "key-created" | "key-erased" | "erase-fenced" | "erase-cancelled" | "retention" => {
                parse_key_leaf(role, leaf)
            }
            _ => parse_node_leaf(role, leaf),
        }
    }
}

fn parse_epoch_leaf(role: &str, leaf: &Object<'_>) -> Result<Leaf, JsonError> {
    const ROOT: [&str; 6] = ["attempt", "epoch", "holders", "root_commit", "t", "threshold"];
    match role {
        "genesis" => {
            expect(leaf, &ROOT, &["log_key", "realm"])?;
            Ok(Leaf::Genesis {
                log_key: leaf.array("log_key")?,
                realm: leaf.array("realm")?,
                root: root(leaf)?,
            })
        }
        "epoch-switch" => {
            expect(leaf, &ROOT, &["dead", "erased", "memory"])?;
            leaf.number("erased")?;
            let memory = memory(leaf)?;
            Ok(Leaf::EpochSwitch {
                root: root(leaf)?,
                dead: leaf.number("dead")?,
                memory,
            })
        }
        "epoch-aborted" => {
            leaf.expect_only(&["attempt", "epoch", "holders", "memory", "t", "threshold"])?;
            leaf.number("attempt")?;
            Ok(Leaf::EpochAborted {
                epoch: leaf.number("epoch")?,
                sharing: sharing(leaf)?,
                memory: memory(leaf)?,
            })
        }
        _ => {
            const OPTIONAL: [&str; 2] = ["on_evidence_before", "silent_before"];
            expect(leaf, &["destroyed_before", "full_before", "t"], &OPTIONAL)?;
            let number_or_zero = |name| leaf.get(name).map_or(Ok(0), |_| leaf.number(name));
            Ok(Leaf::EpochDestroyed {
                destroyed_before: leaf.number("destroyed_before")?,
                full_before: leaf.number("full_before")?,
                unattested_before: number_or_zero("silent_before")?,
                on_evidence_before: number_or_zero("on_evidence_before")?,
            })
        }
    }
}

fn parse_key_leaf(role: &str, leaf: &Object<'_>) -> Result<Leaf, JsonError> {
    match role {
        "key-created" => {
            leaf.expect_only(&["c", "epoch", "kc", "kind", "t"])?;
            Ok(Leaf::KeyCreated {
                key: key(leaf)?,
                kind: kind(leaf)?,
            })
        }
        "key-erased" => {
            leaf.expect_only(&["c", "epoch", "fence_index", "kc", "request", "t"])?;
            leaf.number("fence_index")?;
            let request = leaf.array("request")?;
            Ok(Leaf::KeyErased {
                key: key(leaf)?,
                request,
            })
        }
        "erase-fenced" => {
            leaf.expect_only(&["c", "index", "kind", "nonce", "reason", "request", "rule", "t"])?;
            leaf.number("reason")?;
            leaf.get("rule").map(|_| leaf.number("rule")).transpose()?;
            check_fence_fields(leaf)?;
            Ok(Leaf::EraseFenced {
                c: leaf.array("c")?,
                request: leaf.array("request")?,
                nonce: leaf.get("nonce").map(|_| leaf.array("nonce")).transpose()?,
            })
        }
        "retention" => {
            leaf.expect_only(&["c", "class", "closed_days", "message_days", "t", "version"])?;
            for name in ["class", "message_days", "version"] {
                leaf.number(name)?;
            }
            let closed = leaf.get("closed_days");
            closed.map(|_| leaf.number("closed_days")).transpose()?;
            Ok(Leaf::Retention { c: leaf.array("c")? })
        }
        _ => {
            leaf.expect_only(&["c", "index", "kind", "request", "t"])?;
            check_fence_fields(leaf)?;
            Ok(Leaf::EraseCancelled {
                c: leaf.array("c")?,
                request: leaf.array("request")?,
            })
        }
    }
}

fn parse_node_leaf(role: &str, leaf: &Object<'_>) -> Result<Leaf, JsonError> {
    Ok(match role {
        "root-granted" => {
            leaf.expect_only(&["boot", "epoch", "lease_ms", "node", "t"])?;
            Leaf::RootGranted {
                epoch: leaf.number("epoch")?,
                grantee: LeasedProcess::read(leaf)?,
            }
        }
        "holder-attest" | "holder-retired" => Leaf::Attested(Attestation::read(role, leaf)?),
        "lease-expired" => {
            leaf.expect_only(&["boot", "by", "epoch", "node", "sig", "t", "waited_ms"])?;
            Leaf::LeaseExpired {
                by: leaf.number("by")?,
                epoch: leaf.number("epoch")?,
                process: process(leaf)?,
                waited_ms: leaf.number("waited_ms")?,
                signed: Signed::read(Statement::LeaseOver, leaf)?,
            }
        }
        "log-key" => Leaf::LogKey(NextLogKey::read(leaf)?),
        "round-trips" => Leaf::RoundTrips(RoundTrips::read(leaf)?),
        "node-judged" => Leaf::Approval(Approval::read(leaf)?),
        "node-admitted" => Leaf::NodeAdmitted {
            node: leaf.number("node")?,
        },
        "restored" => {
            leaf.expect_only(&["data_sha256", "incarnation", "keys_sha256", "node", "t"])?;
            Leaf::Restored {
                incarnation: leaf.number("incarnation")?,
            }
        }
        "node-removed" => Leaf::NodeRemoved {
            node: leaf.number("node")?,
        },
        _ => return parse_storage_leaf(role, leaf),
    })
}

/// Parses entries about a node's vault, keys and files.
fn parse_storage_leaf(role: &str, leaf: &Object<'_>) -> Result<Leaf, JsonError> {
    Ok(match role {
        "decommissioned" => {
            leaf.expect_only(&["evidence", "kind", "node", "recorded_by", "t"])?;
            Leaf::Decommissioned {
                node: leaf.number("node")?,
                evidence: Evidence {
                    sha256: leaf.array("evidence")?,
                    kind: leaf.text("kind")?.to_owned(),
                    recorded_by: leaf.text("recorded_by")?.to_owned(),
                },
            }
        }
        "node-keys" => {
            leaf.expect_only(&["attest", "cosign", "node", "sig", "t"])?;
            leaf.array::<32>("cosign")?;
            Leaf::NodeKeys {
                node: leaf.number("node")?,
                attest: leaf.array("attest")?,
                signed: Signed::read(Statement::Keys, leaf)?,
            }
        }
        "vault-rollback-detected" => Leaf::VaultRolledBack {
            node: leaf.number("node")?,
            epoch: leaf.number("epoch")?,
            signed: Signed::read(Statement::RolledBack, leaf)?,
        },
        "files-clean" => {
            leaf.expect_only(&["clean", "node", "settled", "sig", "t"])?;
            leaf.number("clean")?;
            Leaf::FilesClean {
                node: leaf.number("node")?,
                settled: leaf.number("settled")?,
                signed: Signed::read(Statement::Clean, leaf)?,
            }
        }
        "files-purged" => {
            leaf.expect_only(&["dead", "nodes", "t"])?;
            Leaf::FilesPurged {
                dead: leaf.number("dead")?,
                nodes: leaf.numbers("nodes")?,
            }
        }
        _ => return parse_other_leaf(role, leaf),
    })
}

/// Parses entries about the cluster's rules, and entries unrelated to erasure.
fn parse_other_leaf(role: &str, leaf: &Object<'_>) -> Result<Leaf, JsonError> {
    Ok(match role {
        "version-raised" => {
            leaf.expect_only(&["t", "version"])?;
            Leaf::VersionRaised {
                version: leaf.number("version")?,
            }
        }
        "pages-replaced" => {
            leaf.expect_only(&["epoch", "since", "t"])?;
            Leaf::PagesReplaced {
                epoch: leaf.number("epoch")?,
                since: leaf.number("since")?,
            }
        }
        "holders-absent" => {
            leaf.expect_only(&["absent", "attempt", "epoch", "t"])?;
            leaf.numbers("absent")?;
            Leaf::Other { is_known: true }
        }
        "tls-key-revoked" => {
            leaf.expect_only(&["spki_sha256", "t", "time"])?;
            leaf.array::<32>("spki_sha256")?;
            leaf.number("time")?;
            Leaf::Other { is_known: true }
        }
        "tokens-revoked" => {
            leaf.expect_only(&["end", "issued_before", "t", "time"])?;
            for name in ["end", "issued_before", "time"] {
                leaf.number(name)?;
            }
            Leaf::Other { is_known: true }
        }
        "audit"
        | "audit-expired"
        | "backup"
        | "distance-limit"
        | "group-recovered"
        | "node-claims"
        | "node-document"
        | "node-key-announced"
        | "node-key-changed"
        | "node-leaving"
        | "node-readmitted"
        | "node-suspended"
        | "policy"
        | "record"
        | "residency"
        | "root-rotation-requested"
        | "sealed"
        | "sink"
        | "site"
        | "transfer"
        | "unsealed" => Leaf::Other { is_known: true },
        _ => Leaf::Other { is_known: false },
    })
}

fn expect(leaf: &Object<'_>, shared: &[&str], more: &[&str]) -> Result<(), JsonError> {
    leaf.expect_only(&[shared, more].concat())
}

fn kind(leaf: &Object<'_>) -> Result<Kind, JsonError> {
    Kind::from_tag(leaf.number("kind")?).ok_or_else(|| type_error("kind", "a kind of key"))
}

fn check_fence_fields(leaf: &Object<'_>) -> Result<(), JsonError> {
    leaf.number("index")?;
    kind(leaf).map(|_| ())
}

fn key(leaf: &Object<'_>) -> Result<KeyLeaf, JsonError> {
    Ok(KeyLeaf {
        c: leaf.array("c")?,
        kc: leaf.array("kc")?,
        epoch: leaf.number("epoch")?,
    })
}

fn root(leaf: &Object<'_>) -> Result<Root, JsonError> {
    leaf.number("attempt")?;
    Ok(Root {
        epoch: leaf.number("epoch")?,
        sharing: sharing(leaf)?,
        root_commit: leaf.array("root_commit")?,
    })
}

/// Parses distinct, ascending holders and a majority threshold, which no two disjoint groups of holders can
/// both reach.
fn sharing(leaf: &Object<'_>) -> Result<Sharing, JsonError> {
    let holders = leaf.numbers("holders")?;
    if holders.is_empty() || !holders.is_sorted_by(|before, node| before < node) {
        return Err(type_error("holders", "a rising list of nodes"));
    }
    let threshold = leaf.number("threshold")?;
    let count = holders.len() as u64;
    if threshold > count || 2 * threshold <= count {
        return Err(type_error(
            "threshold",
            "more than half of the holders, and not more than all",
        ));
    }
    Ok(Sharing { holders, threshold })
}

fn memory(leaf: &Object<'_>) -> Result<Vec<LeasedProcess>, JsonError> {
    let member = |value: &&Object<'_>| {
        value.expect_only(&["boot", "lease_ms", "node"])?;
        LeasedProcess::read(value)
    };
    leaf.objects("memory")?.iter().map(member).collect()
}

pub(super) fn process(leaf: &Object<'_>) -> Result<Process, JsonError> {
    Ok(Process {
        node: leaf.number("node")?,
        boot: leaf.array("boot")?,
    })
}

impl Object<'_> {
    /// Returns a copy of the object without a field.
    pub(super) fn without(&self, name: &str) -> Self {
        let fields = self.fields().filter(|(other, _)| *other != name);
        Self::from_sorted(fields.map(|(name, value)| (name, Value::clone(value))).collect())
    }
}
