//! Diagnoses connection failures caused by the client's own certificate.

use prost_types::Timestamp;
use rustls::client::verify_server_cert_signed_by_trust_anchor;
use rustls::pki_types::{CertificateDer, UnixTime};
use rustls::server::ParsedCertificate;
use rustls::{AlertDescription, CertificateError, RootCertStore};

use crate::ClientError;

/// The reason why a certificate is outside its validity period.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum ValidityError {
    /// The certificate expired at this time.
    Expired(UnixTime),
    /// The certificate becomes valid at this time.
    NotYetValid(UnixTime),
}

impl ValidityError {
    /// Returns `None` if the certificate is valid at `time` or cannot be parsed.
    pub(crate) fn of(certificate: &CertificateDer<'_>, time: UnixTime) -> Option<Self> {
        let parsed = ParsedCertificate::try_from(certificate).ok()?;
        // Verification always fails with an empty trust store, but the validity period is checked first.
        let empty_roots = RootCertStore::empty();
        let verification = verify_server_cert_signed_by_trust_anchor(&parsed, &empty_roots, &[], time, &[]);
        let Err(rustls::Error::InvalidCertificate(problem)) = verification else {
            return None;
        };
        if let CertificateError::ExpiredContext { not_after, .. } = problem {
            return Some(Self::Expired(not_after));
        }
        if let CertificateError::NotValidYetContext { not_before, .. } = problem {
            return Some(Self::NotYetValid(not_before));
        }
        None
    }

    fn reason(self) -> &'static str {
        match self {
            Self::Expired(_) => "CERTIFICATE_EXPIRED",
            Self::NotYetValid(_) => "CERTIFICATE_NOT_YET_VALID",
        }
    }

    fn describe(self, certificate: &str) -> String {
        match self {
            Self::Expired(at) => format!("{certificate} expired on {}", date(at)),
            Self::NotYetValid(at) => format!("{certificate} is not valid before {}", date(at)),
        }
    }
}

fn date(time: UnixTime) -> Timestamp {
    Timestamp {
        seconds: i64::try_from(time.as_secs()).unwrap_or(i64::MAX),
        nanos: 0,
    }
}

/// Adds a certificate diagnosis to a connection failure. `certificate` is the certificate's display name,
/// `validity_error` is its problem according to the local clock, and `refusal` is the node's alert. Either
/// clock may be wrong, so an expiry is final only if both agree.
pub(crate) fn explain(
    failure: ClientError,
    certificate: &str,
    validity_error: Option<ValidityError>,
    refusal: Option<AlertDescription>,
) -> ClientError {
    match (validity_error, refusal) {
        (Some(validity_error), Some(AlertDescription::CertificateExpired)) => {
            ClientError::bad_certificate(validity_error.reason(), validity_error.describe(certificate))
        }
        (_, Some(alert)) => refused(certificate, alert).unwrap_or(failure),
        (Some(validity_error), None) => {
            failure.with_cause(validity_error.reason(), &validity_error.describe(certificate))
        }
        (None, None) => failure,
    }
}

/// Returns the error for an alert that concerns the client's certificate.
#[expect(clippy::wildcard_enum_match_arm, reason = "the library may add alerts")]
fn refused(certificate: &str, alert: AlertDescription) -> Option<ClientError> {
    let (reason, cause) = match alert {
        AlertDescription::CertificateRequired => {
            let message =
                "the node requires a client certificate, because it has no `[identity.oidc]` for tokens";
            return Some(ClientError::refused_certificate(
                "CERTIFICATE_REQUIRED",
                message.to_owned(),
            ));
        }
        AlertDescription::CertificateRevoked => ("KEY_REVOKED", "its key is revoked"),
        AlertDescription::CertificateExpired => (
            "CERTIFICATE_EXPIRED",
            "it is not currently valid, except by this machine's clock; compare the clocks, and check the \
             certificates in its chain",
        ),
        AlertDescription::UnknownCA | AlertDescription::DecryptError => (
            "CERTIFICATE_UNTRUSTED",
            "it does not chain to an authority that the node trusts; if an intermediate issued it, append that \
             to the file",
        ),
        AlertDescription::AccessDenied => (
            "CERTIFICATE_IDENTITY",
            "it must have exactly one URI, spiffe://REALM/tenant/TENANT/role/ROLE, with this cluster's realm, and a \
             role and tenant that its authority may certify",
        ),
        AlertDescription::UnsupportedCertificate => (
            "CERTIFICATE_UNUSABLE",
            "it lacks the extended key usage clientAuth",
        ),
        AlertDescription::BadCertificate | AlertDescription::CertificateUnknown => (
            "CERTIFICATE_UNUSABLE",
            "it is malformed, is an authority's, or has an unsupported extension",
        ),
        _ => return None,
    };
    Some(ClientError::refused_certificate(
        reason,
        format!("the node refused {certificate}: {cause}"),
    ))
}

#[cfg(test)]
mod tests {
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
        let validity_error = |seconds| ValidityError::of(certificate.der(), at(seconds));
        let not_before = 978_307_200;
        let not_after = 1_009_843_200;
        assert_eq!(
            validity_error(not_before - 1),
            Some(ValidityError::NotYetValid(at(not_before)))
        );
        assert_eq!(
            (validity_error(not_before), validity_error(not_after)),
            (None, None)
        );
        assert_eq!(
            validity_error(not_after + 1),
            Some(ValidityError::Expired(at(not_after)))
        );
    }

    #[test]
    fn retries_stop_only_if_both_clocks_reject_the_certificate() {
        let expired = Some(ValidityError::Expired(at(0)));
        let explained = |validity_error, is_refused: bool| {
            let refusal = is_refused.then_some(AlertDescription::CertificateExpired);
            let lost = ClientError::interrupted("the node disconnected");
            explain(lost, "the client certificate own.pem", validity_error, refusal)
        };
        let both = explained(expired, true);
        assert_eq!(
            (both.code, both.retry, both.outcome),
            (ErrorCode::Unauthenticated, Retry::Never, Outcome::NoEffect)
        );
        assert_eq!(
            both.to_string(),
            "CERTIFICATE_EXPIRED: the client certificate own.pem expired on 1970-01-01T00:00:00Z"
        );
        // The node may have disconnected for another reason, after receiving the call.
        let local_only = explained(expired, false);
        assert_eq!(
            (local_only.reason.as_ref(), local_only.retry, local_only.outcome),
            ("CERTIFICATE_EXPIRED", Retry::SameRequestId, Outcome::Unknown)
        );
        assert!(
            local_only.message().ends_with("; the node disconnected"),
            "{local_only}"
        );
        // Another node's clock may be right.
        let remote_only = explained(None, true);
        assert_eq!(remote_only.retry, Retry::OtherNode);
        assert!(
            remote_only.message().contains("compare the clocks"),
            "{remote_only}"
        );
        assert_eq!(explained(None, false).reason, "INTERRUPTED");
    }
}
