//! The last transparency log checkpoint that this node cosigned, persisted across restarts. The node signs no
//! tree that does not extend it.

use eunoe_core::StateView;
use eunoe_core::control::{self, LogTree};
use eunoe_evidence::merkle::root_at;
use eunoe_evidence::{Checkpoint, SignatureLine, SignedCheckpoint, TreeHead, VerifierKey};
use eunoe_types::Fault;

/// The content of [`LastCosigned`] before the node has cosigned anything.
pub const NEVER_COSIGNED: &[u8] = b"nothing was cosigned yet\n";

/// Storage for the last checkpoint that a node cosigned. It is created with the node's keys, so a missing one
/// counts as corruption.
pub trait LastCosigned: Send + Sync {
    /// Returns the stored bytes; empty if they are missing.
    fn read(&self) -> Result<Vec<u8>, Fault>;

    /// Replaces the stored bytes. They survive a power loss once this returns.
    fn replace(&self, checkpoint: &[u8]) -> Result<(), Fault>;
}

/// The last cosigned checkpoint, persisted before its signature is released.
pub(crate) struct CosignState {
    store: Box<dyn LastCosigned>,
    /// `None` if unknown, in which case nothing is signed.
    last: Option<TreeHead>,
    /// The origin of its log; `None` if the node has not cosigned yet. Restored data has a log with a
    /// different origin, and new nodes that never cosigned the previous log.
    log: Option<String>,
}

impl CosignState {
    /// Loads the stored checkpoint and verifies that this key signed it. If it is corrupt, the node keeps
    /// running but signs no checkpoint, because it might endorse a fork.
    pub(crate) fn read(store: Box<dyn LastCosigned>, key: &VerifierKey) -> Result<Self, Fault> {
        let (last, log) = last(&store.read()?, key).unzip();
        if last.is_none() {
            tracing::error!(
                "this node's last cosigned checkpoint of the transparency log is corrupt or missing; it \
                 will sign no checkpoint"
            );
        }
        Ok(Self {
            store,
            last,
            log: log.flatten(),
        })
    }

    /// Returns whether a checkpoint matches this node's tree and extends the last cosigned one.
    pub(crate) fn is_consistent(&self, view: &dyn StateView, checkpoint: &Checkpoint) -> Result<bool, Fault> {
        let Some(last) = &self.last else {
            return Ok(false);
        };
        if self.log.as_deref().is_some_and(|log| log != checkpoint.origin()) {
            tracing::error!("the transparency log's origin differs from the one that this node cosigned");
            return Ok(false);
        }
        let size = checkpoint.size();
        if size < last.size || control::event_count(view)? < size {
            return Ok(false);
        }
        let has_root = |size, root| match root_at(&LogTree(view), size) {
            Ok(own) => Ok(own == root),
            Err(_) => Err(Fault::broken("the transparency log has a gap")),
        };
        if !has_root(size, *checkpoint.root())? {
            tracing::error!(
                size,
                "a checkpoint of the transparency log does not match this node's tree"
            );
            return Ok(false);
        }
        if !has_root(last.size, last.root)? {
            let size = last.size;
            tracing::error!(
                size,
                "the transparency log does not extend the checkpoint that this node cosigned"
            );
            return Ok(false);
        }
        Ok(true)
    }

    /// Persists a checkpoint that passed [`is_consistent`](Self::is_consistent), with this node's signature.
    pub(crate) fn persist(&mut self, checkpoint: &Checkpoint, line: &SignatureLine) -> Result<(), Fault> {
        let head = TreeHead {
            size: checkpoint.size(),
            root: *checkpoint.root(),
        };
        if self.last == Some(head) {
            return Ok(());
        }
        let signed = SignedCheckpoint::new(checkpoint.clone(), vec![line.clone()]);
        let signed = signed.map_err(|_| Fault::broken("a cosigned checkpoint is malformed"))?;
        // Sign nothing more until the checkpoint is on disk.
        self.last = None;
        self.store.replace(signed.to_string().as_bytes())?;
        self.last = Some(head);
        self.log = Some(checkpoint.origin().to_owned());
        Ok(())
    }
}

fn last(bytes: &[u8], key: &VerifierKey) -> Option<(TreeHead, Option<String>)> {
    if bytes == NEVER_COSIGNED {
        return Some((TreeHead::empty(), None));
    }
    let signed = SignedCheckpoint::parse(bytes).ok()?;
    signed.verify(std::slice::from_ref(key)).ok()?;
    let checkpoint = signed.checkpoint();
    let head = TreeHead {
        size: checkpoint.size(),
        root: *checkpoint.root(),
    };
    Some((head, Some(checkpoint.origin().to_owned())))
}

#[cfg(test)]
#[path = "cosigned_test.rs"]
mod tests;
