//! `tls.revoked`: keys that this node refuses regardless of the control group.

use std::collections::BTreeSet;
use std::path::PathBuf;

use eunoe_cluster::config::TlsConfig;
use eunoe_cluster::hex_bytes::parse_hex;
use eunoe_cluster::identity::peer::SpkiHash;
use eunoe_cluster::identity::revocations::Revocations;
use eunoe_types::text_file;

use crate::reload::{self, ReloadOutcome, Unreadable};

const FILE_BYTES_MAX: u64 = 1 << 20;

/// Why the file cannot be used. Errors never quote its contents.
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
pub enum RevokedFileError {
    /// The file is missing, unreadable or too large.
    #[error("tls.revoked: {0} {1}")]
    Unreadable(PathBuf, Unreadable),
    /// The line with this number is malformed.
    #[error("tls.revoked: line {1} of {0} is neither a comment nor 64 hex digits")]
    Malformed(PathBuf, usize),
}

/// The file, and the revocations that it feeds.
pub struct RevokedFile {
    path: PathBuf,
    revocations: Revocations,
}

impl RevokedFile {
    /// Loads the file into `revocations`, if one is configured.
    pub fn load(config: &TlsConfig, revocations: &Revocations) -> Result<Option<Self>, RevokedFileError> {
        let Some(path) = config.revoked.clone() else {
            return Ok(None);
        };
        let file = Self {
            path,
            revocations: revocations.clone(),
        };
        revocations.set_file_keys(file.read()?);
        Ok(Some(file))
    }

    /// Reloads the file. If it is unusable, the previous keys stay revoked. Blocks on disk I/O.
    pub fn reload(&self) -> Result<ReloadOutcome, RevokedFileError> {
        let read = self.read();
        let is_new = self
            .revocations
            .set_file_error(read.as_ref().err().map(ToString::to_string));
        match read.map(|keys| self.revocations.set_file_keys(keys)) {
            Ok(true) => Ok(ReloadOutcome::Reloaded),
            Ok(false) => Ok(ReloadOutcome::Unchanged),
            Err(_) if !is_new => Ok(ReloadOutcome::StillInvalid),
            Err(error) => Err(error),
        }
    }

    fn read(&self) -> Result<BTreeSet<SpkiHash>, RevokedFileError> {
        let bytes = reload::read(&self.path, FILE_BYTES_MAX);
        let bytes = bytes.map_err(|problem| RevokedFileError::Unreadable(self.path.clone(), problem))?;
        parse(&bytes).map_err(|line| RevokedFileError::Malformed(self.path.clone(), line))
    }
}

/// Returns the keys, or the number of the first malformed line. The colons that OpenSSL prints and the
/// final hyphen of `sha256sum` are ignored.
pub(crate) fn parse(bytes: &[u8]) -> Result<BTreeSet<SpkiHash>, usize> {
    let text = text_file::normalize(bytes);
    let mut keys = BTreeSet::new();
    for (number, line) in (1_usize..).zip(String::from_utf8_lossy(&text).lines()) {
        let digits = line.split_once('#').map_or(line, |(before, _)| before).trim();
        let digits = digits.strip_suffix(" -").map_or(digits, str::trim_end);
        if !digits.is_empty() {
            keys.insert(parse_hex::<32>(&digits.replace(':', "")).ok_or(number)?);
        }
    }
    Ok(keys)
}

#[cfg(test)]
mod tests {
    use std::fs;

    use super::*;

    #[test]
    fn comments_colons_and_windows_line_endings_are_accepted() {
        let plain = "0a".repeat(32);
        let colons = ["0B"; 32].join(":");
        let text = format!("\u{feff}# stolen\r\n\r\n {plain} # laptop\r\n{colons}");
        assert_eq!(parse(text.as_bytes()), Ok([[10; 32], [11; 32]].into()));
        assert_eq!(parse(format!("{plain}  -\n").as_bytes()), Ok([[10; 32]].into()));
        assert_eq!(parse(b""), Ok(BTreeSet::new()));
        assert_eq!(parse(format!("{plain}\n{plain}0\n").as_bytes()), Err(2));
    }

    #[test]
    fn an_unusable_file_lifts_no_revocation_and_is_reported_once() {
        let dir = tempfile::tempdir().unwrap();
        let path = dir.path().join("revoked");
        let revocations = Revocations::default();
        let config = TlsConfig {
            ca: PathBuf::new(),
            ca_grant: eunoe_types::Grant::all(),
            client_authorities: Vec::new(),
            cert: PathBuf::new(),
            key: PathBuf::new(),
            revoked: Some(path.clone()),
            accept_configured_keys: false,
            certificate_days_max: 31,
        };
        let missing = RevokedFileError::Unreadable(path.clone(), Unreadable::Missing);
        assert_eq!(
            RevokedFile::load(&config, &revocations).err(),
            Some(missing.clone())
        );
        fs::write(&path, "01".repeat(32)).unwrap();
        let file = RevokedFile::load(&config, &revocations).unwrap().unwrap();
        assert_eq!(file.reload(), Ok(ReloadOutcome::Unchanged));

        fs::write(&path, "01").unwrap();
        assert_eq!(file.reload(), Err(RevokedFileError::Malformed(path.clone(), 1)));
        assert_eq!(file.reload(), Ok(ReloadOutcome::StillInvalid));
        let reported = || revocations.read(|revoked| revoked.file_error().map(str::to_owned));
        assert!(reported().unwrap().contains("line 1"));
        fs::remove_file(&path).unwrap();
        assert_eq!(file.reload(), Err(missing));
        assert!(revocations.has_key(&[1; 32]));

        fs::write(&path, "02".repeat(32)).unwrap();
        assert_eq!(file.reload(), Ok(ReloadOutcome::Reloaded));
        assert!(revocations.has_key(&[2; 32]) && !revocations.has_key(&[1; 32]));
        assert_eq!(reported(), None);
    }
}
