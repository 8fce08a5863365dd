//! Erasure requests that must be rejected, and erasures that the caller must not see.

use eunoe_proto::audit::ReplaceLogKeyRequest;
use eunoe_proto::erasure::request_erasure_request::Target;
use eunoe_proto::erasure::{
    BrakeDecision, CancelErasureRequest, DecideBrakedErasuresRequest, ErasureBrake, ErasureReason,
    GetErasureRequest, ListErasuresRequest, RequestErasureRequest, SetErasureBrakeRequest,
    WatchErasureRequest,
};
use tonic::Code;

use super::chat::NO_ID;
use super::table::{Expected, Row, Rows, rejection};
use super::world::World;
use super::{OTHER, TENANT};

pub(super) const REQUEST: &str = "/eunoe.erasure.v1.ErasureService/RequestErasure";
pub(super) const GET: &str = "/eunoe.erasure.v1.ErasureService/GetErasure";
pub(super) const LIST: &str = "/eunoe.erasure.v1.ErasureService/ListErasures";
pub(super) const CANCEL: &str = "/eunoe.erasure.v1.ErasureService/CancelErasure";
pub(super) const WATCH: &str = "/eunoe.erasure.v1.ErasureService/WatchErasure";
const SET_BRAKE: &str = "/eunoe.erasure.v1.ErasureService/SetErasureBrake";
const DECIDE: &str = "/eunoe.erasure.v1.ErasureService/DecideBrakedErasures";

const ROLE: Expected<'_> = rejection(Code::PermissionDenied, "ROLE", "");

fn erase(target: Target) -> RequestErasureRequest {
    RequestErasureRequest {
        tenant: TENANT.into(),
        target: Some(target),
        reason: ErasureReason::SubjectRequest.into(),
        ..RequestErasureRequest::default()
    }
}

fn anna() -> Target {
    Target::Subject("visitor/anna".into())
}

fn get(erasure: &str) -> GetErasureRequest {
    GetErasureRequest {
        tenant: TENANT.into(),
        erasure_id: erasure.into(),
        ticket: String::new(),
    }
}

fn cancel(erasure: &str) -> CancelErasureRequest {
    CancelErasureRequest {
        tenant: TENANT.into(),
        erasure_id: erasure.into(),
    }
}

fn watch(erasure: &str) -> WatchErasureRequest {
    WatchErasureRequest {
        tenant: TENANT.into(),
        erasure_id: erasure.into(),
        ticket: String::new(),
    }
}

fn conversation(id: &str) -> RequestErasureRequest {
    erase(Target::ConversationId(id.into()))
}

fn reference(name: &str) -> RequestErasureRequest {
    erase(Target::ConversationExternalRef(name.into()))
}

fn whole(value: bool, request_id: &str) -> RequestErasureRequest {
    RequestErasureRequest {
        request_id: request_id.into(),
        ..erase(Target::WholeTenant(value))
    }
}

pub(super) fn malformed(world: &World) -> Vec<Row> {
    let mut rows = Rows::of(world.certified("platform"));
    #[rustfmt::skip]
    let calls = [
        ("a tenant in capitals", RequestErasureRequest { tenant: "Demo".into(), ..erase(anna()) }, "tenant"),
        ("no target", RequestErasureRequest { target: None, ..erase(anna()) }, "target"),
        ("no reason", RequestErasureRequest { reason: 0, ..erase(anna()) }, "reason"),
        ("an unknown reason", RequestErasureRequest { reason: 99, ..erase(anna()) }, "reason"),
        ("a reason reserved for the cluster", RequestErasureRequest { reason: 5, ..erase(anna()) }, "reason"),
        ("a request id of 129 bytes", RequestErasureRequest { request_id: "x".repeat(129), ..erase(anna()) }, "request_id"),
        ("a hold of more than 30 days", RequestErasureRequest { hold_seconds: 2_592_001, ..erase(anna()) }, "hold_seconds"),
        ("a nonce of 31 bytes", RequestErasureRequest { nonce: vec![0; 31].into(), ..erase(anna()) }, "nonce"),
        ("an empty subject", erase(Target::Subject(String::new())), "subject"),
        ("a subject of 129 bytes", erase(Target::Subject("x".repeat(129))), "subject"),
        ("a malformed id", conversation("1"), "conversation_id"),
        ("an empty reference", reference(""), "conversation_external_ref"),
        ("a reference of 129 bytes", reference(&"x".repeat(129)), "conversation_external_ref"),
        ("not the whole tenant", whole(false, "leaving"), "whole_tenant"),
        ("a tenant without a request id", whole(true, ""), "request_id"),
    ];
    for (name, call, field) in calls {
        rows.invalid(name, REQUEST, &call, field);
    }
    rows.finish()
}

/// Adds rows for callers whose token has no subject, and for subjects who request their own erasure.
fn requester_rows(world: &World, rows: &mut Rows) {
    let unnamed = rejection(Code::PermissionDenied, "SUBJECT", "");
    rows.caller = World::bearer(&world.issuer.token_with_claim("sub", serde_json::Value::Null));
    rows.refused(
        "a tenant erasure without a named requester",
        REQUEST,
        &whole(true, "leaving"),
        unnamed,
    );
    // The request id is in use in the tenant's scope, but free in this subject's own scope.
    rows.caller = World::bearer(&world.issuer.token("subject", "visitor/unknown"));
    let own_id = RequestErasureRequest {
        request_id: "erasure-1".into(),
        ..erase(Target::Subject("visitor/unknown".into()))
    };
    rows.absent(
        "a subject with a tenant's request id",
        REQUEST,
        &own_id,
        "subject",
    );
}

pub(super) fn refused(world: &World) -> Vec<Row> {
    let mut rows = Rows::of(world.certified("platform"));
    let unknown_subject = erase(Target::Subject("visitor/unknown".into()));
    rows.absent("an unknown subject", REQUEST, &unknown_subject, "subject");
    rows.absent(
        "an unknown conversation",
        REQUEST,
        &conversation(NO_ID),
        "conversation_id",
    );
    rows.absent(
        "another tenant's conversation",
        REQUEST,
        &conversation(&world.foreign),
        "conversation_id",
    );
    let unknown = reference("case/none");
    rows.absent(
        "an unknown reference",
        REQUEST,
        &unknown,
        "conversation_external_ref",
    );
    let other_tenant = RequestErasureRequest {
        tenant: "unknown".into(),
        ..erase(anna())
    };
    rows.absent("an unknown tenant", REQUEST, &other_tenant, "tenant");
    let reused = RequestErasureRequest {
        request_id: "erasure-1".into(),
        ..erase(anna())
    };
    let reuse = rejection(Code::AlreadyExists, "REQUEST_ID_REUSED", "request_id");
    rows.refused("a request id with another target", REQUEST, &reused, reuse);
    rows.refused(
        "a tenant erasure by a platform",
        REQUEST,
        &whole(true, "leaving"),
        ROLE,
    );
    requester_rows(world, &mut rows);
    for role in ["operator", "auditor", "agent"] {
        rows.caller = world.certified(role);
        rows.refused(role, REQUEST, &erase(anna()), ROLE);
    }
    rows.caller = World::bearer(&world.issuer.token("agent", "agent/bo"));
    rows.refused("agent by token", REQUEST, &erase(anna()), ROLE);
    let other = rejection(Code::PermissionDenied, "SUBJECT", "target");
    rows.caller = World::bearer(&world.issuer.token("subject", "visitor/bert"));
    rows.refused("another subject", REQUEST, &erase(anna()), other);
    rows.refused(
        "a subject's whole tenant",
        REQUEST,
        &whole(true, "leaving"),
        other,
    );
    rows.refused(
        "a conversation by a subject",
        REQUEST,
        &conversation(&world.closed),
        other,
    );
    rows.caller = world.named(&format!("tenant/{OTHER}/role/dpo"));
    let tenant = rejection(Code::PermissionDenied, "TENANT", "");
    rows.refused("another tenant's officer", REQUEST, &erase(anna()), tenant);
    rows.finish()
}

/// Only an operator may replace the transparency log's key; an auditor may not.
pub(super) fn log(world: &World) -> Vec<Row> {
    const REPLACE: &str = "/eunoe.audit.v1.AuditService/ReplaceLogKey";
    let mut rows = Rows::of(world.certified("auditor"));
    for role in ["auditor", "dpo", "platform", "agent", "subject"] {
        rows.caller = world.certified(role);
        rows.refused(role, REPLACE, &ReplaceLogKeyRequest {}, ROLE);
    }
    rows.finish()
}

pub(super) fn brake(world: &World) -> Vec<Row> {
    let set = |tenant: &str, hold_seconds| SetErasureBrakeRequest {
        tenant: tenant.into(),
        brake: Some(ErasureBrake {
            per_hour: 0,
            hold_seconds,
        }),
    };
    let decide = |decision: BrakeDecision, role: &str, token: &str| DecideBrakedErasuresRequest {
        tenant: TENANT.into(),
        decision: decision.into(),
        requester_role: role.into(),
        page_token: token.into(),
        ..DecideBrakedErasuresRequest::default()
    };
    let mut rows = Rows::of(world.certified("operator"));
    for hold_seconds in [0, 2_592_001] {
        rows.invalid(
            "a hold out of range",
            SET_BRAKE,
            &set("", hold_seconds),
            "brake.hold_seconds",
        );
    }
    rows.absent("an unknown tenant", SET_BRAKE, &set("unknown", 60), "tenant");
    rows.caller = world.certified("dpo");
    for (name, request, field) in [
        (
            "no decision",
            decide(BrakeDecision::Unspecified, "platform", ""),
            "decision",
        ),
        (
            "no requester",
            decide(BrakeDecision::Cancel, "", ""),
            "requester_role",
        ),
        (
            "a role that cannot erase",
            decide(BrakeDecision::Cancel, "auditor", ""),
            "requester_role",
        ),
        (
            "a malformed token",
            decide(BrakeDecision::Release, "", "!!"),
            "page_token",
        ),
    ] {
        rows.invalid(name, DECIDE, &request, field);
    }
    for role in ["dpo", "platform"] {
        rows.caller = world.certified(role);
        rows.refused(role, SET_BRAKE, &set(TENANT, 60), ROLE);
    }
    for role in ["platform", "operator"] {
        rows.caller = world.certified(role);
        rows.refused(role, DECIDE, &decide(BrakeDecision::Release, "", ""), ROLE);
    }
    rows.finish()
}

pub(super) fn lookups(world: &World) -> Vec<Row> {
    let mut rows = Rows::of(world.certified("dpo"));
    for id in ["", "1"] {
        rows.invalid("a malformed id", GET, &get(id), "erasure_id");
        rows.invalid("a malformed id", WATCH, &watch(id), "erasure_id");
        rows.invalid("a malformed id", CANCEL, &cancel(id), "erasure_id");
    }
    let no_ticket = GetErasureRequest {
        ticket: "{}".into(),
        ..get(&world.erasure)
    };
    rows.invalid("a malformed ticket", GET, &no_ticket, "ticket");
    rows.absent("an unknown erasure", GET, &get(NO_ID), "erasure_id");
    rows.absent("an unknown erasure", WATCH, &watch(NO_ID), "erasure_id");
    rows.absent("an unknown erasure", CANCEL, &cancel(NO_ID), "erasure_id");
    let foreign = CancelErasureRequest {
        tenant: OTHER.into(),
        ..cancel(&world.erasure)
    };
    rows.absent("another tenant's erasure", CANCEL, &foreign, "erasure_id");
    let other_tenant = GetErasureRequest {
        tenant: OTHER.into(),
        ..get(&world.erasure)
    };
    rows.absent("another tenant's erasure", GET, &other_tenant, "erasure_id");
    let list = |size, token: &str| ListErasuresRequest {
        tenant: TENANT.into(),
        page_size: size,
        page_token: token.into(),
    };
    rows.invalid("a negative page size", LIST, &list(-5, ""), "page_size");
    rows.invalid("a malformed token", LIST, &list(0, "!!"), "page_token");
    let unknown = ListErasuresRequest {
        tenant: "unknown".into(),
        ..list(0, "")
    };
    rows.absent("an unknown tenant", LIST, &unknown, "tenant");
    for role in ["operator", "auditor", "agent", "subject"] {
        rows.caller = world.certified(role);
        rows.refused(role, LIST, &list(0, ""), ROLE);
        rows.refused(role, CANCEL, &cancel(&world.erasure), ROLE);
    }
    rows.caller = world.certified("operator");
    rows.refused("operator", GET, &get(&world.erasure), ROLE);
    rows.refused("operator", WATCH, &watch(&world.erasure), ROLE);
    // A different requester created this erasure.
    rows.caller = World::bearer(&world.issuer.token("subject", "visitor/bert"));
    rows.absent(
        "another requester's erasure",
        GET,
        &get(&world.erasure),
        "erasure_id",
    );
    rows.absent(
        "another requester's erasure",
        WATCH,
        &watch(&world.erasure),
        "erasure_id",
    );
    rows.finish()
}
