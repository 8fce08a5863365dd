//! Reads the certificates or the private key of a PEM file. No error quotes the file.

use rustls_pki_types::pem::PemObject as _;
use rustls_pki_types::{CertificateDer, PrivateKeyDer};

use crate::text_file;

/// Why a file cannot be used. It completes a sentence that starts with the file's name.
#[derive(Clone, Copy, Debug, PartialEq, Eq, thiserror::Error)]
pub enum PemError {
    /// The file has no certificate.
    #[error("contains no certificate in PEM")]
    NoCertificate,
    /// A certificate cannot be read.
    #[error(
        "has a certificate that is not plain PEM: start its BEGIN and END lines in the first column, or convert it with \
         `openssl x509`"
    )]
    Damaged,
    /// The file has no key that can be read.
    #[error("contains no unencrypted private key in PEM: convert it with `openssl pkey -in OLD -out NEW`")]
    NoKey,
}

/// Returns all certificates of a file. It may also contain their key.
pub fn certificates(file: &[u8]) -> Result<Vec<CertificateDer<'static>>, PemError> {
    const LABEL_END: &[u8] = b"CERTIFICATE-----";
    let text = text_file::normalize(file);
    let found: Result<Vec<_>, _> = CertificateDer::pem_slice_iter(&text).collect();
    // The library passes over a block that it does not recognise, and its authority would silently not be trusted.
    let markers = text
        .windows(LABEL_END.len())
        .filter(|it| *it == LABEL_END)
        .count();
    match found {
        _ if markers == 0 => Err(PemError::NoCertificate),
        Ok(found) if markers == 2 * found.len() => Ok(found),
        Ok(_) | Err(_) => Err(PemError::Damaged),
    }
}

/// Returns the first private key of a file. It may also contain certificates.
pub fn private_key(file: &[u8]) -> Result<PrivateKeyDer<'static>, PemError> {
    PrivateKeyDer::from_pem_slice(&text_file::normalize(file)).map_err(|_| PemError::NoKey)
}

#[cfg(test)]
mod tests {
    use super::*;

    fn block(label: &str, body: &str) -> String {
        format!("-----BEGIN {label}-----\n{body}\n-----END {label}-----\n")
    }

    #[test]
    fn a_file_gives_all_its_certificates_or_none() {
        let first = block("CERTIFICATE", "QUJD");
        let second = block("CERTIFICATE", "RA==");
        let key = block("PRIVATE KEY", "S0VZ");
        let count = |file: String| certificates(file.as_bytes()).map(|found| found.len());
        for saved in [
            format!("\u{feff}{first}\u{feff}{second}").replace('\n', "\r\n"),
            format!("subject=CN = a\n{first}{key}Bag Attributes\n{second}# end"),
        ] {
            assert_eq!(count(saved), Ok(2));
        }
        for saved in [
            format!("{}{second}", first.trim_end()),
            format!("{first}  {}", second.replace('\n', "\n  ")),
            format!("{first}{}", block("TRUSTED CERTIFICATE", "RA==")),
            format!("{first}{}", &second[..30]),
            first.replace('\n', "\\n"),
        ] {
            assert_eq!(count(saved), Err(PemError::Damaged));
        }
        assert_eq!(count(key), Err(PemError::NoCertificate));
    }

    #[test]
    fn an_encrypted_key_is_refused() {
        let legacy = "Proc-Type: 4,ENCRYPTED\nDEK-Info: AES-256-CBC,00\n\nS0VZ";
        for file in [
            block("ENCRYPTED PRIVATE KEY", "S0VZ"),
            block("RSA PRIVATE KEY", legacy),
        ] {
            assert_eq!(private_key(file.as_bytes()).err(), Some(PemError::NoKey));
        }
    }
}
