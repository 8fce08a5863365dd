//! Shows how far a step of a move is. A move often runs as a job, whose log gets a line now and then instead of a bar.

use std::time::Duration;

use eunoe_cli_common::output::{self, Output};
use indicatif::ProgressBar;
use serde_json::json;
use tokio::time::Instant;

const LINE_INTERVAL: Duration = Duration::from_secs(10);

/// One step in progress.
pub(super) struct Progress {
    format: Output,
    step: &'static str,
    spinner: ProgressBar,
    last_line: Instant,
}

impl Progress {
    pub(super) fn start(format: Output, step: &'static str) -> Self {
        Self {
            format,
            step,
            spinner: output::spinner(),
            last_line: Instant::now(),
        }
    }

    /// Reports the items or values so far, and their total if that is known.
    pub(super) fn show(&mut self, done: u64, total: Option<u64>) {
        let step = self.step;
        let text = match total {
            Some(total) => format!("{step}: {done} of {total}"),
            None => format!("{step}: {done}"),
        };
        if !self.spinner.is_hidden() {
            self.spinner.set_message(text);
        } else if self.last_line.elapsed() >= LINE_INTERVAL {
            self.last_line = Instant::now();
            output::note(&match self.format {
                Output::Text => format!("eunoe: {text}"),
                Output::Json => {
                    output::json_line(&json!({"progress": {"step": step, "done": done, "total": total}}))
                }
            });
        }
    }
}
