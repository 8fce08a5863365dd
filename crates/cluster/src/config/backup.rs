//! `[backup]`: the backup destination.

use std::io::ErrorKind;
use std::path::{Path, PathBuf};
use std::time::Duration;

use eunoe_backup::{DestinationLocation, KeyFiles, KeyId, S3Credentials, S3Location, read_secret};
use eunoe_core::placement::{Site, aws_region_country};
use serde::Deserialize;

use super::{ConfigError, is_text, require};

/// The domains of Amazon's S3 endpoints.
const AMAZON_DOMAINS: [&str; 3] = [".amazonaws.com", ".amazonaws.com.cn", ".amazonaws.eu"];

/// The backup destination. Must be the same on all nodes.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct BackupConfig {
    /// Where the destination is located. The placement policy must allow it.
    pub site: Site,
    /// The directory or bucket.
    pub target: BackupTarget,
    /// The interval of scheduled backups, if there are any.
    pub interval: Option<Duration>,
    /// The age at which a scheduled backup uploads an unchanged file again.
    pub reupload_after: Duration,
    /// Whether backups get a copy of this node's vault.
    pub vault_copies: bool,
}

/// The kind of a backup destination.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum BackupTarget {
    /// A directory that all nodes can access.
    Directory(PathBuf),
    /// An S3-compatible bucket.
    S3(S3Config),
}

/// The settings of a bucket. They contain the path of the secret, never the secret itself.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct S3Config {
    /// Its name.
    pub bucket: String,
    /// The prefix of all object names.
    pub prefix: String,
    /// Its region.
    pub region: String,
    /// The service's URL, if it is not Amazon S3.
    pub endpoint: Option<String>,
    /// The access key. Without one, the environment's credentials or role are used.
    pub access_key: Option<KeyFiles>,
    /// Whether uploads carry a checksum.
    pub upload_checksums: bool,
}

#[derive(Deserialize)]
#[serde(deny_unknown_fields)]
pub(super) struct BackupFile {
    /// The destination's location, which the placement policy must allow.
    site: String,
    /// The absolute path of a directory that all nodes share.
    directory: Option<PathBuf>,
    /// Seconds between the backups that the cluster makes and prunes by itself: up to 86,400. With 0, only
    /// `eunoe cluster backup` saves the data.
    interval_s: Option<u64>,
    /// Seconds after which a scheduled backup uploads an unchanged file again: 1 to 31,536,000, by default 604,800. With
    /// Object Lock, the newest set is locked for at least the bucket's retention minus this.
    reupload_after_s: Option<u64>,
    /// Whether backups get a copy of this node's `transit` or `pkcs11` vault, so that the destination and the key
    /// server suffice for a restore. Together they then open all live data.
    #[serde(default)]
    vault_copies: bool,
    /// An S3-compatible bucket.
    s3: Option<S3File>,
}

#[derive(Deserialize)]
#[serde(deny_unknown_fields)]
struct S3File {
    /// The bucket's name.
    bucket: String,
    /// The prefix of all object names.
    #[serde(default)]
    prefix: String,
    /// The bucket's region. At Amazon it must be in the country of `backup.site`.
    region: String,
    /// The service's HTTP or HTTPS URL, if it is not Amazon's.
    endpoint: Option<String>,
    /// The id of the access key. Set both this and `secret_key_file`, or neither to use the `AWS_*` variables
    /// or the role of the pod, task or machine.
    access_key_id: Option<String>,
    /// A file with the id of the access key, instead of `access_key_id`. It is read for each request.
    access_key_id_file: Option<PathBuf>,
    /// A file with the secret of the access key. It is read for each request.
    secret_key_file: Option<PathBuf>,
    /// A file with the session token of a temporary access key. It is read for each request.
    session_token_file: Option<PathBuf>,
    /// Whether uploads carry their SHA-256, which Object Lock requires. Turn it off if the provider rejects
    /// the header `x-amz-checksum-sha256`.
    upload_checksums: Option<bool>,
}

impl BackupFile {
    pub(super) fn read(self) -> Result<BackupConfig, ConfigError> {
        let site = super::file::site(&self.site, "backup.site")?;
        let target = match (self.directory, self.s3) {
            (Some(directory), None) => {
                require(directory.is_absolute(), "backup.directory", "must be absolute")?;
                require(
                    DestinationLocation::is_valid_directory(&directory),
                    "backup.directory",
                    "must contain neither `..` nor a control character",
                )?;
                BackupTarget::Directory(directory)
            }
            (None, Some(s3)) => BackupTarget::S3(s3.read(&site)?),
            (Some(_), Some(_)) | (None, None) => {
                return Err(ConfigError::field("backup", "must have either directory or s3"));
            }
        };
        let interval_s = self.interval_s.unwrap_or(60);
        require(
            interval_s <= 86_400,
            "backup.interval_s",
            "must be at most 86,400",
        )?;
        let interval = (interval_s > 0).then(|| Duration::from_secs(interval_s));
        let reupload_after_s = self.reupload_after_s.unwrap_or(7 * 86_400);
        require(
            (1..=31_536_000).contains(&reupload_after_s),
            "backup.reupload_after_s",
            "must be 1 to 31,536,000",
        )?;
        Ok(BackupConfig {
            reupload_after: Duration::from_secs(reupload_after_s),
            vault_copies: self.vault_copies,
            site,
            target,
            interval,
        })
    }
}

impl S3File {
    /// Whether the bucket is Amazon's. Other providers use the same region names for other locations.
    fn is_at_amazon(&self) -> bool {
        self.endpoint.as_ref().is_none_or(|url| {
            let authority = url.split('/').nth(2).unwrap_or_default();
            let host = authority
                .split(':')
                .next()
                .unwrap_or_default()
                .to_ascii_lowercase();
            AMAZON_DOMAINS.iter().any(|domain| host.ends_with(domain))
        })
    }

    fn read(self, site: &Site) -> Result<S3Config, ConfigError> {
        require(
            is_text(&self.bucket),
            "backup.s3.bucket",
            "must be the name of a bucket",
        )?;
        require(
            is_text(&self.region),
            "backup.s3.region",
            "must be the name of a region",
        )?;
        let is_url = |url: &String| url.starts_with("https://") || url.starts_with("http://");
        require(
            self.endpoint.as_ref().is_none_or(is_url),
            "backup.s3.endpoint",
            "must be an http or https URL",
        )?;
        let country = aws_region_country(&self.region).filter(|_| self.is_at_amazon());
        require(
            country.is_none_or(|country| country == site.country()),
            "backup.s3.region",
            "is an AWS region outside the country of backup.site; correct one of them, or set \
             backup.s3.endpoint if the bucket is at another provider",
        )?;
        let config = S3Config {
            access_key: self.access_key()?,
            bucket: self.bucket,
            prefix: self.prefix,
            region: self.region,
            endpoint: self.endpoint,
            upload_checksums: self.upload_checksums.unwrap_or(true),
        };
        require(
            config.location().has_valid_url(),
            "backup.s3",
            "must have an endpoint, region and bucket that form a valid URL",
        )?;
        Ok(config)
    }

    fn access_key(&self) -> Result<Option<KeyFiles>, ConfigError> {
        let refused = |problem| Err(ConfigError::field("backup.s3", problem));
        let id = match (&self.access_key_id, &self.access_key_id_file) {
            (Some(id), None) => {
                require(
                    is_text(id),
                    "backup.s3.access_key_id",
                    "must be the id of an access key",
                )?;
                Some(KeyId::Text(id.clone()))
            }
            (None, file) => file.clone().map(KeyId::File),
            (Some(_), Some(_)) => return refused("must not have both access_key_id and access_key_id_file"),
        };
        match (id, self.secret_key_file.clone(), self.session_token_file.clone()) {
            (Some(id), Some(secret), session_token) => Ok(Some(KeyFiles {
                id,
                secret,
                session_token,
            })),
            (None, None, None) => Ok(None),
            (None, None, Some(_)) => refused("must have an access key if it has session_token_file"),
            (Some(_), None, _) | (None, Some(_), _) => {
                refused("must have both access_key_id and secret_key_file, or neither")
            }
        }
    }
}

impl S3Config {
    fn location(&self) -> S3Location {
        let credentials = match &self.access_key {
            Some(files) => S3Credentials::from_files(files.clone()),
            None => S3Credentials::from_variables(&self.region, |name| std::env::var(name).ok()),
        };
        S3Location {
            bucket: self.bucket.clone(),
            prefix: self.prefix.clone(),
            region: self.region.clone(),
            endpoint: self.endpoint.clone(),
            credentials,
            upload_checksums: self.upload_checksums,
        }
    }
}

impl super::Config {
    /// Whether this node backs the cluster up at an interval when it leads.
    pub fn schedules_backups(&self) -> bool {
        self.backup
            .as_ref()
            .is_some_and(|backup| backup.interval.is_some())
    }
}

impl BackupConfig {
    /// Returns the location used to open the destination. Reads no file.
    pub fn location(&self) -> DestinationLocation {
        match &self.target {
            BackupTarget::Directory(directory) => DestinationLocation::Directory(directory.clone()),
            BackupTarget::S3(s3) => DestinationLocation::S3(s3.location()),
        }
    }

    /// Checks that the files of the access key, if there is one, are usable now.
    ///
    /// # Errors
    ///
    /// An error names the file but never includes its contents.
    pub fn check_key_files(&self) -> Result<(), ConfigError> {
        let BackupTarget::S3(S3Config {
            access_key: Some(files),
            ..
        }) = &self.target
        else {
            return Ok(());
        };
        if let KeyId::File(path) = &files.id {
            check_file(path, "backup.s3.access_key_id_file")?;
        }
        if let Some(path) = &files.session_token {
            check_file(path, "backup.s3.session_token_file")?;
        }
        check_file(&files.secret, "backup.s3.secret_key_file")
    }
}

fn check_file(path: &Path, field: &str) -> Result<(), ConfigError> {
    match read_secret(path) {
        Ok(_) => Ok(()),
        Err(error) if error.kind() == ErrorKind::InvalidData => {
            Err(ConfigError::field(field, "must name a file with one secret"))
        }
        Err(source) => Err(ConfigError::Read {
            path: path.to_owned(),
            source,
        }),
    }
}

#[cfg(test)]
#[path = "backup_test.rs"]
mod tests;
