//! The part of `eunoe verify receipt` that finds the receipt's annex.

use std::path::{Path, PathBuf};

use clap::Args;
use eunoe_cli_common::failure::Failure;
use eunoe_cli_common::{annex, files};

/// The options for the annex.
#[derive(Args)]
pub(crate) struct AnnexArgs {
    /// Annex that states which recipients have acknowledged the erasure. Defaults to the receipt's file name
    /// followed by .annex, if that file exists
    #[arg(long, value_name = "FILE")]
    annex: Option<PathBuf>,
    /// Also require an annex in which no recipient is pending
    #[arg(long)]
    pub(super) require_complete: bool,
}

impl AnnexArgs {
    /// Reads the annex of the receipt in `receipt_file`, if there is one. Returns its path and its bytes.
    pub(super) fn read(&self, receipt_file: &Path) -> Result<Option<(PathBuf, Vec<u8>)>, Failure> {
        let default = Some(annex::path_for(receipt_file)).filter(|file| file.exists());
        let file = self.annex.clone().or(default);
        file.map(|file| files::read_bytes(&file).map(|saved| (file, saved)))
            .transpose()
    }
}
