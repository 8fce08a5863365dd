//! Derives the history of nodes and data copies from the entries. The entries are already verified to be in
//! the log and complete.

use std::collections::BTreeMap;

use super::{Approvals, Distance, KeyChange, ResidencyError};
use crate::distance::Coordinates;
use crate::json::{JsonError, Object};
use crate::leaf::{Approval, role_of};

/// The past and present locations of a cluster's nodes and data copies, according to its log.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Residency {
    /// The name of the placement policy, which limits where nodes may be located.
    pub placement: String,
    /// The time up to which the report is complete, in milliseconds since the Unix epoch, by the clock of the
    /// node that requested the summary.
    pub until_ms: u64,
    /// Every node that was ever admitted.
    pub nodes: BTreeMap<u64, NodeHistory>,
    /// The location of each site, according to its latest record.
    pub sites: BTreeMap<String, SiteRecord>,
    /// Upper bounds on the distances between nodes.
    pub distances: Vec<Distance>,
    /// The maximum distance in kilometres between a node and most others, and when it was set; `None` if
    /// there is no limit.
    pub distance_limit: Option<(u64, u64)>,
    /// Every external sink that ever received a copy.
    pub sinks: Vec<Sink>,
    /// The number of restores from backup.
    pub restored: u64,
    /// The legal instruments under which clients in each country may read, in log order.
    pub transfers: Vec<Transfer>,
    /// Client read counts by the country in their certificates and tokens, where the count is large enough
    /// not to identify a person.
    pub reads: BTreeMap<String, u64>,
    /// Whether admission requires approvals at this point in the log.
    pub(super) requires_approvals: bool,
}

/// The legal instrument under which clients in a country may read.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Transfer {
    /// The country.
    pub country: String,
    /// The legal instrument.
    pub instrument: String,
    /// SHA-256 of the instrument.
    pub evidence: [u8; 32],
    /// When it took effect.
    pub time_ms: u64,
}

/// A node's membership history.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct NodeHistory {
    /// The site in its certificate.
    pub site: String,
    /// SHA-256 of the public key that it must present, after its last key change.
    pub spki_sha256: [u8; 32],
    /// The keys that were announced for it after its admission, oldest first.
    pub key_changes: Vec<KeyChange>,
    /// When it was admitted, in milliseconds since the Unix epoch.
    pub admitted_ms: u64,
    /// The approvals for its admission. `None` if none were required: it bootstrapped the cluster or a new
    /// incarnation, or joined before approvals were required.
    pub verdicts: Option<Approvals>,
    /// Whether it was permanently removed. The log records the order of removals, but not their time.
    pub is_removed: bool,
    /// Jurisdiction claims about it, oldest first.
    pub claims: Vec<Claims>,
    /// Third-party documents about its location, oldest first.
    pub documents: Vec<Document>,
    /// Its suspensions.
    pub suspensions: Vec<Suspended>,
    /// Its approvals of certificates that are not yet admitted or announced.
    pub(super) approvals: BTreeMap<u64, Approval>,
}

/// A record that an operator has a third-party document about a node's location.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Document {
    /// The source: `provider`, `network` or `hardware`.
    pub kind: String,
    /// The document's SHA-256. Request the document and check it with a suitable tool.
    pub evidence: [u8; 32],
    /// When it was recorded.
    pub time_ms: u64,
}

/// A node's jurisdiction, as claimed by its operator.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Claims {
    /// The operator's country.
    pub operator: String,
    /// The country of the machine's provider.
    pub provider: String,
    /// SHA-256 of the supporting evidence.
    pub evidence: [u8; 32],
    /// When the claim was recorded.
    pub time_ms: u64,
}

/// A period during which a node was suspended and received nothing.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Suspended {
    /// The reason.
    pub reason: String,
    /// SHA-256 of the supporting evidence.
    pub evidence: [u8; 32],
    /// When the suspension started.
    pub from_ms: u64,
    /// When it ended, and the SHA-256 of the evidence that confirmed the node's location; `None` while it
    /// lasts.
    pub until: Option<(u64, [u8; 32])>,
}

/// A site's location, as recorded by an operator.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct SiteRecord {
    /// Its coordinates.
    pub coordinates: Coordinates,
    /// SHA-256 of the supporting evidence.
    pub evidence: [u8; 32],
    /// When it was recorded.
    pub time_ms: u64,
}

/// A destination for data outside the nodes.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Sink {
    /// Its purpose.
    pub kind: String,
    /// Its site, according to the configuration.
    pub site: String,
    /// When it first received data.
    pub time_ms: u64,
}

/// How a report's entries contradict each other.
#[derive(Clone, Copy, Debug, PartialEq, Eq, thiserror::Error)]
pub enum Contradiction {
    /// An entry refers to a node that is not admitted or was removed.
    #[error("node {0} is not admitted at that point")]
    NotAdmitted(u64),
    /// A node was admitted with another node's id.
    #[error("the id of node {0} is reused for a different node")]
    IdUsedAgain(u64),
    /// A node was suspended twice, or readmitted without being suspended.
    #[error("node {0} is suspended twice, or readmitted without being suspended")]
    Suspension(u64),
    /// A node was admitted, or changed its key, without approval from a majority of the others.
    #[error("node {0} was admitted although a majority of the other nodes did not approve its certificate")]
    NotJudged(u64),
    /// There is no placement policy, or more than one.
    #[error("expected exactly one placement policy")]
    Policy,
}

/// Why an entry is not valid in a report.
pub(super) enum EntryError {
    Malformed(JsonError),
    Contradictory(Contradiction),
}

impl From<JsonError> for EntryError {
    fn from(error: JsonError) -> Self {
        Self::Malformed(error)
    }
}

impl From<Contradiction> for EntryError {
    fn from(error: Contradiction) -> Self {
        Self::Contradictory(error)
    }
}

impl Residency {
    pub(super) fn from_entries(entries: &[Vec<u8>], until_ms: u64) -> Result<Self, ResidencyError> {
        let mut residency = Self {
            placement: String::new(),
            until_ms,
            nodes: BTreeMap::new(),
            sites: BTreeMap::new(),
            distances: Vec::new(),
            distance_limit: None,
            sinks: Vec::new(),
            restored: 0,
            transfers: Vec::new(),
            reads: BTreeMap::new(),
            requires_approvals: false,
        };
        for (place, entry) in entries.iter().enumerate() {
            let result = Object::parse(entry)
                .map_err(EntryError::from)
                .and_then(|entry| residency.apply(&entry));
            result.map_err(|entry_error| match entry_error {
                EntryError::Malformed(error) => ResidencyError::Entry { place, error },
                EntryError::Contradictory(error) => ResidencyError::Contradiction { place, error },
            })?;
        }
        if residency.placement.is_empty() {
            let place = 0;
            let error = Contradiction::Policy;
            return Err(ResidencyError::Contradiction { place, error });
        }
        Ok(residency)
    }

    fn apply(&mut self, entry: &Object<'_>) -> Result<(), EntryError> {
        match role_of(entry)? {
            "policy" => {
                entry.expect_only(&["policy", "t"])?;
                if !self.placement.is_empty() {
                    return Err(Contradiction::Policy.into());
                }
                self.placement = entry.text("policy")?.to_owned();
            }
            "node-admitted" => self.admit(entry)?,
            "node-leaving" => {
                entry.expect_only(&["node", "t"])?;
                self.admitted(entry)?;
            }
            // Its fields and signature are verified together with the entries that this key signs.
            "node-keys" => {
                self.admitted(entry)?;
            }
            "node-judged" => self.record_approval(entry)?,
            "node-key-announced" => self.announce_key(entry)?,
            "node-key-changed" => self.change_key(entry)?,
            "site" => self.record_site(entry)?,
            "node-removed" => {
                entry.expect_only(&["node", "t"])?;
                let node = self.admitted(entry)?;
                node.is_removed = true;
                node.approvals.clear();
            }
            "node-claims" => {
                entry.expect_only(&["evidence", "node", "operator", "provider", "t", "time"])?;
                let claims = Claims {
                    operator: entry.text("operator")?.to_owned(),
                    provider: entry.text("provider")?.to_owned(),
                    evidence: entry.array("evidence")?,
                    time_ms: entry.number("time")?,
                };
                self.admitted(entry)?.claims.push(claims);
            }
            "node-document" => {
                entry.expect_only(&["evidence", "kind", "node", "t", "time"])?;
                let document = Document {
                    kind: entry.text("kind")?.to_owned(),
                    evidence: entry.array("evidence")?,
                    time_ms: entry.number("time")?,
                };
                self.admitted(entry)?.documents.push(document);
            }
            "node-suspended" => self.suspend(entry)?,
            "node-readmitted" => self.readmit(entry)?,
            role => self.apply_other(role, entry)?,
        }
        Ok(())
    }

    /// Applies an entry that is not about a node.
    fn apply_other(&mut self, role: &str, entry: &Object<'_>) -> Result<(), EntryError> {
        match role {
            "distance-limit" => {
                entry.expect_only(&["km", "t", "time"])?;
                let km = entry.number("km")?;
                let time = entry.number("time")?;
                self.distance_limit = (km > 0).then_some((km, time));
            }
            "sink" => {
                entry.expect_only(&["kind", "site", "t", "time"])?;
                self.sinks.push(Sink {
                    kind: entry.text("kind")?.to_owned(),
                    site: entry.text("site")?.to_owned(),
                    time_ms: entry.number("time")?,
                });
            }
            "transfer" => {
                entry.expect_only(&["country", "evidence", "instrument", "t", "time"])?;
                self.transfers.push(Transfer {
                    country: entry.text("country")?.to_owned(),
                    instrument: entry.text("instrument")?.to_owned(),
                    evidence: entry.array("evidence")?,
                    time_ms: entry.number("time")?,
                });
            }
            "restored" => {
                entry.expect_only(&["data_sha256", "incarnation", "keys_sha256", "node", "t"])?;
                self.restored += 1;
            }
            _ => {
                let name = "t".to_owned();
                let wanted = "a residency entry type";
                return Err(JsonError::Type { name, wanted }.into());
            }
        }
        Ok(())
    }

    /// Returns the node that an entry refers to, which must be admitted.
    pub(super) fn admitted(&mut self, entry: &Object<'_>) -> Result<&mut NodeHistory, EntryError> {
        let id = entry.number("node")?;
        let node = self.nodes.get_mut(&id).filter(|node| !node.is_removed);
        node.ok_or_else(|| Contradiction::NotAdmitted(id).into())
    }

    fn admit(&mut self, entry: &Object<'_>) -> Result<(), EntryError> {
        entry.expect_only(&["judges", "node", "site", "spki_sha256", "t", "time"])?;
        let id = entry.number("node")?;
        let mut node = NodeHistory {
            site: entry.text("site")?.to_owned(),
            spki_sha256: entry.array("spki_sha256")?,
            admitted_ms: entry.number("time")?,
            key_changes: Vec::new(),
            verdicts: None,
            is_removed: false,
            claims: Vec::new(),
            documents: Vec::new(),
            suspensions: Vec::new(),
            approvals: BTreeMap::new(),
        };
        let Some(known) = self.nodes.get(&id) else {
            let approvers = entry.get("judges").map(|_| entry.number("judges"));

            node.verdicts = self.consume_approvals(
                id,
                &node.site,
                node.spki_sha256,
                node.admitted_ms,
                approvers.transpose()?,
            )?;
            self.nodes.insert(id, node);
            return Ok(());
        };
        // The node was marked as leaving and is staying after all.
        let is_same = (&known.site, known.spki_sha256) == (&node.site, node.spki_sha256);
        if is_same && !known.is_removed {
            Ok(())
        } else {
            Err(Contradiction::IdUsedAgain(id).into())
        }
    }

    fn record_site(&mut self, entry: &Object<'_>) -> Result<(), EntryError> {
        entry.expect_only(&["coordinates", "evidence", "site", "t", "time"])?;
        let type_error = |_| JsonError::Type {
            name: "coordinates".to_owned(),
            wanted: "latitude and longitude",
        };
        let record = SiteRecord {
            coordinates: Coordinates::parse(entry.text("coordinates")?).map_err(type_error)?,
            evidence: entry.array("evidence")?,
            time_ms: entry.number("time")?,
        };
        self.sites.insert(entry.text("site")?.to_owned(), record);
        Ok(())
    }

    fn suspend(&mut self, entry: &Object<'_>) -> Result<(), EntryError> {
        entry.expect_only(&["evidence", "node", "reason", "t", "time"])?;
        let suspended = Suspended {
            reason: entry.text("reason")?.to_owned(),
            evidence: entry.array("evidence")?,
            from_ms: entry.number("time")?,
            until: None,
        };
        let id = entry.number("node")?;
        let node = self.admitted(entry)?;
        if node.is_suspended() {
            return Err(Contradiction::Suspension(id).into());
        }
        node.suspensions.push(suspended);
        node.approvals.clear();
        Ok(())
    }

    fn readmit(&mut self, entry: &Object<'_>) -> Result<(), EntryError> {
        entry.expect_only(&["evidence", "node", "t", "time"])?;
        let until = (entry.number("time")?, entry.array("evidence")?);
        let id = entry.number("node")?;
        let node = self.admitted(entry)?;
        match node.suspensions.last_mut() {
            Some(last) if last.until.is_none() => {
                last.until = Some(until);
                Ok(())
            }
            Some(_) | None => Err(Contradiction::Suspension(id).into()),
        }
    }
}

impl NodeHistory {
    /// Whether the node is suspended at the end of the report.
    pub fn is_suspended(&self) -> bool {
        self.suspensions.last().is_some_and(|last| last.until.is_none())
    }
}
