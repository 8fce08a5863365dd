//! Residency RPCs: operators record the location and jurisdiction of nodes, suspend and readmit them, and
//! allow reads from third countries.

use eunoe_chat::wire::unknown_value;
use eunoe_cluster::api_error::{ApiError, ApiResult};
use eunoe_cluster::env;
use eunoe_core::control::{
    self, Command, Declare, DocumentKind, EgressCommand, Instrument, LimitDistance, Readmit, RecordDocument,
    RecordSite, RecordTransfer, Suspend, SuspensionReason, SuspensionRow,
};
use eunoe_core::placement::{Country, Site};
use eunoe_evidence::Coordinates;
use eunoe_proto::cluster as proto;
use eunoe_types::NodeId;

use super::super::convert::timestamp;
use super::Cluster;

const REASONS: [(proto::SuspensionReason, SuspensionReason); 5] = [
    (proto::SuspensionReason::Moved, SuspensionReason::Moved),
    (proto::SuspensionReason::NoEvidence, SuspensionReason::NoEvidence),
    (
        proto::SuspensionReason::Contradicted,
        SuspensionReason::Contradicted,
    ),
    (proto::SuspensionReason::Other, SuspensionReason::Other),
    (proto::SuspensionReason::Far, SuspensionReason::Far),
];
/// Half the Earth's circumference. No two points are farther apart.
const DISTANCE_KM_MAX: u32 = 20_000;

impl Cluster {
    pub(super) async fn suspend(
        &self,
        request: proto::SuspendNodeRequest,
    ) -> ApiResult<proto::SuspendNodeResponse> {
        let mut reasons = REASONS
            .iter()
            .filter(|(_, reason)| *reason != SuspensionReason::Far);
        let reason = reasons.find(|(wire, _)| *wire == request.reason());
        let (_, reason) = reason.ok_or_else(|| ApiError::invalid("reason", "must be specified"))?;
        let command = Suspend {
            node: NodeId(request.node_id),
            reason: *reason,
            evidence: digest(&request.evidence_sha256)?,
            time: env::now(),
        };
        self.propose(&Command::Suspend(command)).await?;
        Ok(proto::SuspendNodeResponse {
            node: Some(self.find(request.node_id).await?),
        })
    }

    pub(super) async fn readmit(
        &self,
        request: proto::ReadmitNodeRequest,
    ) -> ApiResult<proto::ReadmitNodeResponse> {
        let command = Readmit {
            node: NodeId(request.node_id),
            evidence: digest(&request.evidence_sha256)?,
            time: env::now(),
        };
        self.propose(&Command::Readmit(command)).await?;
        Ok(proto::ReadmitNodeResponse {
            node: Some(self.find(request.node_id).await?),
        })
    }

    pub(super) async fn declare(
        &self,
        request: proto::DeclareNodeRequest,
    ) -> ApiResult<proto::DeclareNodeResponse> {
        let command = Declare {
            node: NodeId(request.node_id),
            operator: country("operator_country", &request.operator_country)?,
            provider: country("provider_country", &request.provider_country)?,
            evidence: digest(&request.evidence_sha256)?,
            time: env::now(),
        };
        self.propose(&Command::Declare(command)).await?;
        Ok(proto::DeclareNodeResponse {})
    }

    pub(super) async fn handle_record_document(
        &self,
        request: proto::RecordDocumentRequest,
    ) -> ApiResult<proto::RecordDocumentResponse> {
        let kind = match request.kind() {
            proto::DocumentKind::Unspecified => {
                return Err(unknown_value("kind", proto::DocumentKind::as_str_name));
            }
            proto::DocumentKind::Provider => DocumentKind::Provider,
            proto::DocumentKind::Network => DocumentKind::Network,
            proto::DocumentKind::Hardware => DocumentKind::Hardware,
        };
        let command = RecordDocument {
            node: NodeId(request.node_id),
            kind,
            evidence: digest(&request.evidence_sha256)?,
            time: env::now(),
        };
        self.propose(&Command::RecordDocument(command)).await?;
        Ok(proto::RecordDocumentResponse {})
    }

    pub(super) async fn handle_record_site(
        &self,
        request: proto::RecordSiteRequest,
    ) -> ApiResult<proto::RecordSiteResponse> {
        let site = Site::parse(&request.site);
        let site = site.map_err(|error| ApiError::invalid("site", error.rule()))?;
        let coordinates = Coordinates::parse(&request.coordinates);
        let new = RecordSite {
            site: site.to_string(),
            coordinates: coordinates.map_err(|error| ApiError::invalid("coordinates", error.to_string()))?,
            evidence: digest(&request.evidence_sha256)?,
            time: env::now(),
        };
        self.propose(&Command::RecordSite(new)).await?;
        let nodes = self.control().with_view(control::nodes)??.into_iter();
        let at_site = nodes.filter(|node| node.state.is_admitted() && node.site == site.as_str());
        Ok(proto::RecordSiteResponse {
            nodes: at_site.map(|node| node.id.0).collect(),
        })
    }

    pub(super) async fn limit(
        &self,
        request: proto::LimitDistanceRequest,
    ) -> ApiResult<proto::LimitDistanceResponse> {
        if request.distance_km > DISTANCE_KM_MAX {
            let rule = format!("must be at most {DISTANCE_KM_MAX}");
            return Err(ApiError::invalid("distance_km", rule));
        }
        let new = LimitDistance {
            km: request.distance_km.into(),
            time: env::now(),
        };
        self.propose(&Command::LimitDistance(new)).await?;
        Ok(proto::LimitDistanceResponse {})
    }

    pub(super) async fn record_instrument(
        &self,
        request: proto::RecordTransferRequest,
    ) -> ApiResult<proto::RecordTransferResponse> {
        let instrument = match request.instrument() {
            proto::TransferInstrument::Unspecified => {
                return Err(unknown_value(
                    "instrument",
                    proto::TransferInstrument::as_str_name,
                ));
            }
            proto::TransferInstrument::None => None,
            proto::TransferInstrument::Scc => Some(Instrument::Clauses),
            proto::TransferInstrument::Bcr => Some(Instrument::Rules),
        };
        let new = RecordTransfer {
            country: country("country", &request.country)?,
            instrument,
            evidence: digest(&request.evidence_sha256)?,
            time: env::now(),
        };
        self.propose(&Command::Egress(EgressCommand::Transfer(new)))
            .await?;
        Ok(proto::RecordTransferResponse {})
    }

    /// Returns a node's suspension, if it is suspended.
    pub(super) fn suspension(&self, node: NodeId) -> ApiResult<Option<proto::Suspension>> {
        let row = self
            .control()
            .with_view(|view| control::suspension(view, node))??;
        Ok(row.map(to_proto))
    }
}

fn to_proto(row: SuspensionRow) -> proto::Suspension {
    let reason = REASONS.iter().find(|(_, reason)| *reason == row.reason);
    proto::Suspension {
        reason: reason
            .map_or(proto::SuspensionReason::Other, |(wire, _)| *wire)
            .into(),
        evidence_sha256: row.evidence.to_vec().into(),
        since_time: Some(timestamp(row.since)),
    }
}

fn country(field: &str, code: &str) -> ApiResult<Country> {
    let rule = "must be a country code (ISO 3166-1, lower case)";
    Country::from_lower_case(code).ok_or_else(|| ApiError::invalid(field, rule))
}

/// Parses the SHA-256 of evidence. The evidence itself stays with the operator.
pub(super) fn digest(bytes: &[u8]) -> ApiResult<[u8; 32]> {
    <[u8; 32]>::try_from(bytes).map_err(|_| ApiError::invalid("evidence_sha256", "must be 32 bytes"))
}
