//! Decides which peer may call, and for which group.

use eunoe_cluster::identity::directory::PeerDirectory;
use eunoe_cluster::identity::peer::PeerIdentity;
use eunoe_types::GroupId;
use tonic::service::Interceptor;
use tonic::{Request, Status};

use super::status;
use crate::tls::Authenticated;

/// Rejects callers that are not admitted. It checks every request, because the handshake may have been long
/// ago.
#[derive(Clone, Debug)]
pub struct AdmittedOnly(pub(super) PeerDirectory);

impl Interceptor for AdmittedOnly {
    fn call(&mut self, request: Request<()>) -> Result<Request<()>, Status> {
        let peer = identity(&request)?;
        if self.0.admits(&peer) {
            Ok(request)
        } else {
            Err(status::not_admitted(self.0.was_removed(&peer)))
        }
    }
}

pub(super) fn identity<T>(request: &Request<T>) -> Result<PeerIdentity, Status> {
    authenticated(request).map(|authenticated| authenticated.identity)
}

pub(super) fn suspended() -> Status {
    Status::permission_denied("the node is suspended")
}

pub(super) fn recovery_holder() -> Status {
    Status::permission_denied("the node is a recovery holder")
}

/// Rejects a suspended node and a recovery holder in every group except the control group.
pub(super) fn authorise_group(
    directory: &PeerDirectory,
    peer: &PeerIdentity,
    group: GroupId,
) -> Result<(), Status> {
    if directory.admits_to(peer, group) {
        Ok(())
    } else if directory.is_recovery_holder(peer.node) {
        Err(recovery_holder())
    } else {
        Err(suspended())
    }
}

pub(super) fn authenticated<T>(request: &Request<T>) -> Result<&Authenticated<PeerIdentity>, Status> {
    // This is missing only if the service runs on the wrong listener.
    let authenticated = request.extensions().get();
    authenticated.ok_or_else(|| Status::unauthenticated("the caller is not a node"))
}
