//! Converts the errors of the I/O layer into [`NodeError`].

use eunoe_cluster::node_error::NodeError;

use crate::revocation::RevokedFileError;
use crate::serve::ServerFailed;
use crate::telemetry::TelemetryError;
use crate::tls::TlsError;

impl From<TlsError> for NodeError {
    fn from(error: TlsError) -> Self {
        Self::Setup(error.into())
    }
}

impl From<RevokedFileError> for NodeError {
    fn from(error: RevokedFileError) -> Self {
        Self::Setup(error.into())
    }
}

impl From<TelemetryError> for NodeError {
    fn from(error: TelemetryError) -> Self {
        Self::Setup(error.into())
    }
}

impl From<ServerFailed> for NodeError {
    fn from(error: ServerFailed) -> Self {
        Self::Serve(error.into())
    }
}
