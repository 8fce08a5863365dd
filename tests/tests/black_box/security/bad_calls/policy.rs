//! Invalid retention rules, and callers that may not set rules.

use eunoe_proto::policy::{ListRetentionsRequest, PutRetentionRequest};
use tonic::Code;

use super::table::{Row, Rows, rejection};
use super::world::World;
use super::{OTHER, TENANT};

const PUT: &str = "/eunoe.policy.v1.PolicyService/PutRetention";
pub(super) const LIST: &str = "/eunoe.policy.v1.PolicyService/ListRetentions";

fn put() -> PutRetentionRequest {
    PutRetentionRequest {
        tenant: TENANT.into(),
        retention_class: "sales".into(),
        message_days: 30,
        ..PutRetentionRequest::default()
    }
}

pub(super) fn rules(world: &World) -> Vec<Row> {
    let mut rows = Rows::of(world.certified("dpo"));
    let mut wrong = |name: &str, field: &str, change: fn(&mut PutRetentionRequest)| {
        let mut request = put();
        change(&mut request);
        rows.invalid(name, PUT, &request, field);
    };
    wrong("no class", "retention_class", |request| {
        request.retention_class.clear()
    });
    wrong("a long class", "retention_class", |request| {
        request.retention_class = "x".repeat(65)
    });
    wrong("no days", "message_days", |request| request.message_days = 0);
    wrong("too many message days", "message_days", |request| {
        request.message_days = 36_526
    });
    wrong("too many closed days", "closed_days", |request| {
        request.closed_days = Some(u32::MAX)
    });
    let other = rejection(Code::FailedPrecondition, "OTHER_VERSION", "after_version");
    let request = PutRetentionRequest {
        after_version: Some(7),
        ..put()
    };
    rows.refused("after an unknown version", PUT, &request, other);
    let role = rejection(Code::PermissionDenied, "ROLE", "");
    for name in ["platform", "agent", "subject", "auditor", "operator"] {
        rows.caller = world.certified(name);
        rows.refused(name, PUT, &put(), role);
    }
    let list = ListRetentionsRequest {
        tenant: TENANT.into(),
    };
    for name in ["agent", "subject", "operator"] {
        rows.caller = world.certified(name);
        rows.refused(name, LIST, &list, role);
    }
    rows.caller = World::bearer(&world.issuer.token("dpo", "someone"));
    let tenant = rejection(Code::PermissionDenied, "TENANT", "");
    let foreign = PutRetentionRequest {
        tenant: OTHER.into(),
        ..put()
    };
    rows.refused("for another tenant", PUT, &foreign, tenant);
    rows.finish()
}
