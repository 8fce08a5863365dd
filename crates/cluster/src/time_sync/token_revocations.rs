//! Deletes the revocations of tokens once they have ended, so that nothing derived from a subject is kept
//! permanently.

use eunoe_core::control::{Command, RevocationCommand};

use crate::groups::Groups;
use crate::identity::revocations::{Revocations, Revoked};

/// One round on the control group's leader.
pub(crate) async fn delete_ended(groups: &Groups, revocations: &Revocations) {
    let Some(end) = revocations.read(Revoked::first_end) else {
        return;
    };
    let now = groups.clock().end_of_wait();
    if end <= now {
        let command = Command::Revocation(RevocationCommand::Expire(now));
        let _repeated_in_the_next_round = groups.propose_control(command.encode().into()).await;
    }
}
