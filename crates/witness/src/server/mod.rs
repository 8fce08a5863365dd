//! Serves a witness over plain HTTP: `POST /add-checkpoint` as specified by tlog-witness, and `GET /key`.

mod listener;

use std::io;
use std::sync::Arc;
use std::time::{Duration, SystemTime, UNIX_EPOCH};

use axum::Router;
use axum::body::Bytes;
use axum::extract::{DefaultBodyLimit, State};
use axum::http::StatusCode;
use axum::http::header::CONTENT_TYPE;
use axum::response::{IntoResponse as _, Response};
use axum::routing::{get, post};
use eunoe_evidence::{
    ADD_CHECKPOINT_BYTES_MAX, AddCheckpoint, Refusal, SIZE_CONTENT_TYPE, SignatureLine, WitnessAnswer,
};
use tokio::net::TcpListener;
use tokio::sync::{Mutex, watch};
use tokio::time::sleep;

use crate::store::{Fork, Outcome, WitnessStore, WitnessStoreError};
pub use listener::BoundedListener;

const TEXT: &str = "text/plain; charset=utf-8";
/// How long in-flight requests may run after shutdown starts.
const GRACE: Duration = Duration::from_secs(5);

/// Why a witness stopped before shutdown was requested.
#[derive(Debug, thiserror::Error)]
pub enum ServeError {
    /// The state store failed.
    #[error(transparent)]
    Store(#[from] WitnessStoreError),
    /// The listener failed.
    #[error("the listener failed: {0}")]
    Listener(#[from] io::Error),
}

type ForkCallback = Arc<dyn Fn(&Fork) + Send + Sync>;

#[derive(Clone)]
struct ServerState {
    /// One lock for all logs, so that reading a head, deciding and writing the next head are atomic.
    store: Arc<Mutex<WitnessStore>>,
    key: Arc<str>,
    on_fork: ForkCallback,
    failed: Arc<watch::Sender<Option<WitnessStoreError>>>,
}

/// Serves a witness until `shutdown` completes or its store fails. `on_fork` is called once for each log that
/// forks.
pub async fn serve(
    listener: TcpListener,
    store: WitnessStore,
    on_fork: impl Fn(&Fork) + Send + Sync + 'static,
    shutdown: impl Future<Output = ()> + Send + 'static,
) -> Result<(), ServeError> {
    let (failed, mut failure) = watch::channel(None);
    let state = ServerState {
        key: format!("{}\n", store.verifier()).into(),
        store: Arc::new(Mutex::new(store)),
        on_fork: Arc::new(on_fork),
        failed: Arc::new(failed),
    };
    let router = Router::new()
        .route("/add-checkpoint", post(add_checkpoint))
        .route("/key", get(key))
        .layer(DefaultBodyLimit::max(ADD_CHECKPOINT_BYTES_MAX))
        .with_state(state.clone());
    let (shutdown_tx, shutdown_rx) = tokio::sync::oneshot::channel();
    let signal = async move {
        tokio::select! {
            () = shutdown => {}
            _ = failure.changed() => {}
        }
        let _ = shutdown_tx.send(());
    };
    let served = axum::serve(BoundedListener::new(listener), router).with_graceful_shutdown(signal);
    tokio::select! {
        result = served.into_future() => result?,
        () = async { let _ = shutdown_rx.await; sleep(GRACE).await } => {}
    }
    // Wait for any write in progress to finish.
    drop(state.store.lock().await);
    match state.failed.send_replace(None) {
        Some(error) => Err(error.into()),
        None => Ok(()),
    }
}

async fn key(State(state): State<ServerState>) -> Response {
    ([(CONTENT_TYPE, TEXT)], state.key.to_string()).into_response()
}

async fn add_checkpoint(State(state): State<ServerState>, body: Bytes) -> Response {
    let request = match AddCheckpoint::parse(&body) {
        Ok(request) => request,
        Err(error) => return (StatusCode::BAD_REQUEST, format!("{error}\n")).into_response(),
    };
    let mut store = Arc::clone(&state.store).lock_owned().await;
    // The task runs to completion and holds the lock even if the caller disconnects.
    let outcome = tokio::task::spawn_blocking(move || store.decide(&request, now_s())).await;
    match outcome {
        Ok(Ok(Outcome::Cosigned(line))) => cosigned(line),
        Ok(Ok(Outcome::TooLarge)) => StatusCode::PAYLOAD_TOO_LARGE.into_response(),
        Ok(Ok(Outcome::Refused { refusal, fork })) => {
            if let Some(fork) = fork {
                (state.on_fork)(&fork);
            }
            refused(&refusal)
        }
        Ok(Err(error)) => failed(&state, error),
        // The task did not finish normally, so the state on disk is unknown.
        Err(_) => failed(&state, WitnessStoreError::Stopped),
    }
}

/// Shuts down the witness. Only the first error is kept, because later ones merely report that there was one.
fn failed(state: &ServerState, error: WitnessStoreError) -> Response {
    state.failed.send_if_modified(|failed| {
        let is_first = failed.is_none();
        if is_first {
            *failed = Some(error);
        }
        is_first
    });
    StatusCode::INTERNAL_SERVER_ERROR.into_response()
}

fn cosigned(line: SignatureLine) -> Response {
    let answer = WitnessAnswer::Cosigned(vec![line]);
    ([(CONTENT_TYPE, TEXT)], answer.body()).into_response()
}

fn refused(refusal: &Refusal) -> Response {
    let Some(answer) = refusal.answer() else {
        return StatusCode::INTERNAL_SERVER_ERROR.into_response();
    };
    let status = StatusCode::from_u16(answer.status()).unwrap_or(StatusCode::INTERNAL_SERVER_ERROR);
    match answer {
        WitnessAnswer::Conflict { .. } => {
            (status, [(CONTENT_TYPE, SIZE_CONTENT_TYPE)], answer.body()).into_response()
        }
        // The body is for humans; programs need only the status.
        WitnessAnswer::Cosigned(_)
        | WitnessAnswer::BadRequest
        | WitnessAnswer::Forbidden
        | WitnessAnswer::NotFound
        | WitnessAnswer::Unprocessable => (status, format!("{refusal}\n")).into_response(),
    }
}

/// Returns seconds since the Unix epoch. An earlier clock gives a time that the witness refuses to sign.
fn now_s() -> u64 {
    let since = SystemTime::now().duration_since(UNIX_EPOCH);
    since.map_or(u64::MAX, |time| time.as_secs())
}
