//! `eunoe erasure receipt` and `eunoe erasure annex`: print or save what the cluster issued.

use std::path::{Path, PathBuf};

use eunoe_cli_common::annex::{self, AnnexReport};
use eunoe_cli_common::encoding::hex;
use eunoe_cli_common::failure::Failure;
use eunoe_cli_common::files::{self, Access};
use eunoe_cli_common::output::{self, Output};
use eunoe_client::erasure_types::GetReceiptResponse;
use serde_json::json;

/// Prints the receipt, or saves it with its annex next to it.
pub(super) fn receipt(
    format: Output,
    erasure: &str,
    issued: &GetReceiptResponse,
    file: Option<&Path>,
) -> Result<(), Failure> {
    let Some(file) = file else {
        return output::bytes(issued.receipt.as_bytes());
    };
    files::write(file, &issued.receipt, Access::Public)?;
    // Nothing can be saved next to a pipe or a device.
    if !files::is_replaceable(file) {
        return Ok(());
    }
    let annex_file = annex::path_for(file);
    match issued.annex.is_empty() {
        true => remove_if_of_another(&annex_file, erasure),
        false => print_annex(format, erasure, &issued.annex, Some(annex_file)),
    }
}

/// Prints the state of the recipients' notifications, and saves the annex if a file is given.
pub(super) fn print_annex(
    format: Output,
    erasure: &str,
    issued: &str,
    file: Option<PathBuf>,
) -> Result<(), Failure> {
    if issued.is_empty() {
        let json = json!({"request": erasure, "annex": null});
        return output::result(format, &json, || {
            "no recipient is notified of this erasure, so it has no annex".to_owned()
        });
    }
    let annex = annex::parse(issued.as_bytes())?.statement;
    if let Some(file) = &file {
        files::write(file, issued, Access::Public)?;
        if files::is_stdout(file) {
            return Ok(());
        }
    }
    let report = AnnexReport { annex, file };
    let json = json!({"request": erasure, "annex": report.json()});
    output::result(format, &json, || report.text())
}

/// Removes the annex of a receipt that was overwritten. It would make the new receipt fail verification.
fn remove_if_of_another(file: &Path, erasure: &str) -> Result<(), Failure> {
    match files::read_document(file).and_then(|bytes| annex::parse(&bytes)) {
        Ok(old) if !hex(&old.statement.erasure).eq_ignore_ascii_case(erasure) => files::remove(file),
        Ok(_) | Err(_) => Ok(()),
    }
}
