//! The operators' choice of leaders: a site for all groups, or a node for one.

use eunoe_cluster::api_error::{ApiError, ApiResult};
use eunoe_cluster::peer::outcome::GroupChange;
use eunoe_core::control::{self, Command, LeaderChoice, LeaderCommand, LeaderPin, SetLeaderSite};
use eunoe_core::placement::SITE_BYTES_MAX;
use eunoe_node::leadership::preference::Choice;
use eunoe_node::membership::changes::{self, CHANGE_TIMEOUT};
use eunoe_node::replicas::status;
use eunoe_node::survey::Probed;
use eunoe_proto::cluster as proto;
use eunoe_types::{GroupId, NodeId};

use super::Cluster;

impl Cluster {
    pub(super) async fn transfer(
        &self,
        request: proto::TransferLeaderRequest,
    ) -> ApiResult<proto::TransferLeaderResponse> {
        let id = GroupId(request.group);
        let to = NodeId(request.to_node_id);
        self.move_leadership(id, to).await?;
        Ok(proto::TransferLeaderResponse {
            // The former leader has confirmed it. This node may not have heard from the new one yet.
            leader: Some(to.0),
            pinned: self.pin(id, to).await?,
        })
    }

    async fn move_leadership(&self, id: GroupId, to: NodeId) -> ApiResult<()> {
        let shared = &self.context.shared;
        let local = self.groups().common().into_iter().find(|group| group.id() == id);
        let described = match &local {
            Some(group) => status::describe(shared, group)?,
            None => self.group(id).await?,
        };
        if !described.voters.contains(&to.0) {
            return Err(ApiError::invalid("to_node_id", "must be a voter of the group"));
        }
        if self.suspension(to)?.is_some() {
            return Err(ApiError::precondition(
                "NODE_SUSPENDED",
                "the node is suspended and cannot lead until it is readmitted",
            ));
        }
        let Some(group) = local else {
            self.check_may_change(self.control())?;
            return changes::transfer_through(shared, id, described.leader.map(NodeId), to).await;
        };
        changes::change(shared, &group, &GroupChange::TransferLeader(to), CHANGE_TIMEOUT).await
    }

    /// Records a transfer, so that it holds. Returns whether that worked. The transfer has happened either way.
    async fn pin(&self, group: GroupId, node: NodeId) -> ApiResult<bool> {
        let row = self.control().with_view(|view| control::node(view, node))??;
        let Some(row) = row else {
            return Ok(false);
        };
        let Some(state) = self.probe(&row).await else {
            return Ok(false);
        };
        let pin = LeaderPin {
            group,
            node,
            boot: state.boot,
        };
        match self.propose(&Command::Leaders(LeaderCommand::Pin(pin))).await {
            Err(error) if error.fault.is_some() => Err(error),
            recorded => Ok(recorded.is_ok()),
        }
    }

    pub(super) async fn name_leader_site(
        &self,
        request: proto::SetLeaderSiteRequest,
    ) -> ApiResult<proto::SetLeaderSiteResponse> {
        let site = request.site;
        if site.len() > SITE_BYTES_MAX {
            return Err(ApiError::invalid(
                "site",
                "must be a country, place or facility, for example de/fra",
            ));
        }
        self.check_quorum().await?;
        let choice = LeaderChoice {
            site: site.clone(),
            pins: Vec::new(),
        };
        let nodes = self.control().with_view(control::nodes)??;
        let has_member = nodes
            .iter()
            .any(|row| row.state.is_admitted() && choice.includes(&row.site));
        if !site.is_empty() && !has_member {
            return Err(ApiError::not_found(
                "site",
                "no member is at this site; name a country, place or facility, for example de/fra",
            ));
        }
        self.propose(&Command::Leaders(LeaderCommand::SetSite(SetLeaderSite { site })))
            .await?;
        Ok(proto::SetLeaderSiteResponse {})
    }

    /// Replaces the preferred leaders of the groups for which an operator has chosen one.
    pub(super) fn note_chosen_leaders(&self, groups: &mut [proto::Group], nodes: &[Probed]) -> ApiResult<()> {
        let states = nodes.iter().filter_map(|(_, state)| state.as_ref());
        let boots = states.map(|state| (state.node, state.boot)).collect();
        let choice = self.control().with_view(|view| Choice::read(view, &boots))??;
        for group in groups {
            let id = GroupId(group.id);
            let voters = Vec::from_iter(group.voters.iter().copied().map(NodeId));
            let preference = choice.preference(id, &voters, group.preferred_leader.map(NodeId));
            if let Some(chosen) = preference.chosen.first() {
                group.preferred_leader = Some(chosen.0);
                group.leader_pinned = choice.pinned(id) == Some(*chosen);
            }
        }
        Ok(())
    }
}
