//! The part of `eunoe verify receipt` that verifies the receipt's annex.

use std::path::{Path, PathBuf};

use clap::Args;
use eunoe_evidence::{Policy, Receipt};

use crate::common::annex::{self, AnnexReport};
use crate::common::encoding::hex;
use crate::common::evidence::unproved;
use crate::common::failure::Failure;
use crate::common::files;

/// The options for the annex.
#[derive(Args)]
pub(crate) struct AnnexArgs {
    /// Annex that states which recipients have acknowledged the erasure. Defaults to the receipt's file name
    /// followed by .annex, if that file exists
    #[arg(long, value_name = "FILE")]
    annex: Option<PathBuf>,
    /// Also require an annex in which no recipient is pending
    #[arg(long)]
    require_complete: bool,
}

impl AnnexArgs {
    /// Verifies the annex of the receipt that was read from `receipt_file`, if there is one.
    pub(super) fn verify(
        self,
        receipt_file: &Path,
        receipt: &Receipt,
        policy: &Policy,
    ) -> Result<Option<AnnexReport>, Failure> {
        let default = Some(annex::path_for(receipt_file)).filter(|file| file.exists());
        let Some(file) = self.annex.or(default) else {
            // A missing annex may have been withheld, so it does not show that every recipient has acknowledged.
            let problem = "there is none next to the receipt; `eunoe erasure annex` saves it if any recipient \
                           is notified";
            return match self.require_complete {
                true => Err(unproved("annex", &problem)),
                false => Ok(None),
            };
        };
        let invalid = |problem: String| unproved("annex", &format!("{}: {problem}", file.display()));
        let logged = annex::parse(&files::read_document(&file)?)?;
        logged
            .verify(policy)
            .map_err(|error| invalid(error.to_string()))?;
        if !logged.statement.belongs_to(receipt) {
            let (other, own) = (hex(&logged.statement.erasure), hex(&receipt.facts().request));
            return Err(invalid(format!("it is about erasure {other}, not {own}")));
        }
        let report = AnnexReport {
            annex: logged.statement,
            file: Some(file),
        };
        if self.require_complete && !report.annex.is_complete() {
            return Err(unproved(
                "annex",
                &format!("recipients are pending: {}", report.pending()),
            ));
        }
        Ok(Some(report))
    }
}
