//! Records the progress of an import: counters, skipped lines and warnings.

use std::sync::atomic::{AtomicU64, Ordering};
use std::sync::{Mutex, MutexGuard, PoisonError};

use indicatif::ProgressBar;
use serde_json::json;

use super::warnings::Warnings;
use crate::common::failure::Failure;
use crate::common::output::{self, Output};

/// Counters shared by the reader and the workers.
pub(super) struct Tally {
    conversations: AtomicU64,
    messages: AtomicU64,
    already_stored: AtomicU64,
    skipped: AtomicU64,
    erased: AtomicU64,
    imported_lines: AtomicU64,
    warnings: Mutex<Warnings>,
    skip_bad: bool,
    output: Output,
    bar: ProgressBar,
}

/// A snapshot of the counters.
#[derive(Debug, PartialEq, Eq)]
pub(super) struct Counts {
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
}

impl Tally {
    /// Starts at zero. `bar` is hidden while a skipped line is named.
    pub(super) fn new(skip_bad: bool, output: Output, bar: ProgressBar) -> Self {
        Self {
            conversations: AtomicU64::new(0),
            messages: AtomicU64::new(0),
            already_stored: AtomicU64::new(0),
            skipped: AtomicU64::new(0),
            erased: AtomicU64::new(0),
            imported_lines: AtomicU64::new(0),
            warnings: Mutex::default(),
            skip_bad,
            output,
            bar,
        }
    }

    pub(super) fn conversation_created(&self) {
        self.conversations.fetch_add(1, Ordering::Relaxed);
    }

    /// Counts a line whose turns are all stored.
    pub(super) fn line_imported(&self) {
        self.imported_lines.fetch_add(1, Ordering::Relaxed);
    }

    /// Counts a line that is left out because of an erasure.
    pub(super) fn line_erased(&self) {
        self.erased.fetch_add(1, Ordering::Relaxed);
    }

    /// Counts a bad line and names it on standard error, or returns its failure without `--skip-bad`.
    pub(super) fn skip_or_fail(&self, failure: Failure) -> Result<(), Failure> {
        if !self.skip_bad {
            return Err(failure);
        }
        self.skipped.fetch_add(1, Ordering::Relaxed);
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
        if counts.skipped > 0 && counts.erased == 0 && self.imported_lines.load(Ordering::Relaxed) == 0 {
            return Err(Failure::local("every line was skipped"));
        }
        Ok(())
    }

    /// Locks the warnings.
    pub(super) fn warnings(&self) -> MutexGuard<'_, Warnings> {
        self.warnings.lock().unwrap_or_else(PoisonError::into_inner)
    }

    pub(super) fn message_acked(&self, replayed: bool) {
        let counter = if replayed {
            &self.already_stored
        } else {
            &self.messages
        };
        counter.fetch_add(1, Ordering::Relaxed);
    }

    pub(super) fn counts(&self) -> Counts {
        Counts {
            conversations: self.conversations.load(Ordering::Relaxed),
            messages: self.messages.load(Ordering::Relaxed),
            already_stored: self.already_stored.load(Ordering::Relaxed),
            skipped: self.skipped.load(Ordering::Relaxed),
            erased: self.erased.load(Ordering::Relaxed),
        }
    }
}
