//! Typed events: the leaves of the transparency log, which `apply` writes from the first entry on
//! (docs/design/erasure.md#transparency-log).
//!
//! A leaf is canonical JSON (RFC 8785 subset: sorted names, integers below 2^53, ASCII, base64) without
//! personal data: keys appear as blinded commitments, never by kid or reference.

use base64::Engine as _;
use base64::engine::general_purpose::STANDARD;
use eunoe_evidence::Statement;
use eunoe_merkle::{Frontier, Hash, leaf_hash};
use eunoe_types::{Fault, NodeId};

use super::query;
use crate::Txn;
use crate::control::custody::row::Process;
use crate::control::residency::apply::index;
use crate::control::row::{cluster_event_key, event_key, frontier_key, log_tree_key};

/// Number of tree levels in one tile (C2SP tlog-tiles).
const TILE_HEIGHT: u32 = 8;

/// The largest integer allowed in a leaf (RFC 8785 §3.2.2.3).
const NUMBER_MAX: u64 = (1 << 53) - 1;

/// A leaf under construction. Fields must be added in sorted order.
pub(crate) struct Event {
    json: String,
}

impl Event {
    /// Starts an event. The caller adds `t` at its position in the sort order.
    pub(crate) fn new() -> Self {
        Self {
            json: String::from("{"),
        }
    }

    fn name(&mut self, name: &str) {
        if self.json.len() > 1 {
            self.json.push(',');
        }
        self.json.push('"');
        self.json.push_str(name);
        self.json.push_str("\":");
    }

    /// Adds a number, capped at the largest integer that a double represents exactly. Readers reject larger
    /// ones, and no valid value is larger.
    pub(crate) fn number(mut self, name: &str, value: u64) -> Self {
        self.name(name);
        self.json.push_str(&value.min(NUMBER_MAX).to_string());
        self
    }

    /// Adds bytes as base64.
    pub(crate) fn bytes(mut self, name: &str, value: &[u8]) -> Self {
        self.name(name);
        self.json.push('"');
        self.json.push_str(&STANDARD.encode(value));
        self.json.push('"');
        self
    }

    /// Adds a list of nodes.
    pub(crate) fn nodes(self, name: &str, value: &[NodeId]) -> Self {
        let ids: Vec<u64> = value.iter().map(|node| node.0).collect();
        self.numbers(name, &ids)
    }

    /// Adds a list of numbers.
    pub(crate) fn numbers(mut self, name: &str, values: &[u64]) -> Self {
        self.name(name);
        let numbers = values.iter().map(|value| (*value).min(NUMBER_MAX).to_string());
        let numbers: Vec<String> = numbers.collect();
        self.json.push_str(&format!("[{}]", numbers.join(",")));
        self
    }

    /// Adds a string. Non-ASCII characters and those that JSON would escape become `_`.
    pub(crate) fn text(mut self, name: &str, value: &str) -> Self {
        self.name(name);
        self.json.push('"');
        let plain = |c: char| {
            if matches!(c, ' '..='~') && c != '"' && c != '\\' {
                c
            } else {
                '_'
            }
        };
        self.json.extend(value.chars().map(plain));
        self.json.push('"');
        self
    }

    /// Adds the signer's signature. Pass `None` to build the bytes to sign.
    pub(crate) fn signed(self, signature: Option<&[u8; 64]>) -> Self {
        match signature {
            Some(signature) => self.bytes("sig", signature),
            None => self,
        }
    }

    /// Adds the type of a signed statement.
    pub(crate) fn statement_type(self, statement: Statement) -> Self {
        self.text("t", &format!("eunoe/{}@v1", statement.role()))
    }

    /// Adds a list of processes, each identified by node and boot id.
    pub(crate) fn processes(mut self, name: &str, processes: &[Process]) -> Self {
        self.name(name);
        let each = processes.iter().map(|process| {
            let event = Self::new().bytes("boot", process.boot.as_bytes());
            let event = event.number("lease_ms", process.lease_ms);
            event.number("node", process.node.0).json + "}"
        });
        self.json.push('[');
        self.json.push_str(&each.collect::<Vec<_>>().join(","));
        self.json.push(']');
        self
    }

    /// Returns the leaf's bytes.
    pub(crate) fn finish(mut self) -> Vec<u8> {
        self.json.push('}');
        self.json.into_bytes()
    }

    /// Appends a cluster event, which any receipt may need, and returns its leaf index.
    pub(crate) fn record(self, txn: &mut Txn<'_>) -> Result<u64, Fault> {
        record_cluster_event(txn, self.finish())
    }

    /// Appends a residency entry: a cluster event about where nodes or copies of the data are, or may be,
    /// located.
    pub(crate) fn record_residency(self, txn: &mut Txn<'_>) -> Result<(), Fault> {
        let leaf = self.finish();
        let index = record_cluster_event(txn, leaf.clone())?;
        index::add_entry(txn, index, &leaf)
    }

    /// Appends an event that is no cluster event, such as one about a key, and returns its leaf index.
    pub(crate) fn record_key_event(self, txn: &mut Txn<'_>) -> Result<u64, Fault> {
        record(txn, self.finish())
    }
}

pub(crate) fn record_cluster_event(txn: &mut Txn<'_>, leaf: Vec<u8>) -> Result<u64, Fault> {
    let index = record(txn, leaf)?;
    txn.put(cluster_event_key(index), Vec::new());
    Ok(index)
}

fn record(txn: &mut Txn<'_>, leaf: Vec<u8>) -> Result<u64, Fault> {
    let mut appender = LeafAppender::default();
    let index = appender.append(txn, leaf)?;
    appender.finish(txn);
    Ok(index)
}

/// Appends many leaves while reading and writing the frontier only once. No other code may append until it is
/// finished.
#[derive(Default)]
pub(crate) struct LeafAppender {
    /// `None` before the first leaf.
    frontier: Option<Frontier>,
}

impl LeafAppender {
    /// Appends a leaf and returns its index.
    pub(crate) fn append(&mut self, txn: &mut Txn<'_>, leaf: Vec<u8>) -> Result<u64, Fault> {
        let mut frontier = match self.frontier.take() {
            Some(frontier) => frontier,
            None => query::frontier(txn)?,
        };
        let index = frontier.size();
        append_leaf(&mut frontier, &leaf, |key, hash| txn.put(key, hash.to_vec()));
        txn.put(event_key(index), leaf);
        self.frontier = Some(frontier);
        Ok(index)
    }

    /// Writes the frontier if any leaf was appended.
    pub(crate) fn finish(self, txn: &mut Txn<'_>) {
        if let Some(frontier) = self.frontier {
            txn.put(frontier_key(), frontier.encode());
        }
    }
}

/// Whether subtree hashes of this level are stored. They are for subtrees that form a complete tile of the
/// level below.
pub(crate) fn is_stored_level(level: u32) -> bool {
    level > 0 && level.is_multiple_of(TILE_HEIGHT)
}

/// Appends a leaf to the tree and calls `store` with the row of each subtree hash to store. These hashes let
/// a large log serve tiles and build proofs without scanning its leaves.
pub(crate) fn append_leaf(tree: &mut Frontier, leaf: &[u8], mut store: impl FnMut(Vec<u8>, &Hash)) {
    tree.append_with(leaf_hash(leaf), |level, index, hash| {
        if is_stored_level(level) {
            store(log_tree_key(level, index), hash);
        }
    });
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn characters_that_need_escaping_are_replaced() {
        let event = Event::new().text("site", "Paris \u{e9} \"x\"\\\n");
        assert_eq!(event.json, r#"{"site":"Paris _ _x___""#);
    }
}
