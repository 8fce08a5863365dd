//! Signs webhooks with the symmetric scheme of the Standard Webhooks specification.

use std::path::{Path, PathBuf};

use base64::Engine as _;
use base64::engine::general_purpose::{STANDARD, STANDARD_NO_PAD};
use eunoe_cli_common::failure::Failure;
use eunoe_cli_common::files;
use eunoe_cli_common::output::{self, Output};
use eunoe_types::text_file;
use hmac::{Hmac, KeyInit as _, Mac as _};
use sha2::Sha256;
use zeroize::Zeroizing;

const SECRET_BYTES_MIN: usize = 24;
const FILE_BYTES_MAX: u64 = 4_096;
/// The old and the new secret of a rotation.
const SECRETS_MAX: usize = 2;

/// A signing secret.
pub(crate) struct Secret {
    key: Hmac<Sha256>,
    /// The key that the Standard Webhooks libraries derive from a text without `whsec_`, which they also decode.
    decoded: Option<Hmac<Sha256>>,
}

/// Reads the secrets, and warns of each that a receiver may read in two ways.
pub(crate) fn read_all(paths: &[PathBuf], format: Output) -> Result<Vec<Secret>, Failure> {
    if paths.len() > SECRETS_MAX {
        return Err(Failure::usage("--secret-file may be given at most twice"));
    }
    let read = |path: &PathBuf| {
        let secret = Secret::read(path)?;
        if secret.decoded.is_some() {
            let message = format!(
                "{} lacks the prefix whsec_, so a refused request is repeated with a signature for the \
                 base64-decoded secret too; add the prefix if the receiver uses a Standard Webhooks library",
                path.display()
            );
            output::warn(format, &message);
        }
        Ok(secret)
    };
    paths.iter().map(read).collect()
}

/// Returns the value of the header `webhook-signature`.
pub(crate) fn sign(secrets: &[Secret], adds_decoded: bool, id: &str, time_s: u64, body: &str) -> String {
    let keys = secrets.iter().map(|secret| &secret.key);
    let decoded = secrets.iter().filter_map(|secret| secret.decoded.as_ref());
    let signatures = keys.chain(decoded.filter(|_| adds_decoded)).map(|key| {
        let mut mac = key.clone();
        mac.update(format!("{id}.{time_s}.").as_bytes());
        mac.update(body.as_bytes());
        format!("v1,{}", STANDARD.encode(mac.finalize().into_bytes()))
    });
    signatures.collect::<Vec<_>>().join(" ")
}

fn decode(encoded: &[u8]) -> Option<Zeroizing<Vec<u8>>> {
    // openssl and base64 wrap long lines.
    let mut encoded = Zeroizing::new(encoded.to_vec());
    encoded.retain(|byte| !byte.is_ascii_whitespace());
    let decoded = STANDARD
        .decode(&*encoded)
        .or_else(|_| STANDARD_NO_PAD.decode(&*encoded));
    decoded.ok().map(Zeroizing::new)
}

impl Secret {
    /// No error quotes the file's content.
    fn read(path: &Path) -> Result<Self, Failure> {
        let saved = Zeroizing::new(files::read_at_most(path, FILE_BYTES_MAX)?);
        Self::parse(&saved).map_err(|problem| Failure::usage(format!("{}: {problem}", path.display())))
    }

    /// Parses the content of a secret's file.
    pub(crate) fn parse(saved: &[u8]) -> Result<Self, &'static str> {
        let text = Zeroizing::new(text_file::normalize(saved));
        // Random bytes may contain line endings, or look like UTF-16, and must stay unchanged.
        let is_text = text.is_ascii() || std::str::from_utf8(saved).is_ok();
        let written = if is_text { text.trim_ascii() } else { saved };
        let (key, decoded) = match written.strip_prefix(b"whsec_") {
            Some(encoded) => (
                decode(encoded).ok_or("the text after whsec_ is not base64")?,
                None,
            ),
            None => (Zeroizing::new(written.to_vec()), decode(written)),
        };
        if key.len() < SECRET_BYTES_MIN {
            return Err("the secret is shorter than 24 bytes");
        }
        let keyed = |key: &[u8]| Hmac::new_from_slice(key).map_err(|_| "the secret is not a valid HMAC key");
        Ok(Self {
            key: keyed(&key)?,
            decoded: decoded.map(|decoded| keyed(&decoded)).transpose()?,
        })
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    /// The test vector of the Standard Webhooks reference libraries.
    const KEY: &str = "MfKQ9r8GKYqrTwjUPD8ILPZIo2LaLaSw";
    const SIGNATURE: &str = "v1,g0hM9SsE+OTPJTGt/tmIKtSyZlE3uFJELVlNIOLJ1OE=";

    fn header(saved: &[&[u8]], adds_decoded: bool) -> String {
        let secrets = Vec::from_iter(saved.iter().map(|saved| Secret::parse(saved).unwrap()));
        let id = "msg_p5jXN8AQM9LWM0D4loKWxJek";
        let body = r#"{"test": 2432232314}"#;
        sign(&secrets, adds_decoded, id, 1_614_265_330, body)
    }

    fn signature(saved: &[u8]) -> String {
        header(&[saved], false)
    }

    #[test]
    fn base64_without_the_prefix_is_signed_as_written_and_as_the_libraries_read_it() {
        let written = signature(format!("whsec_{}", STANDARD.encode(KEY)).as_bytes());
        assert_eq!(signature(KEY.as_bytes()), written);
        assert_eq!(header(&[KEY.as_bytes()], true), format!("{written} {SIGNATURE}"));
    }

    #[test]
    fn a_rotation_signs_with_both_secrets() {
        let old = format!("whsec_{KEY}");
        let new = b"a secret that is not base64!";
        assert_eq!(
            header(&[old.as_bytes(), new], true),
            format!("{SIGNATURE} {}", signature(new))
        );
        let refusal = read_all(&vec![PathBuf::new(); 3], Output::Text).err().unwrap();
        assert!(refusal.to_string().contains("at most twice"));
    }

    #[test]
    fn the_published_vector_is_reproduced_however_the_secret_was_saved() {
        let windows = format!("\u{feff}whsec_{KEY}\r\n");
        let utf16: Vec<u8> = windows.encode_utf16().flat_map(u16::to_le_bytes).collect();
        let raw = STANDARD.decode(KEY).unwrap();
        for saved in [
            format!("whsec_{KEY}").into_bytes(),
            format!("whsec_{}\n{}\n", &KEY[..16], &KEY[16..]).into_bytes(),
            windows.into_bytes(),
            utf16,
            raw,
        ] {
            assert_eq!(signature(&saved), SIGNATURE);
        }
    }

    #[test]
    fn only_text_loses_its_line_ending() {
        let text = [b'a'; 24];
        assert_eq!(signature(&[text.as_slice(), b"\r\n"].concat()), signature(&text));
        let binary = [0x80_u8; 24];
        assert_ne!(
            signature(&[binary.as_slice(), b"\n"].concat()),
            signature(&binary)
        );
    }

    #[test]
    fn a_short_or_malformed_secret_is_refused() {
        for (saved, cause) in [
            (String::new(), "shorter"),
            (format!("{}\n", "a".repeat(23)), "shorter"),
            (format!("whsec_{}", "a".repeat(28)), "shorter"),
            (format!("whsec_{KEY}!"), "base64"),
        ] {
            let problem = Secret::parse(saved.as_bytes()).err().unwrap();
            assert!(problem.contains(cause), "{problem}");
        }
    }
}
