//! Stores a canary in every text of a person's records.

use std::time::{Duration, SystemTime};

use eunoe_client::Client;
use eunoe_client::types::{
    Attribute, AutomatedDecision, CaseKind, CaseOutcome, CloseCaseRequest, Controller, ExtendCaseRequest,
    HoldGround, LegalBasis, Notice, OpenCaseRequest, PlaceHoldRequest, ProcessingPolicy, Purpose,
    PutProcessingPolicyRequest, RecordDecisionRequest, ReleaseHoldRequest, SetAttributesRequest,
    place_hold_request,
};
use eunoe_tests::cluster::{Cluster, connect};

use crate::common::tenant::record_consent;
use crate::erasure::{PURPOSE, TENANT};

/// A purpose that needs consent.
pub(super) const OFFERS: &str = "offers";
const NOTICE: &str = "privacy";
const ATTRIBUTE: &str = "plan";

/// Puts a policy, and stores records of `subject` whose texts come from `canary`.
pub(super) async fn store(cluster: &Cluster, subject: &str, mut canary: impl FnMut(&str) -> String) {
    let client = cluster.client(TENANT).await;
    let dpo = connect(cluster.context("dpo", TENANT, None)).await;
    put_policy(&dpo).await;
    consent(&client, subject, canary("evidence")).await;
    let attributes = SetAttributesRequest {
        subject: subject.into(),
        purpose: PURPOSE.into(),
        attributes: vec![Attribute {
            name: ATTRIBUTE.into(),
            value: canary("attribute"),
            ..Attribute::default()
        }],
        ..SetAttributesRequest::default()
    };
    client.set_attributes(attributes).await.unwrap();
    let decision = RecordDecisionRequest {
        subject: subject.into(),
        decision: Some(AutomatedDecision {
            purpose: PURPOSE.into(),
            outcome: canary("outcome"),
            logic: canary("logic"),
            time: None,
        }),
        ..RecordDecisionRequest::default()
    };
    client.record_decision(decision).await.unwrap();
    refuse_case(&dpo, subject, ["note", "reason", "ground"].map(&mut canary)).await;
    hold_and_release(&dpo, subject, canary("hold")).await;
}

async fn put_policy(dpo: &Client) {
    let purpose = |name: &str, basis: LegalBasis| Purpose {
        name: name.into(),
        description: "A purpose".into(),
        basis: basis.into(),
        categories: vec!["messages".into()],
        attributes: vec![ATTRIBUTE.into()],
        automated_decisions: true,
        ..Purpose::default()
    };
    let policy = ProcessingPolicy {
        controller: Some(Controller {
            name: "Example".into(),
            contact: "privacy@example.com".into(),
            ..Controller::default()
        }),
        purposes: vec![
            purpose(PURPOSE, LegalBasis::Contract),
            purpose(OFFERS, LegalBasis::Consent),
        ],
        notices: vec![Notice {
            name: NOTICE.into(),
            language: "en".into(),
            purposes: vec![PURPOSE.into(), OFFERS.into()],
            text: "A notice".into(),
            version: 0,
        }],
        ..ProcessingPolicy::default()
    };
    let request = PutProcessingPolicyRequest {
        policy: Some(policy),
        ..PutProcessingPolicyRequest::default()
    };
    dpo.put_processing_policy(request).await.unwrap();
}

/// Records a consent to [`OFFERS`].
pub(super) async fn consent(client: &Client, subject: &str, evidence: String) {
    record_consent(client, subject, NOTICE, OFFERS, evidence).await;
}

async fn refuse_case(dpo: &Client, subject: &str, [note, reason, ground]: [String; 3]) {
    let open = OpenCaseRequest {
        subject: subject.into(),
        kind: CaseKind::Access.into(),
        note,
        ..OpenCaseRequest::default()
    };
    let case_id = dpo.open_case(open).await.unwrap().case.unwrap().id;
    let extend = ExtendCaseRequest {
        case_id: case_id.clone(),
        reason,
        ..ExtendCaseRequest::default()
    };
    dpo.extend_case(extend).await.unwrap();
    let close = CloseCaseRequest {
        case_id,
        outcome: CaseOutcome::Refused.into(),
        ground,
        ..CloseCaseRequest::default()
    };
    dpo.close_case(close).await.unwrap();
}

/// The release deletes the note from the state, so that only the Raft log still has it.
async fn hold_and_release(dpo: &Client, subject: &str, note: String) {
    let place = PlaceHoldRequest {
        target: Some(place_hold_request::Target::Subject(subject.into())),
        ground: HoldGround::LegalClaims.into(),
        review_time: Some((SystemTime::now() + Duration::from_hours(30 * 24)).into()),
        note,
        ..PlaceHoldRequest::default()
    };
    let release = ReleaseHoldRequest {
        hold_id: dpo.place_hold(place).await.unwrap().hold.unwrap().id,
        ..ReleaseHoldRequest::default()
    };
    dpo.release_hold(release).await.unwrap();
}
