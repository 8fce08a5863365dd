//! The directory `replacement`: the new authority, and how far the replacement of the old one has come. It is
//! not part of `setup.toml`, which earlier releases would then refuse.

use std::fs::File;
use std::path::{Path, PathBuf};

use eunoe_cli_common::certificates::{AUTHORITY_VALIDITY, CA_CERT, CA_KEY, Signer};
use eunoe_cli_common::encoding::{hex, random};
use eunoe_cli_common::failure::Failure;
use eunoe_cli_common::files::{self, Access};
use serde::{Deserialize, Serialize};

use super::directory;

/// What `ca.pem` contained before the replacement.
pub(super) const OLD_CERT: &str = "old.pem";
const PROGRESS: &str = "stage.toml";

/// The stages of a replacement, in their order.
#[derive(Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "lowercase")]
pub(super) enum Stage {
    Trust,
    Reissue,
    Finish,
}

impl Stage {
    fn name(self) -> &'static str {
        match self {
            Self::Trust => "trust",
            Self::Reissue => "reissue",
            Self::Finish => "finish",
        }
    }
}

/// The last stage that was started.
#[derive(Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub(super) struct Progress {
    pub(super) stage: Stage,
    /// Whether the stage has written all its files.
    complete: bool,
}

impl Progress {
    /// Returns `None` if no replacement was ever started.
    pub(super) fn read(dir: &Path) -> Result<Option<Self>, Failure> {
        let path = own_dir(dir).join(PROGRESS);
        if !path.exists() {
            return Ok(None);
        }
        let parsed = toml::from_str::<Self>(&files::read(&path)?).map(Some);
        parsed.map_err(|error| Failure::file("read", &path, &error.message()))
    }

    /// Whether the replacement has ended.
    pub(super) fn is_over(self) -> bool {
        self.stage == Stage::Finish && self.complete
    }

    /// Returns the stage to run next, and why.
    fn next(self) -> (Stage, &'static str) {
        match (self.stage, self.complete) {
            (stage, false) => (stage, "a stage of replacing the authority was interrupted"),
            (Stage::Trust, true) => (
                Stage::Reissue,
                "the new authority has not issued the certificates yet",
            ),
            (Stage::Reissue, true) => (
                Stage::Finish,
                "the certificates are reissued, and the old authority is still trusted",
            ),
            (Stage::Finish, true) => NOT_STARTED,
        }
    }

    /// The refusal of a command that does not fit this point of a replacement.
    pub(super) fn refusal(self) -> Failure {
        let (next, reason) = self.next();
        refusal(next, reason)
    }

    fn write(self, own: &Path) -> Result<(), Failure> {
        let path = own.join(PROGRESS);
        let text = toml::to_string(&self).map_err(|error| Failure::file("write", &path, &error))?;
        files::write(&path, &text, Access::Public)?;
        sync(own)
    }
}

const NOT_STARTED: (Stage, &str) = (Stage::Trust, "no replacement of the authority is in progress");

fn refusal(next: Stage, reason: &str) -> Failure {
    let next = next.name();
    Failure::usage(format!(
        "{reason}: the next stage is `eunoe setup authority {next}`"
    ))
}

/// Fails unless `stage` is the last stage again, or the next. Returns the progress of an unfinished
/// replacement.
pub(super) fn check_order(dir: &Path, stage: Stage) -> Result<Option<Progress>, Failure> {
    let progress = Progress::read(dir)?;
    let (next, reason) = progress.map_or(NOT_STARTED, Progress::next);
    if stage != next && progress.is_none_or(|last| last.stage != stage) {
        return Err(refusal(next, reason));
    }
    Ok(progress.filter(|progress| !progress.is_over()))
}

/// Records a stage as started, lets `write` change the files, and records it as complete.
pub(super) fn run_stage<T>(
    dir: &Path,
    stage: Stage,
    write: impl FnOnce() -> Result<T, Failure>,
) -> Result<T, Failure> {
    let record = |complete: bool| Progress { stage, complete }.write(&own_dir(dir));
    record(false)?;
    let written = write()?;
    sync(dir)?;
    record(true)?;
    Ok(written)
}

/// Creates the new authority, in place of what a finished replacement left.
pub(super) fn start(dir: &Path, realm: &str) -> Result<(), Failure> {
    let own = own_dir(dir);
    if !own.join(CA_KEY).exists() {
        files::remove_dir(&own)?;
    }
    // Some TLS libraries try only the first trusted authority that has the issuer's name.
    let name = format!("Eunoe authority {}", hex(&random::<4>()?));
    directory::create(&own, |staging| {
        Signer::create(staging, realm, &name, AUTHORITY_VALIDITY)?;
        files::write(
            &staging.join(OLD_CERT),
            &files::read(&dir.join(CA_CERT))?,
            Access::Public,
        )?;
        let started = Progress {
            stage: Stage::Trust,
            complete: false,
        };
        started.write(staging)
    })
}

/// Opens the authority that issues certificates: the new one from the stage `reissue` on.
pub(super) fn signer(dir: &Path, realm: &str) -> Result<Signer, Failure> {
    match Progress::read(dir)? {
        Some(progress) if progress.stage == Stage::Reissue => Signer::open(&own_dir(dir), realm),
        // The key and the certificate may be those of different authorities.
        Some(progress) if progress.stage == Stage::Finish && !progress.complete => Err(progress.refusal()),
        Some(_) | None => Signer::open(dir, realm),
    }
}

pub(super) fn own_dir(dir: &Path) -> PathBuf {
    dir.join("replacement")
}

/// Makes the renamed files of a directory durable.
fn sync(dir: &Path) -> Result<(), Failure> {
    let synced = File::open(dir).and_then(|opened| opened.sync_all());
    synced.map_err(|error| Failure::file("write", dir, &error))
}
