//! What this node cosigned last of the transparency log, over restarts: it signs no tree that does not continue it.

use eunoe_core::StateView;
use eunoe_core::control::{self, LogTree};
use eunoe_evidence::merkle::root_at;
use eunoe_evidence::{Checkpoint, SignatureLine, SignedCheckpoint, TreeHead, VerifierKey};
use eunoe_types::Fault;

/// What [`LastCosigned`] has before a node cosigned anything.
pub const NEVER_COSIGNED: &[u8] = b"nothing was cosigned yet\n";

/// Where a node keeps the last checkpoint that it cosigned. It is there as soon as the node's keys are: one that is missing is
/// damaged.
pub trait LastCosigned: Send + Sync {
    /// What was kept last; nothing if it is missing.
    fn read(&self) -> Result<Vec<u8>, Fault>;

    /// Keeps something else. When this returns, it outlasts a loss of power.
    fn replace(&self, checkpoint: &[u8]) -> Result<(), Fault>;
}

/// The last cosigned checkpoint, kept before its signature leaves.
pub(crate) struct Memory {
    kept: Box<dyn LastCosigned>,
    /// None if nobody knows: then nothing is signed.
    last: Option<TreeHead>,
    /// The name of the log that it is of; none if the node cosigned none yet. Restored data has a log of another name, and nodes
    /// that never signed for the one before.
    log: Option<String>,
}

impl Memory {
    /// What is kept, if the node with this key signed it. A node whose memory is damaged goes on and signs no checkpoint: it
    /// could help a forked log.
    pub(crate) fn read(kept: Box<dyn LastCosigned>, key: &VerifierKey) -> Result<Self, Fault> {
        let (last, log) = last(&kept.read()?, key).unzip();
        if last.is_none() {
            tracing::error!(
                "what this node cosigned last of the transparency log is damaged or missing: it signs no checkpoint"
            );
        }
        Ok(Self {
            kept,
            last,
            log: log.flatten(),
        })
    }

    /// Whether this node has the tree of a checkpoint, and that continues what it cosigned last.
    pub(crate) fn is_continued(&self, view: &dyn StateView, checkpoint: &Checkpoint) -> Result<bool, Fault> {
        let Some(last) = &self.last else {
            return Ok(false);
        };
        if self.log.as_deref().is_some_and(|log| log != checkpoint.origin()) {
            tracing::error!("the transparency log has another name than the one that this node cosigned");
            return Ok(false);
        }
        let size = checkpoint.size();
        if size < last.size || control::event_count(view)? < size {
            return Ok(false);
        }
        let has = |size, root| match root_at(&LogTree(view), size) {
            Ok(own) => Ok(own == root),
            Err(_) => Err(Fault::broken("the transparency log has a gap")),
        };
        if !has(size, *checkpoint.root())? {
            tracing::error!(
                size,
                "a checkpoint of the transparency log has another tree than this node"
            );
            return Ok(false);
        }
        if !has(last.size, last.root)? {
            let size = last.size;
            tracing::error!(
                size,
                "the transparency log is another one than this node cosigned"
            );
            return Ok(false);
        }
        Ok(true)
    }

    /// Keeps a checkpoint that [`is_continued`](Self::is_continued) by, with this node's signature.
    pub(crate) fn keep(&mut self, checkpoint: &Checkpoint, line: &SignatureLine) -> Result<(), Fault> {
        let head = TreeHead {
            size: checkpoint.size(),
            root: *checkpoint.root(),
        };
        if self.last == Some(head) {
            return Ok(());
        }
        let signed = SignedCheckpoint::new(checkpoint.clone(), vec![line.clone()]);
        let signed = signed.map_err(|_| Fault::broken("a cosigned checkpoint is none"))?;
        // Until the disk has it, nothing may be signed upon it.
        self.last = None;
        self.kept.replace(signed.to_string().as_bytes())?;
        self.last = Some(head);
        self.log = Some(checkpoint.origin().to_owned());
        Ok(())
    }
}

fn last(kept: &[u8], key: &VerifierKey) -> Option<(TreeHead, Option<String>)> {
    if kept == NEVER_COSIGNED {
        return Some((TreeHead::empty(), None));
    }
    let signed = SignedCheckpoint::parse(kept).ok()?;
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
