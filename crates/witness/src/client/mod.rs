//! The client that requests cosignatures from a witness.

mod error;
mod http;
mod url;

use std::path::Path;
use std::sync::atomic::{AtomicU64, Ordering};

use eunoe_evidence::merkle::Hash;
use eunoe_evidence::{
    AddCheckpoint, SignatureLine, SignatureType, SignedCheckpoint, VerifierKey, WitnessAnswer,
};

use http::Http;

pub use error::{ClientError, CosignRequestError};
pub use url::{WitnessUrl, WitnessUrlError};

/// A witness's signature line for a checkpoint, verified against the witness's key.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Cosignature {
    /// The line to add to the checkpoint.
    pub line: SignatureLine,
    /// The witness's timestamp, in seconds since the Unix epoch.
    pub time_s: u64,
}

/// A client for one remote witness.
pub struct WitnessClient {
    http: Http,
    key: VerifierKey,
    /// The witness's last known tree size, so that one request is usually enough. It is only a hint.
    size: AtomicU64,
}

impl WitnessClient {
    /// Creates a client for the witness at `url` with this key, without connecting. `authorities` is a PEM
    /// file of CA certificates, such as the system's, for verifying an HTTPS witness. Trust in a cosignature
    /// depends only on the key.
    pub fn new(url: &WitnessUrl, key: VerifierKey, authorities: Option<&Path>) -> Result<Self, ClientError> {
        if key.signature_type() != SignatureType::Cosignature {
            return Err(ClientError::NotACosigner);
        }
        Ok(Self {
            http: Http::new(url, authorities)?,
            key,
            size: AtomicU64::new(0),
        })
    }

    /// The key that verifies the witness's cosignatures.
    pub fn key(&self) -> &VerifierKey {
        &self.key
    }

    /// Requests a cosignature on a checkpoint that the log has signed. `prove(old, new)` returns the
    /// consistency proof between two sizes of the log, which is empty if there is nothing to prove
    /// ([`eunoe_evidence::prove_consistency`]).
    ///
    /// Blocks for at most two exchanges of ten seconds each. The second is needed if the witness's size has
    /// changed since the last call.
    ///
    /// ```no_run
    /// use eunoe_evidence::{SignedCheckpoint, VerifierKey, prove_consistency};
    /// use eunoe_witness::{WitnessClient, WitnessUrl};
    ///
    /// # fn example(
    /// #     mut signed: SignedCheckpoint, leaves: &[eunoe_evidence::merkle::Hash], vkey: &str,
    /// # ) -> Result<(), Box<dyn std::error::Error>> {
    /// let url = WitnessUrl::new("http://witness.example:7480")?;
    /// let witness = WitnessClient::new(&url, VerifierKey::parse(vkey)?, None)?;
    /// let cosignature = witness.request_cosignature(&signed, |old, new| prove_consistency(leaves, old, new))?;
    /// signed.add(cosignature.line)?;
    /// # Ok(())
    /// # }
    /// ```
    pub fn request_cosignature<E: std::error::Error + 'static>(
        &self,
        checkpoint: &SignedCheckpoint,
        mut prove: impl FnMut(u64, u64) -> Result<Vec<Hash>, E>,
    ) -> Result<Cosignature, CosignRequestError<E>> {
        let size = checkpoint.checkpoint().size();
        let mut request_from = |old| {
            let proof = prove(old, size).map_err(CosignRequestError::Prove)?;
            let request =
                AddCheckpoint::new(old, proof, checkpoint.clone()).map_err(CosignRequestError::Request)?;
            self.http.exchange(&request)
        };
        let mut old_size = self.size.load(Ordering::Relaxed).min(size);
        let mut answer = request_from(old_size)?;
        if let WitnessAnswer::Conflict { size: witness_size } = answer {
            if witness_size > size {
                return Err(CosignRequestError::Ahead(witness_size));
            }
            if witness_size != old_size {
                old_size = witness_size;
                answer = request_from(witness_size)?;
            }
        }
        match answer {
            WitnessAnswer::Cosigned(lines) => {
                let cosignature = self
                    .find_valid(checkpoint, lines)
                    .ok_or(CosignRequestError::NotCosigned)?;
                self.size.store(size, Ordering::Relaxed);
                Ok(cosignature)
            }
            WitnessAnswer::Conflict { size: witness_size } if witness_size == old_size => {
                Err(CosignRequestError::Contradicted(witness_size))
            }
            WitnessAnswer::Conflict { size: witness_size } => Err(CosignRequestError::Moved(witness_size)),
            refusal @ (WitnessAnswer::BadRequest
            | WitnessAnswer::Forbidden
            | WitnessAnswer::NotFound
            | WitnessAnswer::Unprocessable) => Err(CosignRequestError::Refused(refusal.status())),
        }
    }

    /// Finds the line of a response that is a valid cosignature from the witness's key.
    fn find_valid(&self, checkpoint: &SignedCheckpoint, lines: Vec<SignatureLine>) -> Option<Cosignature> {
        let text = checkpoint.note().text();
        lines.into_iter().find_map(|line| {
            let matches_key = (line.name(), line.id()) == (self.key.name(), self.key.id());
            let time_s = self.key.verify(text, line.signature()).ok().flatten()?;
            matches_key.then_some(Cosignature { line, time_s })
        })
    }
}
