//! `eunoe audit monitor`: scans a copy of the transparency log, entry by entry, for contradictions. It
//! contacts no server.

mod alarm;
mod old_texts;
pub(crate) mod saved_checkpoints;
mod state;

use std::path::PathBuf;

use clap::Args;
use eunoe_cli_common::cosignatures::{self, MaxAge};
use eunoe_cli_common::evidence::{read_checkpoint, read_log, read_policy, unproved};
use eunoe_cli_common::failure::Failure;
use eunoe_cli_common::options::Global;
use eunoe_cli_common::output;
use eunoe_evidence::{Agreement, Checkpoint, Monitor, MonitorSummary, SignedCheckpoint};
use serde_json::json;

use state::{MonitorState, NewAlarms};

/// `eunoe audit monitor`
#[derive(Args)]
pub(crate) struct MonitorArgs {
    /// Directory written by `eunoe audit fetch`
    directory: PathBuf,
    /// Verification policy file
    #[arg(long, value_name = "FILE")]
    policy: PathBuf,
    /// Directory for the monitor's state: every tree seen, which the log must contain from then on, and every
    /// alarm, which is reported until it is acknowledged
    #[arg(long, value_name = "DIR")]
    state: Option<PathBuf>,
    /// Acknowledge the alarms reported so far. They stay stored but are not reported again
    #[arg(long, requires = "state")]
    acknowledge: bool,
    #[command(flatten)]
    age: MaxAge,
}

/// Scans a log for contradictions.
pub(crate) fn monitor(global: &Global, args: &MonitorArgs) -> Result<(), Failure> {
    let signed = read_checkpoint(&args.directory)?;
    let checkpoint = signed.checkpoint();
    let mut monitor = Monitor::new(checkpoint.origin()).map_err(|error| unproved("origin", &error))?;
    let mut state = MonitorState::open(args.state.as_deref())?;
    if args.acknowledge {
        state.acknowledge();
    }
    record_checkpoints(args, &signed, &mut state)?;
    for seen in state.trees() {
        let result = monitor.remember(seen);
        result.map_err(|error| unproved("remembered", &error))?;
    }
    // Save only after checking that the state directory belongs to this realm's log.
    state.save()?;
    let mut new_alarms = NewAlarms::default();
    let read = read_log(&args.directory, &args.policy, &signed, |index, _, entry| {
        let found = monitor.feed(index, entry);
        let found = found.map_err(|error| unproved("entries", &error))?;
        state.collect_new_alarms(&found, || monitor.root(), &mut new_alarms);
        Ok(())
    });
    let (_, agreement) = read.map_err(|error| state.unacknowledged(Some(&error)).unwrap_or(error))?;
    // The checkpoint satisfies the policy, so the log itself is responsible for any error, and the error is
    // recorded.
    let reached = monitor.reach(checkpoint);
    state.record_run(&signed, new_alarms, reached.is_ok())?;
    if let Some(alarms) = state.unacknowledged(None) {
        return Err(alarms);
    }
    reached.map_err(|error| unproved("log", &error))?;
    args.age.check(&agreement)?;
    print_summary(global, checkpoint, &monitor.summary(), &agreement)
}

/// Records the signed checkpoint before the entries are read. The entries in the directory may belong to
/// another log, and then the checkpoint is the only proof of the fork.
fn record_checkpoints(
    args: &MonitorArgs,
    signed: &SignedCheckpoint,
    state: &mut MonitorState,
) -> Result<(), Failure> {
    record_rejected_checkpoints(args, signed, state)?;
    match read_policy(&args.policy)?.verify(signed) {
        Ok(_) => state.record_checkpoint(signed),
        Err(_) => Ok(()),
    }
}

/// Records the checkpoints that `eunoe audit fetch` rejected, if any key of the log signed them. The key need
/// not be in the policy, and cosignatures are ignored: a second history proves misuse of the key, and is
/// unlikely to be shown to a quorum.
fn record_rejected_checkpoints(
    args: &MonitorArgs,
    signed: &SignedCheckpoint,
    state: &mut MonitorState,
) -> Result<(), Failure> {
    let mut rejected = saved_checkpoints::load_rejected(&args.directory)?;
    rejected.retain(|candidate| {
        let tree = candidate.checkpoint();
        tree.origin() == signed.checkpoint().origin() && !state.has_tree(tree)
    });
    if rejected.is_empty() {
        return Ok(());
    }
    let policy = read_policy(&args.policy)?;
    // The entries list the log's keys. Any error in them is reported later, when they are scanned for alarms.
    let read = read_log(&args.directory, &args.policy, signed, |_, _, _| Ok(()));
    let keys = read.as_ref().map(|(log, _)| log.keys());
    for candidate in &rejected {
        if keys.is_ok_and(|keys| keys.have_signed(candidate)) || policy.verify(candidate).is_ok() {
            state.record_checkpoint(candidate)?;
        }
    }
    Ok(())
}

fn print_summary(
    global: &Global,
    checkpoint: &Checkpoint,
    summary: &MonitorSummary,
    agreement: &Agreement,
) -> Result<(), Failure> {
    let json = json!({
        "valid": true,
        "origin": checkpoint.origin(),
        "size": summary.size,
        "epoch": summary.epoch,
        "keys": summary.keys,
        "erased": summary.erased,
        "destroyed_before": summary.destroyed_before,
        "full_before": summary.full_before,
        "unattested_nodes": summary.unattested_nodes,
        "unknown": summary.unknown,
        "cosigned_at_ms": cosignatures::times_ms(agreement),
    });
    output::result(global.output, &json, || {
        let except = match summary.unattested_nodes {
            0 => String::new(),
            count => format!(" except {count}, for which there is only an operator's evidence"),
        };
        format!(
            "no alarm: {} entries of {}, {} keys live, {} erased\nthe entries show that keys of epochs \
             before {} are destroyed, and before {} with attestations from all nodes{except}\nentries of unknown \
             types: {}\n{}",
            summary.size,
            checkpoint.origin(),
            summary.keys,
            summary.erased,
            summary.destroyed_before,
            summary.full_before,
            summary.unknown,
            cosignatures::format_cosigners(agreement)
        )
    })
}
