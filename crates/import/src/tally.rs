//! Records the progress of an import: counters, skipped lines and warnings.

use std::sync::{Mutex, MutexGuard, PoisonError};

use eunoe_cli_common::failure::Failure;
use eunoe_cli_common::output::{self, Output};
use indicatif::ProgressBar;
use serde_json::json;

use crate::settings::Format;
use crate::warnings::Warnings;

/// Counters shared by the reader and the workers.
pub(super) struct Tally {
    counts: Mutex<Counts>,
    warnings: Mutex<Warnings>,
    skip_bad: bool,
    output: Output,
    bar: ProgressBar,
}

/// A snapshot of the counters.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub(super) struct Counts {
    /// The file's format, once it is known.
    pub(super) format: Option<Format>,
    /// Conversations that this import created.
    pub(super) conversations: u64,
    /// Messages that this import added.
    pub(super) messages: u64,
    /// Messages that an earlier import had added.
    pub(super) already_stored: u64,
    /// Lines that were malformed or that the cluster rejected.
    pub(super) skipped: u64,
    /// Lines that were left out because their person or conversation was erased.
    pub(super) erased: u64,
    /// Attachments of the messages that this import added.
    pub(super) attachments: u64,
    /// Card numbers and IBANs that the cluster masked in those messages.
    pub(super) masked: u64,
    /// Conversations that this import closed.
    pub(super) closed: u64,
    /// Messages that were left out because they have expired.
    pub(super) expired: u64,
    /// Conversations that were left out because they have expired.
    pub(super) expired_conversations: u64,
    /// Lines whose turns are all stored or expired.
    imported_lines: u64,
}

impl Tally {
    /// Starts at zero. `bar` is hidden while a skipped line is named.
    pub(super) fn new(skip_bad: bool, output: Output, bar: ProgressBar) -> Self {
        Self {
            counts: Mutex::default(),
            warnings: Mutex::default(),
            skip_bad,
            output,
            bar,
        }
    }

    fn lock(&self) -> MutexGuard<'_, Counts> {
        self.counts.lock().unwrap_or_else(PoisonError::into_inner)
    }

    pub(super) fn set_format(&self, format: Format) {
        self.lock().format = Some(format);
    }

    pub(super) fn conversation_created(&self) {
        self.lock().conversations += 1;
    }

    pub(super) fn conversation_closed(&self) {
        self.lock().closed += 1;
    }

    /// Counts a line whose turns are all stored.
    pub(super) fn line_imported(&self) {
        self.lock().imported_lines += 1;
    }

    /// Counts a line that is left out because of an erasure.
    pub(super) fn line_erased(&self) {
        self.lock().erased += 1;
    }

    /// Counts a line that is left out because it has expired.
    pub(super) fn line_expired(&self) {
        self.line_imported();
        self.lock().expired_conversations += 1;
    }

    /// Counts messages that are left out because they have expired.
    pub(super) fn expired(&self, messages: usize) {
        self.lock().expired += messages as u64;
    }

    /// Counts a bad line and names it on standard error, or returns its failure without `--skip-bad`.
    pub(super) fn skip_or_fail(&self, failure: Failure) -> Result<(), Failure> {
        if !self.skip_bad {
            return Err(failure);
        }
        self.lock().skipped += 1;
        let note = match self.output {
            Output::Text => format!("eunoe: skipped {failure}"),
            Output::Json => output::json_line(&json!({"skipped": failure.to_json()["error"]})),
        };
        self.bar.suspend(|| output::note(&note));
        Ok(())
    }

    /// Fails if there were lines and all of them were skipped.
    pub(super) fn require_a_good_line(&self) -> Result<(), Failure> {
        let counts = self.counts();
        if counts.skipped > 0 && counts.erased == 0 && counts.imported_lines == 0 {
            return Err(Failure::local("every line was skipped"));
        }
        Ok(())
    }

    /// Locks the warnings.
    pub(super) fn warnings(&self) -> MutexGuard<'_, Warnings> {
        self.warnings.lock().unwrap_or_else(PoisonError::into_inner)
    }

    pub(super) fn message_acked(&self, replayed: bool, attachments: usize, masked: u32) {
        let mut counts = self.lock();
        if replayed {
            counts.already_stored += 1;
        } else {
            counts.messages += 1;
            counts.attachments += attachments as u64;
            counts.masked += u64::from(masked);
        }
    }

    pub(super) fn counts(&self) -> Counts {
        *self.lock()
    }
}
