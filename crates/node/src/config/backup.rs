//! `[backup]`: the backup destination.

use std::path::PathBuf;

use eunoe_backup::{DestinationLocation, S3Location};
use eunoe_core::placement::{Site, aws_region_country};
use serde::Deserialize;

use super::{ConfigError, is_text, require};

/// The domains of Amazon's S3 endpoints.
const AMAZON_DOMAINS: [&str; 3] = [".amazonaws.com", ".amazonaws.com.cn", ".amazonaws.eu"];
/// Maximum length of a secret in bytes.
const SECRET_BYTES_MAX: usize = 1_024;

/// The backup destination. Must be the same on all nodes.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct BackupConfig {
    /// Where the destination is located. The placement policy must allow it.
    pub site: Site,
    /// The directory or bucket.
    pub target: BackupTarget,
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
    /// The access key id and the file with its secret. Without them the machine's own role is used.
    pub access_key: Option<(String, PathBuf)>,
}

#[derive(Deserialize)]
#[serde(deny_unknown_fields)]
pub(super) struct BackupFile {
    /// The destination's location, which the placement policy must allow.
    site: String,
    /// The absolute path of a directory that all nodes share.
    directory: Option<PathBuf>,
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
    /// The id of the access key. Set both this and `secret_key_file`, or neither to use the machine's own
    /// role.
    access_key_id: Option<String>,
    /// A file with the secret of the access key.
    secret_key_file: Option<PathBuf>,
}

impl BackupFile {
    pub(super) fn read(self) -> Result<BackupConfig, ConfigError> {
        let site = super::file::site(&self.site, "backup.site")?;
        let target = match (self.directory, self.s3) {
            (Some(directory), None) => {
                require(directory.is_absolute(), "backup.directory", "must be absolute")?;
                BackupTarget::Directory(directory)
            }
            (None, Some(s3)) => BackupTarget::S3(s3.read(&site)?),
            (Some(_), Some(_)) | (None, None) => {
                return Err(ConfigError::field("backup", "must have either directory or s3"));
            }
        };
        Ok(BackupConfig { site, target })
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
        let access_key = match (self.access_key_id, self.secret_key_file) {
            (Some(id), Some(secret)) => Some((id, secret)),
            (None, None) => None,
            (Some(_), None) | (None, Some(_)) => {
                return Err(ConfigError::field(
                    "backup.s3",
                    "must have both access_key_id and secret_key_file, or neither",
                ));
            }
        };
        Ok(S3Config {
            bucket: self.bucket,
            prefix: self.prefix,
            region: self.region,
            endpoint: self.endpoint,
            access_key,
        })
    }
}

impl BackupConfig {
    /// Returns the location used to open the destination. Reads the secret file, if there is one.
    ///
    /// # Errors
    ///
    /// An error names the file but never includes its contents.
    pub fn location(&self) -> Result<DestinationLocation, ConfigError> {
        let s3 = match &self.target {
            BackupTarget::Directory(directory) => {
                return Ok(DestinationLocation::Directory(directory.clone()));
            }
            BackupTarget::S3(s3) => s3,
        };
        let credentials = s3.access_key.as_ref().map(|(id, path)| {
            let text = std::fs::read(path).and_then(|bytes| eunoe_types::text_file::decode(&bytes));
            let text = text.map_err(|source| ConfigError::Read {
                path: path.clone(),
                source,
            })?;
            let secret = text.trim();
            let is_valid =
                (1..=SECRET_BYTES_MAX).contains(&secret.len()) && !secret.contains(char::is_whitespace);
            require(
                is_valid,
                "backup.s3.secret_key_file",
                "must name a file with one secret",
            )?;
            Ok::<_, ConfigError>((id.clone(), secret.to_owned()))
        });
        Ok(DestinationLocation::S3(S3Location {
            bucket: s3.bucket.clone(),
            prefix: s3.prefix.clone(),
            region: s3.region.clone(),
            endpoint: s3.endpoint.clone(),
            credentials: credentials.transpose()?,
        }))
    }
}

#[cfg(test)]
#[path = "backup_test.rs"]
mod tests;
