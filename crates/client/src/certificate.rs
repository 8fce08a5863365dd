//! Diagnoses connection failures caused by the client's own certificate. In TLS 1.3 the client completes the
//! handshake before the node has validated its certificate, so a rejection looks like a lost connection.

use prost_types::Timestamp;
use rustls::client::verify_server_cert_signed_by_trust_anchor;
use rustls::pki_types::{CertificateDer, UnixTime};
use rustls::server::ParsedCertificate;
use rustls::{AlertDescription, CertificateError, RootCertStore};

use crate::ClientError;

/// The reason why a certificate is outside its validity period.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Lapse {
    /// The certificate expired at this time.
    Ended(UnixTime),
    /// The certificate becomes valid at this time.
    NotBegun(UnixTime),
}

impl Lapse {
    /// Returns `None` if the certificate is valid at `time` or cannot be parsed.
    pub(crate) fn of(certificate: &CertificateDer<'_>, time: UnixTime) -> Option<Self> {
        let parsed = ParsedCertificate::try_from(certificate).ok()?;
        // Verification always fails with an empty trust store, but the validity period is checked first.
        let nobody = RootCertStore::empty();
        let judged = verify_server_cert_signed_by_trust_anchor(&parsed, &nobody, &[], time, &[]);
        let Err(rustls::Error::InvalidCertificate(problem)) = judged else {
            return None;
        };
        if let CertificateError::ExpiredContext { not_after, .. } = problem {
            return Some(Self::Ended(not_after));
        }
        if let CertificateError::NotValidYetContext { not_before, .. } = problem {
            return Some(Self::NotBegun(not_before));
        }
        None
    }

    fn reason(self) -> &'static str {
        match self {
            Self::Ended(_) => "CERTIFICATE_EXPIRED",
            Self::NotBegun(_) => "CERTIFICATE_NOT_YET_VALID",
        }
    }

    fn describe(self, certificate: &str) -> String {
        match self {
            Self::Ended(at) => format!("{certificate} expired on {}", date(at)),
            Self::NotBegun(at) => format!("{certificate} is not valid before {}", date(at)),
        }
    }
}

fn date(time: UnixTime) -> Timestamp {
    Timestamp {
        seconds: i64::try_from(time.as_secs()).unwrap_or(i64::MAX),
        nanos: 0,
    }
}

/// Returns whether a node rejected the client's certificate because of its validity period. TLS uses the same
/// alert for "expired" and "not yet valid".
pub(crate) fn is_refused(error: &(dyn std::error::Error + 'static)) -> bool {
    // The HTTP/2 layer preserves an error's message but not its type.
    let said = rustls::Error::AlertReceived(AlertDescription::CertificateExpired).to_string();
    std::iter::successors(Some(error), |cause| cause.source()).any(|cause| cause.to_string().contains(&said))
}

/// Adds a certificate diagnosis to a connection failure. `certificate` is the certificate's display name,
/// `validity_error` is its problem according to the local clock, and `is_refused` is whether the node
/// rejected it. Either clock may be wrong, so retries stop only if both agree.
pub(crate) fn explain(
    failure: ClientError,
    certificate: &str,
    lapse: Option<Lapse>,
    is_refused: bool,
) -> ClientError {
    match (lapse, is_refused) {
        (None, false) => failure,
        (Some(lapse), false) => failure.because(lapse.reason(), &lapse.describe(certificate)),
        (Some(lapse), true) => ClientError::bad_certificate(lapse.reason(), lapse.describe(certificate)),
        (None, true) => ClientError::doubted_certificate(format!(
            "a node rejects {certificate} as not currently valid, but it is valid by this machine's clock: \
             compare the clocks, and check the certificates in its chain"
        )),
    }
}

#[cfg(test)]
mod tests {
    use std::io;
    use std::time::Duration;

    use eunoe_types::{ErrorCode, Outcome, Retry};
    use rcgen::{CertificateParams, KeyPair, date_time_ymd};

    use super::*;

    fn at(seconds: u64) -> UnixTime {
        UnixTime::since_unix_epoch(Duration::from_secs(seconds))
    }

    #[test]
    fn a_certificate_is_valid_from_its_first_second_to_its_last() {
        let mut params = CertificateParams::new(vec!["localhost".to_owned()]).unwrap();
        params.not_before = date_time_ymd(2001, 1, 1);
        params.not_after = date_time_ymd(2002, 1, 1);
        let certificate = params.self_signed(&KeyPair::generate().unwrap()).unwrap();
        let lapse = |seconds| Lapse::of(certificate.der(), at(seconds));
        let (begins, ends) = (978_307_200, 1_009_843_200);
        assert_eq!(lapse(begins - 1), Some(Lapse::NotBegun(at(begins))));
        assert_eq!((lapse(begins), lapse(ends)), (None, None));
        assert_eq!(lapse(ends + 1), Some(Lapse::Ended(at(ends))));
    }

    #[test]
    fn a_node_that_refuses_the_dates_is_heard_through_other_errors() {
        let heard = |alert| {
            let words = rustls::Error::AlertReceived(alert).to_string();
            let mut status = tonic::Status::unknown("the connection was lost");
            status.set_source(std::sync::Arc::new(io::Error::other(words)));
            is_refused(&status)
        };
        assert!(heard(AlertDescription::CertificateExpired));
        assert!(!heard(AlertDescription::AccessDenied));
    }

    #[test]
    fn only_a_certificate_that_both_clocks_refuse_ends_the_attempts() {
        let ended = Some(Lapse::Ended(at(0)));
        let explained = |lapse, is_refused| {
            let lost = ClientError::interrupted("the node disconnected");
            explain(lost, "the client certificate own.pem", lapse, is_refused)
        };
        let both = explained(ended, true);
        assert_eq!(
            (both.code, both.retry, both.outcome),
            (ErrorCode::Unauthenticated, Retry::Never, Outcome::NoEffect)
        );
        assert_eq!(
            both.to_string(),
            "CERTIFICATE_EXPIRED: the client certificate own.pem expired on 1970-01-01T00:00:00Z"
        );
        // The node may have disconnected for another reason, after receiving the call.
        let here = explained(ended, false);
        assert_eq!(
            (here.reason.as_ref(), here.retry, here.outcome),
            ("CERTIFICATE_EXPIRED", Retry::SameRequestId, Outcome::Unknown)
        );
        assert!(here.message().ends_with("; the node disconnected"), "{here}");
        // Another node's clock may be right.
        let there = explained(None, true);
        assert_eq!(there.retry, Retry::OtherNode);
        assert!(there.message().contains("compare the clocks"), "{there}");
        assert_eq!(explained(None, false).reason, "INTERRUPTED");
    }
}
