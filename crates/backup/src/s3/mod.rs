//! The client of an S3-compatible bucket.
//!
//! Credentials are obtained here and not by `object_store`. Its providers fall back to the instance's role if
//! the environment is incomplete, and panic on a token that ends with a newline. A panic stops the node.

mod credentials;
mod issuer;
mod key_files;
mod provider;
mod request;

use std::sync::Arc;
use std::time::Duration;

use object_store::aws::{AmazonS3, AmazonS3Builder, Checksum};
use object_store::{ClientOptions, RetryConfig};

use crate::BackupError;

pub use credentials::S3Credentials;
pub use key_files::{KeyFiles, KeyId, read_secret};

/// Timeout for one request. Large files are sent in parts.
const REQUEST_TIMEOUT: Duration = Duration::from_mins(1);
/// How long to keep retrying an unresponsive destination.
const RETRY_TIMEOUT: Duration = Duration::from_secs(90);
const RETRIES: usize = 4;

/// An S3-compatible bucket.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct S3Location {
    /// Its name.
    pub bucket: String,
    /// The prefix of all object names. May be empty.
    pub prefix: String,
    /// Its region, as its provider names it.
    pub region: String,
    /// The service's URL, unless it is Amazon's: `https://…`, or `http://…`, which exposes the ciphertext in
    /// transit.
    pub endpoint: Option<String>,
    /// The source of the credentials.
    pub credentials: S3Credentials,
    /// Whether each upload and each part carries its SHA-256, as Amazon requires with Object Lock.
    pub upload_checksums: bool,
}

impl S3Location {
    /// Whether the endpoint, or the region if there is none, and the bucket's name form a valid URL.
    pub fn has_valid_url(&self) -> bool {
        let amazon = || format!("https://s3.{}.amazonaws.com", self.region);
        let endpoint = self.endpoint.clone().unwrap_or_else(amazon);
        request::get(&format!("{}/{}", endpoint.trim_end_matches('/'), self.bucket)).is_ok()
    }

    /// Builds the client without sending a request or reading a credential.
    pub(crate) fn client(&self) -> Result<AmazonS3, BackupError> {
        if !self.has_valid_url() {
            return Err(provider::error("the bucket's URL is invalid".to_owned()).into());
        }
        let is_plain = |endpoint: &String| endpoint.starts_with("http://");
        let options = ClientOptions::new()
            .with_timeout(REQUEST_TIMEOUT)
            .with_allow_http(self.endpoint.as_ref().is_some_and(is_plain));
        let retry = RetryConfig {
            max_retries: RETRIES,
            retry_timeout: RETRY_TIMEOUT,
            ..RetryConfig::default()
        };
        let provider = provider::Provider::new(self.credentials.clone())?;
        let mut builder = AmazonS3Builder::new()
            .with_bucket_name(&self.bucket)
            .with_region(&self.region)
            .with_credentials(Arc::new(provider))
            .with_client_options(options)
            .with_retry(retry);
        if let Some(endpoint) = &self.endpoint {
            builder = builder.with_endpoint(endpoint);
        }
        if self.upload_checksums {
            builder = builder.with_checksum_algorithm(Checksum::SHA256);
        }
        Ok(builder.build()?)
    }
}
