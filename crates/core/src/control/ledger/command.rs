//! Commands for the access ledger's gaps. Each can be repeated.

use eunoe_types::{BootId, DecodeError, Decoder, Encoder, NodeId, TimeMs};

use super::gap::Run;
use crate::encoding::Field;

/// A change to what the access ledger may lack.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum LedgerCommand {
    /// A process has stored its accesses before this time, and may have later ones only in memory.
    Mark(Run, TimeMs),
    /// A process has stored all of its accesses, and serves no more. This also removes its gap.
    Close(Run),
    /// A process that is not closed had stopped by this time, which makes its run a gap.
    End(Run, TimeMs),
    /// A restore or a recovery may lose the entries between these times.
    Lose(TimeMs, TimeMs),
}

impl Field<'_> for LedgerCommand {
    fn put(&self, e: &mut Encoder) {
        let with_run = |e: &mut Encoder, run: Run| {
            e.varint(run.node.0).fixed(&run.boot.0);
        };
        match *self {
            Self::Mark(run, time) => with_run(e.u8(1).varint(time.0), run),
            Self::Close(run) => with_run(e.u8(2), run),
            Self::End(run, time) => with_run(e.u8(3).varint(time.0), run),
            Self::Lose(since, until) => drop(e.u8(4).varint(since.0).varint(until.0)),
        }
    }

    fn take(d: &mut Decoder<'_>) -> Result<Self, DecodeError> {
        let run = |d: &mut Decoder<'_>| {
            let node = NodeId(d.varint()?);
            let boot = BootId(d.array()?);
            Ok::<_, DecodeError>(Run { node, boot })
        };
        Ok(match d.u8()? {
            1 => d
                .varint()
                .and_then(|time| Ok(Self::Mark(run(d)?, TimeMs(time))))?,
            2 => Self::Close(run(d)?),
            3 => d.varint().and_then(|time| Ok(Self::End(run(d)?, TimeMs(time))))?,
            4 => Self::Lose(TimeMs(d.varint()?), TimeMs(d.varint()?)),
            unknown => return Err(DecodeError::UnknownTag(unknown)),
        })
    }
}

impl LedgerCommand {
    /// The loss of everything that was stored after `saved`, which includes the accesses of the minute before.
    pub fn loss_after(saved: TimeMs, now: TimeMs) -> Self {
        Self::Lose(TimeMs(saved.0.saturating_sub(60_000)), now)
    }
}
