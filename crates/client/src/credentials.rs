//! The caller's credentials and trusted CAs. Files are reloaded while in use. If a reloaded file is unusable,
//! the previous value stays in effect.

use std::sync::Arc;
use std::time::Duration;

use rustls::pki_types::UnixTime;
use rustls::{AlertDescription, ClientConfig};
use tokio::sync::{Mutex, watch};
use tokio::time::Instant;
use tonic::metadata::AsciiMetadataValue;
use tonic::service::Interceptor;
use tonic::{Request, Status};

use crate::context::{CHAIN, ClientCertificate, Token};
use crate::{ClientError, Context, Pem, certificate, tls};

/// Maximum age of the loaded credentials when a call is made.
pub(crate) const MAX_AGE_FOR_CALL: Duration = Duration::from_secs(5);

/// Maximum age when connecting or after a token was rejected, which forces a reload.
pub(crate) const FORCE_RELOAD: Duration = Duration::ZERO;

/// The credentials that all connections and calls of a client share.
pub(crate) struct Credentials {
    sources: Arc<Sources>,
    current: watch::Sender<LoadedCredentials>,
    read_at: Mutex<Instant>,
}

struct Sources {
    ca: Pem,
    certificate: Option<ClientCertificate>,
    token: Option<Token>,
}

struct LoadedCredentials {
    files: tls::Files,
    config: Arc<ClientConfig>,
    generation: u64,
    bearer: Bearer,
}

impl Sources {
    fn tls(&self) -> Result<tls::Files, ClientError> {
        tls::Files::read(&self.ca, self.certificate.as_ref())
    }

    fn bearer(&self) -> Result<Bearer, ClientError> {
        let Some(token) = &self.token else {
            return Ok(Bearer(None));
        };
        let unusable = |_| ClientError::bad_context("the token is not a valid header value");
        let mut value =
            AsciiMetadataValue::try_from(format!("Bearer {}", token.read()?)).map_err(unusable)?;
        value.set_sensitive(true);
        Ok(Bearer(Some(value)))
    }
}

impl Credentials {
    /// Loads all credentials, and fails if any of them is unusable.
    pub(crate) fn new(context: &Context) -> Result<Arc<Self>, ClientError> {
        if context.certificate.is_none() && context.token.is_none() {
            return Err(ClientError::bad_context(
                "the context has neither a client certificate nor a token",
            ));
        }
        let sources = Sources {
            ca: context.ca.clone(),
            certificate: context.certificate.clone(),
            token: context.token.clone(),
        };
        let files = sources.tls()?;
        let bearer = sources.bearer()?;
        let current = LoadedCredentials {
            config: files.config()?,
            files,
            generation: 0,
            bearer,
        };
        Ok(Arc::new(Self {
            sources: Arc::new(sources),
            current: watch::Sender::new(current),
            read_at: Mutex::new(Instant::now()),
        }))
    }

    /// Reloads the files if they were last read more than `age` ago. A certificate that does not match its
    /// key, for example between two writes, is treated like a corrupt one: the previous pair stays in effect
    /// until the files match.
    pub(crate) async fn refresh(&self, age: Duration) {
        let mut read_at = self.read_at.lock().await;
        if read_at.elapsed() < age {
            return;
        }
        let sources = Arc::clone(&self.sources);
        let read = tokio::task::spawn_blocking(move || (sources.tls(), sources.bearer()));
        // The task fails only when the runtime is shutting down.
        let Ok((files, bearer)) = read.await else {
            return;
        };
        *read_at = Instant::now();
        self.current.send_modify(|current| {
            if let Ok(files) = files
                && files != current.files
                && let Ok(config) = files.config()
            {
                current.files = files;
                current.config = config;
                current.generation += 1;
            }
            if let Ok(bearer) = bearer {
                current.bearer = bearer;
            }
        });
    }

    /// Adds a diagnosis of the caller's certificate to a connection failure. `refusal` is the alert with which
    /// the node refused the handshake.
    pub(crate) async fn explain(
        &self,
        failure: ClientError,
        refusal: Option<AlertDescription>,
    ) -> ClientError {
        if refusal.is_some() {
            // The certificate may have been replaced in the meantime.
            self.refresh(FORCE_RELOAD).await;
        }
        let name = self.sources.certificate.as_ref().map(|own| own.cert.name(CHAIN));
        let validity_error = self.current.borrow().files.validity_error(UnixTime::now());
        certificate::explain(failure, &name.unwrap_or_default(), validity_error, refusal)
    }

    /// Returns the TLS configuration for the next handshake.
    pub(crate) fn config(&self) -> Arc<ClientConfig> {
        Arc::clone(&self.current.borrow().config)
    }

    /// Returns a counter that increases whenever the TLS configuration changes.
    pub(crate) fn generation(&self) -> u64 {
        self.current.borrow().generation
    }

    /// Returns the bearer token for the next call.
    pub(crate) fn bearer(&self) -> Bearer {
        self.current.borrow().bearer.clone()
    }
}

/// Adds the token to every call. The value is marked sensitive, so `Debug` hides it and HTTP/2 does not index
/// it.
#[derive(Clone, PartialEq)]
pub(crate) struct Bearer(Option<AsciiMetadataValue>);

impl Interceptor for Bearer {
    fn call(&mut self, mut request: Request<()>) -> Result<Request<()>, Status> {
        if let Some(value) = &self.0 {
            request.metadata_mut().insert("authorization", value.clone());
        }
        Ok(request)
    }
}
