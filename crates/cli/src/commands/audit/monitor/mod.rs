//! `eunoe audit monitor` and `eunoe audit convict`: reading a copy of a log, entry by entry, for what cannot be true. They ask
//! no server.

pub(crate) mod saved_checkpoints;
mod state;

use std::path::PathBuf;

use clap::Args;
use eunoe_evidence::{Agreement, Checkpoint, Monitor, MonitorSummary, SignedCheckpoint};
use serde_json::json;

use crate::common::cosignatures::{self, MaxAge};
use crate::common::evidence::{read_checkpoint, read_log, read_policy, unproved};
use crate::common::failure::Failure;
use crate::common::options::Global;
use crate::common::output;
use state::{Memory, News};

/// `eunoe audit monitor`
#[derive(Args)]
pub(crate) struct MonitorArgs {
    /// The folder, as `eunoe audit fetch` fills it
    folder: PathBuf,
    /// The verification policy
    #[arg(long, value_name = "FILE")]
    policy: PathBuf,
    /// A folder for what is remembered: every tree that was seen, which the log must contain from then on, and every alarm,
    /// which is told again until it is acknowledged
    #[arg(long, value_name = "FOLDER")]
    remember: Option<PathBuf>,
    /// Somebody has looked at the alarms that were told so far: they are kept, and not told again
    #[arg(long, requires = "remember")]
    acknowledge: bool,
    #[command(flatten)]
    age: MaxAge,
}

/// Reads a log for what cannot be true.
pub(crate) fn monitor(global: &Global, args: &MonitorArgs) -> Result<(), Failure> {
    let signed = read_checkpoint(&args.folder)?;
    let checkpoint = signed.checkpoint();
    let mut monitor = Monitor::new(checkpoint.origin()).map_err(|error| unproved("origin", &error))?;
    let mut memory = Memory::open(args.remember.as_deref())?;
    if args.acknowledge {
        memory.acknowledge();
    }
    keep(args, &signed, &mut memory)?;
    for seen in memory.trees() {
        let remembered = monitor.remember(seen);
        remembered.map_err(|error| unproved("remembered", &error))?;
    }
    // Not before it is known that the folder remembers this realm's log, and not another one's.
    memory.save()?;
    let mut news = News::default();
    let read = read_log((&args.folder, &args.policy), &signed, |index, _, entry| {
        let found = monitor.feed(index, entry);
        let found = found.map_err(|error| unproved("entries", &error))?;
        memory.compare(&found, || monitor.root(), &mut news);
        Ok(())
    });
    let (_, agreement) = read.map_err(|error| match memory.untold() {
        Some(alarms) => unproved("alarm", &format!("{alarms}\n{error}")),
        None => error,
    })?;
    // It is signed as the policy says, so that whatever is wrong about it is the log's own doing, and stays known.
    let reached = monitor.reach(checkpoint);
    memory.see(&signed, news, reached.is_ok())?;
    if let Some(alarms) = memory.untold() {
        return Err(unproved("alarm", &alarms));
    }
    reached.map_err(|error| unproved("log", &error))?;
    args.age.check(&agreement)?;
    tell(global, checkpoint, &monitor.summary(), &agreement)
}

/// Remembers what the log signed before its entries are read: those in the folder may be of another log, and then this is all that
/// shows a fork.
fn keep(args: &MonitorArgs, signed: &SignedCheckpoint, memory: &mut Memory) -> Result<(), Failure> {
    keep_refused(args, signed, memory)?;
    match read_policy(&args.policy)?.verify(signed) {
        Ok(_) => memory.keep(signed),
        Err(_) => Ok(()),
    }
}

/// The same of what `eunoe audit fetch` refused, if a key of the log signed it: also one that the policy does not know, and whoever
/// cosigned it. A second history convicts whoever has the key, and would hardly be shown to a quorum.
fn keep_refused(args: &MonitorArgs, signed: &SignedCheckpoint, memory: &mut Memory) -> Result<(), Failure> {
    let mut refused = saved_checkpoints::refused(&args.folder)?;
    refused.retain(|shown| {
        let tree = shown.checkpoint();
        tree.origin() == signed.checkpoint().origin() && !memory.knows(tree)
    });
    if refused.is_empty() {
        return Ok(());
    }
    let policy = read_policy(&args.policy)?;
    // Which keys the log had is in its entries. If anything is wrong about them, that is said when they are read for alarms.
    let read = read_log((&args.folder, &args.policy), signed, |_, _, _| Ok(()));
    let keys = read.as_ref().map(|(log, _)| log.keys());
    for shown in &refused {
        if keys.is_ok_and(|keys| keys.have_signed(shown)) || policy.verify(shown).is_ok() {
            memory.keep(shown)?;
        }
    }
    Ok(())
}

fn tell(
    global: &Global,
    checkpoint: &Checkpoint,
    known: &MonitorSummary,
    agreement: &Agreement,
) -> Result<(), Failure> {
    let json = json!({
        "valid": true,
        "origin": checkpoint.origin(),
        "size": known.size,
        "epoch": known.epoch,
        "keys": known.keys,
        "erased": known.erased,
        "destroyed_before": known.destroyed_before,
        "full_before": known.full_before,
        "unknown": known.unknown,
        "cosigned_at_ms": cosignatures::times_ms(agreement),
    });
    output::result(global.output, &json, || {
        format!(
            "no alarm: {} entries of {}, {} keys live, {} were erased\n\
             as the entries show, those of epochs before {} are destroyed, before {} by the word of all\n\
             entries of unknown types: {}\n{}",
            known.size,
            checkpoint.origin(),
            known.keys,
            known.erased,
            known.destroyed_before,
            known.full_before,
            known.unknown,
            cosignatures::told(agreement)
        )
    })
}
