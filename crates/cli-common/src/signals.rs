//! The signals that ask a long-running command to stop.

use std::future::poll_fn;
use std::task::Poll;

use tokio::signal::unix::{Signal, SignalKind, signal};

use crate::failure::Failure;

/// Once this is created, its signals no longer end the process by themselves.
pub struct StopSignals(Vec<Signal>);

impl StopSignals {
    /// Listens for SIGTERM and SIGINT, and for SIGHUP and SIGQUIT unless they are ignored, as under `nohup`.
    pub fn new() -> Result<Self, Failure> {
        let optional = [SignalKind::hangup(), SignalKind::quit()]
            .into_iter()
            .filter(|kind| !is_ignored(*kind));
        Self::of(
            [SignalKind::terminate(), SignalKind::interrupt()]
                .into_iter()
                .chain(optional),
        )
    }

    /// Listens for SIGTERM and SIGINT. SIGHUP, which asks other services to reload their files, has no effect.
    pub fn of_service() -> Result<Self, Failure> {
        // A handler stays installed after its listener is dropped.
        Self::of([SignalKind::hangup()])?;
        Self::of([SignalKind::terminate(), SignalKind::interrupt()])
    }

    fn of(kinds: impl IntoIterator<Item = SignalKind>) -> Result<Self, Failure> {
        let signals: Result<_, _> = kinds.into_iter().map(signal).collect();
        signals
            .map(Self)
            .map_err(|error| Failure::io("listen for signals", &error))
    }

    /// Waits for any of the signals.
    pub async fn next(&mut self) {
        poll_fn(|context| {
            match self
                .0
                .iter_mut()
                .any(|signal| signal.poll_recv(context).is_ready())
            {
                true => Poll::Ready(()),
                false => Poll::Pending,
            }
        })
        .await;
    }
}

fn is_ignored(kind: SignalKind) -> bool {
    let status = std::fs::read_to_string("/proc/self/status").unwrap_or_default();
    let mask = status.lines().find_map(|line| line.strip_prefix("SigIgn:"));
    let mask = mask.and_then(|mask| u64::from_str_radix(mask.trim(), 16).ok());
    mask.is_some_and(|mask| mask >> (kind.as_raw_value() - 1) & 1 == 1)
}
