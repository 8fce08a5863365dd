//! Logging and the panic hook.

use std::panic::PanicHookInfo;

use eunoe_cluster::config::LogConfig;
use tracing::level_filters::LevelFilter;
use tracing_subscriber::filter::Targets;
use tracing_subscriber::layer::SubscriberExt as _;
use tracing_subscriber::util::SubscriberInitExt as _;

/// Logging could not be initialised.
#[derive(Debug, thiserror::Error)]
#[error("logging is already initialised")]
pub struct LogError;

/// Starts logging JSON lines to standard error, and makes a panic abort the process. Call it once per
/// process.
pub fn init(config: &LogConfig) -> Result<(), LogError> {
    tracing_subscriber::registry()
        .with(filter(config.level))
        .with(
            tracing_subscriber::fmt::layer()
                .json()
                .flatten_event(true)
                .with_writer(std::io::stderr),
        )
        .try_init()
        .map_err(|_| LogError)?;
    std::panic::set_hook(Box::new(abort_on_panic));
    Ok(())
}

/// Targets under which openraft logs every attempt to contact an unreachable peer, several lines per second
/// for the whole outage. The peer links already log once when a peer stops responding and once when it
/// recovers.
const PER_ATTEMPT: [&str; 3] = [
    "openraft::replication",
    "openraft::engine::handler::replication_handler",
    "openraft::core::heartbeat",
];

/// Builds the log filter. openraft logs every vote and lost connection at INFO, which only its developers
/// need.
fn filter(level: LevelFilter) -> Targets {
    let unless_debugging = |max_level| {
        if level >= LevelFilter::DEBUG {
            level
        } else {
            level.min(max_level)
        }
    };
    Targets::new()
        .with_default(level)
        .with_target("openraft", unless_debugging(LevelFilter::WARN))
        .with_targets(PER_ATTEMPT.map(|target| (target, unless_debugging(LevelFilter::ERROR))))
        .with_target("opentelemetry", level.min(LevelFilter::WARN))
        // These crates log a key server's responses, including keys and tokens.
        .with_targets(["ureq", "ureq_proto"].map(|target| (target, level.min(LevelFilter::INFO))))
}

/// Aborts the process, which must not keep serving with a broken invariant. The panic message is omitted
/// because it may contain sensitive data.
fn abort_on_panic(panic: &PanicHookInfo<'_>) {
    let (file, line) = panic
        .location()
        .map_or(("unknown", 0), |location| (location.file(), location.line()));
    tracing::error!(file, line, "panic: aborting the process");
    std::process::abort();
}

#[cfg(test)]
mod tests {
    use tracing::Level;

    use super::*;

    #[test]
    fn key_server_responses_are_never_logged() {
        for target in ["ureq::run", "ureq_proto::body", "ureq_proto::util"] {
            assert!(
                !filter(LevelFilter::TRACE).would_enable(target, &Level::DEBUG),
                "{target}"
            );
        }
        assert!(filter(LevelFilter::TRACE).would_enable("eunoe_vault", &Level::TRACE));
    }

    #[test]
    fn peer_connection_attempts_are_logged_only_when_debugging() {
        for target in ["openraft::replication", "openraft::core::heartbeat::worker"] {
            assert!(!filter(LevelFilter::INFO).would_enable(target, &Level::WARN));
            assert!(filter(LevelFilter::INFO).would_enable(target, &Level::ERROR));
            assert!(filter(LevelFilter::DEBUG).would_enable(target, &Level::WARN));
        }
        assert!(filter(LevelFilter::INFO).would_enable("openraft::core::raft_core", &Level::WARN));
    }
}
