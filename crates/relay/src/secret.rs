//! Signs webhooks with the symmetric scheme of the Standard Webhooks specification.

use std::path::Path;

use base64::Engine as _;
use base64::engine::general_purpose::{STANDARD, STANDARD_NO_PAD};
use eunoe_cli_common::failure::Failure;
use eunoe_cli_common::files;
use eunoe_types::text_file;
use hmac::{Hmac, KeyInit as _, Mac as _};
use sha2::Sha256;
use zeroize::Zeroizing;

const SECRET_BYTES_MIN: usize = 24;
const FILE_BYTES_MAX: u64 = 4_096;

/// A signing secret.
pub(crate) struct Secret(Hmac<Sha256>);

impl Secret {
    /// Reads a secret. No error quotes the file's content.
    pub(crate) fn read(path: &Path) -> Result<Self, Failure> {
        let saved = Zeroizing::new(files::read_at_most(path, FILE_BYTES_MAX)?);
        Self::parse(&saved).map_err(|problem| Failure::usage(format!("{}: {problem}", path.display())))
    }

    /// Parses the content of a secret's file.
    pub(crate) fn parse(saved: &[u8]) -> Result<Self, &'static str> {
        let text = Zeroizing::new(text_file::normalize(saved));
        // Random bytes may contain line endings, or look like UTF-16, and must stay unchanged.
        let is_text = text.is_ascii() || std::str::from_utf8(saved).is_ok();
        let written = if is_text { text.trim_ascii() } else { saved };
        let key = Zeroizing::new(match written.strip_prefix(b"whsec_") {
            Some(encoded) => {
                // openssl and base64 wrap long lines.
                let mut encoded = Zeroizing::new(encoded.to_vec());
                encoded.retain(|byte| !byte.is_ascii_whitespace());
                let decoded = STANDARD
                    .decode(&*encoded)
                    .or_else(|_| STANDARD_NO_PAD.decode(&*encoded));
                decoded.map_err(|_| "the text after whsec_ is not base64")?
            }
            None => written.to_vec(),
        });
        if key.len() < SECRET_BYTES_MIN {
            return Err("the secret is shorter than 24 bytes");
        }
        let keyed = Hmac::<Sha256>::new_from_slice(&key);
        keyed.map(Self).map_err(|_| "the secret is not a valid HMAC key")
    }

    /// Returns the value of the header `webhook-signature`.
    pub(crate) fn sign(&self, id: &str, time_s: u64, body: &str) -> String {
        let mut mac = self.0.clone();
        mac.update(format!("{id}.{time_s}.").as_bytes());
        mac.update(body.as_bytes());
        format!("v1,{}", STANDARD.encode(mac.finalize().into_bytes()))
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    /// The test vector of the Standard Webhooks reference libraries.
    const KEY: &str = "MfKQ9r8GKYqrTwjUPD8ILPZIo2LaLaSw";
    const SIGNATURE: &str = "v1,g0hM9SsE+OTPJTGt/tmIKtSyZlE3uFJELVlNIOLJ1OE=";

    fn signature(saved: &[u8]) -> String {
        let secret = Secret::parse(saved).unwrap();
        secret.sign(
            "msg_p5jXN8AQM9LWM0D4loKWxJek",
            1_614_265_330,
            r#"{"test": 2432232314}"#,
        )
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
