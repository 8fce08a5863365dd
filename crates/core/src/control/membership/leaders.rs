//! Where operators want the leaders (docs/operations/links.md#choose-the-leaders-site).

use eunoe_types::{BootId, Fault, GroupId, NodeId, limits};

use crate::encoding::{AtMost, List, fields, row, variants};
use crate::placement::SITE_BYTES_MAX;
use crate::state_view::decoded;
use crate::{StateView, table};

/// One for the control group, and one for each data group.
const PINS_MAX: usize = 1 + limits::DATA_GROUPS_MAX as usize;

/// The result of a manual transfer of leadership. It holds while that run of the node's process lasts.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct LeaderPin {
    /// The group.
    pub group: GroupId,
    /// The node that should lead it.
    pub node: NodeId,
    /// The node's process.
    pub boot: BootId,
}

fields! { LeaderPin { group, node, boot } }

/// Names the site whose voters should lead.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct SetLeaderSite {
    /// A site, or its start up to a slash, such as `de/fra`. Empty for no preference.
    pub site: String,
}

fields! { SetLeaderSite { site: AtMost(SITE_BYTES_MAX) } }

/// An operator's choice of leaders.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum LeaderCommand {
    /// Sets the site, and ends all pins.
    SetSite(SetLeaderSite),
    /// Replaces the pin of a group.
    Pin(LeaderPin),
}

variants! {
    LeaderCommand {
        1 => SetSite(site),
        2 => Pin(pin),
    }
}

/// The operators' current choice.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct LeaderChoice {
    /// See [`SetLeaderSite`].
    pub site: String,
    /// At most one for each group. A pin overrides the site.
    pub pins: Vec<LeaderPin>,
}

row! { LeaderChoice { site: AtMost(SITE_BYTES_MAX), pins: List(PINS_MAX) } }

impl LeaderChoice {
    pub(crate) fn key() -> Vec<u8> {
        table::key(table::LEADER_CHOICE, &[])
    }

    /// Whether a node at `site` is at the chosen one.
    pub fn includes(&self, site: &str) -> bool {
        let rest = site.strip_prefix(&self.site).filter(|_| !self.site.is_empty());
        rest.is_some_and(|rest| rest.is_empty() || rest.starts_with('/'))
    }
}

/// Returns where operators want the leaders.
pub fn leader_choice(view: &dyn StateView) -> Result<LeaderChoice, Fault> {
    Ok(decoded(view, &LeaderChoice::key(), LeaderChoice::decode)?.unwrap_or_default())
}
