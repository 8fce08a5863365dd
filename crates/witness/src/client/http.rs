//! One HTTP exchange with a witness: bounded in time and size, and sent only to the configured address.

use std::fs::File;
use std::io::{self, Read as _};
use std::path::Path;
use std::time::Duration;

use eunoe_evidence::{AddCheckpoint, NOTE_BYTES_MAX, WitnessAnswer};
use ureq::Agent;
use ureq::tls::Certificate;

use super::{ClientError, CosignRequestError, WitnessUrl};

/// Timeout for a whole exchange, from name resolution to the last byte.
const TIMEOUT: Duration = Duration::from_secs(10);
/// Enough for several hundred certificates, about twice the size of a system's bundle.
const AUTHORITIES_BYTES_MAX: u64 = 1 << 20;

pub(super) struct Http {
    agent: Agent,
    url: String,
}

impl Http {
    pub(super) fn new(url: &WitnessUrl, authorities: Option<&Path>) -> Result<Self, ClientError> {
        let roots = match authorities {
            Some(path) => certificates(path)?,
            None if url.is_https() => return Err(ClientError::NoAuthorities),
            None => Vec::new(),
        };
        let agent = eunoe_http::agent(roots, TIMEOUT)
            .https_only(url.is_https())
            // A log sends a request every few seconds. A connection idle for that long is usually closed, and
            // this client does not retry.
            .max_idle_connections(0)
            .max_idle_connections_per_host(0)
            .build()
            .into();
        Ok(Self {
            agent,
            url: url.add_checkpoint(),
        })
    }

    pub(super) fn exchange<E: std::error::Error + 'static>(
        &self,
        request: &AddCheckpoint,
    ) -> Result<WitnessAnswer, CosignRequestError<E>> {
        let result = self
            .agent
            .post(&self.url)
            .content_type("text/plain; charset=utf-8")
            .send(request.to_string());
        let answer = result.map_err(transport_error)?;
        let status = answer.status().as_u16();
        // Read one byte more than the limit, to detect an oversized response.
        let mut body = Vec::new();
        answer
            .into_body()
            .into_reader()
            .take(NOTE_BYTES_MAX as u64 + 1)
            .read_to_end(&mut body)
            .map_err(|error| transport_error(ureq::Error::from(error)))?;
        Ok(WitnessAnswer::parse(status, &body)?)
    }
}

fn transport_error<E: std::error::Error + 'static>(error: ureq::Error) -> CosignRequestError<E> {
    if matches!(error, ureq::Error::Timeout(_)) {
        return CosignRequestError::TimedOut;
    }
    CosignRequestError::Unreachable(error.into_io())
}

fn certificates(path: &Path) -> Result<Vec<Certificate<'static>>, ClientError> {
    let io = |source: io::Error| ClientError::Io {
        path: path.to_owned(),
        source,
    };
    let no_certificate = |problem| ClientError::NoCertificate {
        path: path.to_owned(),
        problem,
    };
    let mut pem = Vec::new();
    let file = File::open(path).map_err(io)?;
    file.take(AUTHORITIES_BYTES_MAX)
        .read_to_end(&mut pem)
        .map_err(io)?;
    let certificates = eunoe_http::parse_certificates(&pem).map_err(no_certificate)?;
    Ok(certificates)
}
