//! `eunoe consent import`: imports consents and withdrawals from another system, with their original times.

use std::collections::BTreeSet;
use std::io::Cursor;
use std::path::PathBuf;
use std::rc::Rc;

use clap::Args;
use eunoe_cli_common::context::tenant_client_as;
use eunoe_cli_common::failure::Failure;
use eunoe_cli_common::options::Global;
use eunoe_cli_common::{files, output};
use eunoe_client::Client;
use eunoe_client::types::{ImportConsentsRequest, ImportOutcome};
use eunoe_types::Role;
use jiff::tz::TimeZone;
use serde_json::json;

use crate::formats::decisions::{self, Line};
use crate::input::Passes;
use crate::place::malformed;
use crate::settings::{ReadOptions, Settings};
use crate::times::{self, DateOrder};

const FILE_BYTES_MAX: u64 = 512 << 20;
/// The decisions of one call. The cluster takes 256, but each withdrawal waits for all nodes within the call's deadline.
const BATCH: usize = 128;

/// `eunoe consent import`
#[derive(Args)]
pub struct ConsentImportArgs {
    /// JSON Lines or CSV with subject, purpose, state and time, and for a consent notice and method; - for standard input
    file: PathBuf,
    /// Keys or columns to leave out, separated by commas. Any other unknown one fails the import
    #[arg(long, value_name = "NAMES", value_delimiter = ',')]
    ignore: Vec<String>,
    /// Leave out erased people: a file with one reference per line, an erasure ticket, or a directory of such files; may
    /// be repeated
    #[arg(long, value_name = "PATH")]
    erased: Vec<PathBuf>,
    /// The time zone of times that have no offset, such as Europe/Berlin [default: UTC, with a warning]
    #[arg(long, value_name = "ZONE", value_parser = times::zone)]
    timezone: Option<TimeZone>,
    /// The order of day, month and year in dates such as 03/04/25 [default: what the file's dates allow]
    #[arg(long, value_enum, value_name = "ORDER")]
    date_order: Option<DateOrder>,
    /// Check the file against the tenant's policy, and store nothing
    #[arg(long)]
    dry_run: bool,
}

/// What became of the lines.
#[derive(Default)]
struct Counts {
    in_force: u64,
    paused: u64,
    superseded: u64,
    already_stored: u64,
    erased: u64,
    being_erased: u64,
}

impl Counts {
    fn add(&mut self, outcome: ImportOutcome) -> Result<(), Failure> {
        *match outcome {
            ImportOutcome::InForce => &mut self.in_force,
            ImportOutcome::Paused => &mut self.paused,
            ImportOutcome::Superseded => &mut self.superseded,
            ImportOutcome::AlreadyStored => &mut self.already_stored,
            ImportOutcome::Erased => &mut self.erased,
            ImportOutcome::BeingErased => &mut self.being_erased,
            ImportOutcome::Unspecified => {
                return Err(Failure::local("the cluster reported an unknown outcome"));
            }
        } += 1;
        Ok(())
    }

    fn print(&self, global: &Global, lines: usize, dry_run: bool) -> Result<(), Failure> {
        let json = json!({
            "lines": lines,
            "dry_run": dry_run,
            "in_force": self.in_force,
            "paused": self.paused,
            "superseded": self.superseded,
            "already_stored": self.already_stored,
            "erased": self.erased,
            "being_erased": self.being_erased,
        });
        let lines = output::counted(lines as u64, "line");
        output::result(global.output, &json, || match dry_run {
            true => format!("checked {lines}, and stored nothing"),
            false => format!(
                "of {lines}: {} in force, {} paused by a changed purpose, {} only in the history, {} already stored, \
                 {} of erased people, {} of people who are being erased",
                self.in_force,
                self.paused,
                self.superseded,
                self.already_stored,
                self.erased,
                self.being_erased
            ),
        })
    }
}

/// Sends the lines of one file.
struct Sender {
    client: Client,
    /// The fields that all requests share.
    request: ImportConsentsRequest,
}

impl Sender {
    async fn send(&self, lines: &[&Line], validate_only: bool) -> Result<Vec<ImportOutcome>, Failure> {
        let request = ImportConsentsRequest {
            decisions: lines.iter().map(|line| line.decision.clone()).collect(),
            validate_only,
            ..self.request.clone()
        };
        let response = self.client.import_consents(request).await.map_err(|error| {
            let named = error.field.as_deref().and_then(|field| {
                let (position, key) = field.strip_prefix("decisions[")?.split_once("].")?;
                Some((lines.get(position.parse::<usize>().ok()?)?.place, key.to_owned()))
            });
            match named {
                Some((place, key)) => {
                    malformed(key, format!("{} ({})", error.message(), error.reason)).at(place)
                }
                None => error.into(),
            }
        })?;
        Ok(response.outcomes().collect())
    }

    /// Checks the newest line, and one for each combination that the policy must have, so that a mistake stores nothing.
    async fn validate(&self, lines: &[Line]) -> Result<(), Failure> {
        let mut seen = BTreeSet::new();
        let different = lines.iter().filter(|line| {
            let it = &line.decision;
            seen.insert((&it.purpose, &it.notice, it.notice_version))
        });
        let samples = Vec::from_iter(different.chain(lines.iter().max_by_key(|line| line.time)));
        for batch in samples.chunks(BATCH) {
            self.send(batch, true).await?;
        }
        Ok(())
    }

    /// Stops at the first failure. Each person's lines start with the newest, so no superseded consent is in force then.
    async fn import(&self, lines: &[&Line], counts: &mut Counts) -> Result<(), Failure> {
        let bar = output::spinner();
        for (done, batch) in (0..).step_by(BATCH).zip(lines.chunks(BATCH)) {
            bar.set_message(format!("{done} of {} lines", lines.len()));
            for outcome in self.send(batch, false).await? {
                counts.add(outcome)?;
            }
        }
        bar.finish_and_clear();
        Ok(())
    }
}

/// Imports the file and prints what became of its lines, even if the import fails.
pub async fn run(global: &Global, arguments: ConsentImportArgs) -> Result<(), Failure> {
    let settings = Settings::new(ReadOptions {
        timezone: arguments.timezone,
        date_order: arguments.date_order,
        ..ReadOptions::default()
    });
    let file = {
        let bytes = Rc::<[u8]>::from(files::read_at_most(&arguments.file, FILE_BYTES_MAX)?);
        let passes = Passes::new(arguments.file, move || {
            Ok(Box::new(Cursor::new(Rc::clone(&bytes))))
        });
        decisions::read(&passes, settings, &arguments.ignore)?
    };
    if file.lines.is_empty() {
        return Err(Failure::usage("the file has no consent or withdrawal"));
    }
    for warning in &file.warnings {
        output::warn(global.output, warning);
    }
    let erased = crate::read_erased(global, &arguments.erased)?;
    let sender = Sender {
        client: tenant_client_as(global, Role::Dpo).await?,
        request: ImportConsentsRequest {
            file_id: file.file_id.to_vec().into(),
            omits_erased: !arguments.erased.is_empty(),
            ..ImportConsentsRequest::default()
        },
    };
    sender.validate(&file.lines).await?;
    let mut kept = Vec::from_iter(
        file.lines
            .iter()
            .filter(|line| !erased.has_subject(&line.decision.subject)),
    );
    // Two spellings may be one person, so the order must hold across all lines.
    kept.sort_by_key(|line| std::cmp::Reverse((line.time, line.decision.notice.is_empty())));
    let mut counts = Counts {
        erased: (file.lines.len() - kept.len()) as u64,
        ..Counts::default()
    };
    let imported = match arguments.dry_run {
        true => Ok(()),
        false => sender.import(&kept, &mut counts).await,
    };
    counts.print(global, file.lines.len(), arguments.dry_run)?;
    if counts.being_erased > 0 {
        let warning = "some people are being erased; if such an erasure is cancelled, import the file again";
        output::warn(global.output, warning);
    }
    imported
}
