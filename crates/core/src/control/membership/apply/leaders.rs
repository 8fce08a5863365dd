//! Records where operators want the leaders.

use eunoe_types::{Fault, limits};

use crate::control::membership::leaders::{LeaderChoice, LeaderCommand, leader_choice};
use crate::control::query::node;
use crate::control::reply::{Answer, Rejection, Reply};
use crate::{Capability, Txn};

pub(crate) fn apply(txn: &mut Txn<'_>, command: &LeaderCommand) -> Result<Answer, Fault> {
    if !Capability::LeaderChoice.is_enabled(txn)? {
        return Ok(Err(Rejection::WrongVersion));
    }
    let choice = match command {
        LeaderCommand::SetSite(new) => LeaderChoice {
            site: new.site.clone(),
            pins: Vec::new(),
        },
        LeaderCommand::Pin(pin) => {
            // The limit on the group keeps the row within its own limit.
            if pin.group.0 > limits::DATA_GROUPS_MAX || node(txn, pin.node)?.is_none() {
                return Ok(Err(Rejection::NoSuchNode));
            }
            let mut choice = leader_choice(txn)?;
            choice.pins.retain(|former| former.group != pin.group);
            choice.pins.push(*pin);
            choice
        }
    };
    txn.put(LeaderChoice::key(), choice.encode());
    Ok(Ok(Reply::Done))
}
