//! Callers that are unauthenticated or unauthorised.

use eunoe_client::input::{by_id, by_ref};
use eunoe_proto::chat::AppendMessageRequest;
use eunoe_proto::cluster::GetStatusRequest;
use tonic::Code::{PermissionDenied, Unauthenticated, Unimplemented};

use super::appends::APPEND;
use super::caller::Caller;
use super::chat::{self, GET, LIST_CONVERSATIONS, LIST_MESSAGES, TYPING};
use super::cluster::GET_STATUS;
use super::revisions::{self, EDIT, REDACT};
use super::table::{Expected, Row, Rows, rejection};
use super::transfers::{self, PUT};
use super::world::{World, message, visitor};
use super::{OTHER, TENANT};

const ROLE: Expected<'_> = rejection(PermissionDenied, "ROLE", "");
const WRONG_TENANT: Expected<'_> = rejection(PermissionDenied, "TENANT", "");

pub(super) fn unauthenticated(world: &World) -> Vec<Row> {
    let good = chat::get(Some(by_id(&world.open)));
    let mut rows = Rows::of(Caller::default());
    let unknown = rejection(Unauthenticated, "NO_IDENTITY", "");
    rows.refused("neither certificate nor token", GET, &good, unknown);
    rows.refused(
        "an unknown method without credentials",
        "/eunoe.chat.v1.ChatService/Nothing",
        &good,
        unknown,
    );
    for text in ["Basic YW5uYTphbm5h", "Bearer", "Bearer a b"] {
        rows.caller.authorization = Some(text.into());
        rows.refused(
            text,
            GET,
            &good,
            rejection(Unauthenticated, "TOKEN_MALFORMED", ""),
        );
    }
    for (name, token, reason) in world.issuer.bad_tokens() {
        let expected = rejection(Unauthenticated, reason, "");
        rows.caller = World::bearer(&token);
        rows.refused(name, GET, &good, expected);
        // A valid certificate does not make up for a bad token.
        rows.caller.identity = world.certified("platform").identity;
        rows.refused(&format!("{name}, with a certificate"), GET, &good, expected);
    }
    rows.caller = world.certified("platform");
    let none = rejection(Unimplemented, "UNIMPLEMENTED", "");
    rows.refused(
        "no such method",
        "/eunoe.chat.v1.ChatService/Nothing",
        &good,
        none,
    );
    rows.refused("a peer method", "/eunoe.peer.v1.PeerService/Ping", &good, none);
    rows.finish()
}

pub(super) fn roles(world: &World) -> Vec<Row> {
    let good = chat::get(Some(by_id(&world.open)));
    let append = AppendMessageRequest {
        as_visitor: false,
        tenant: TENANT.into(),
        message: Some(message(&world.open, "anna", 96)),
    };
    let mut rows = Rows::of(Caller::default());
    for role in ["dpo", "auditor", "operator"] {
        let token = world.issuer.token(role, "someone");
        for (what, caller) in [
            ("certificate", world.certified(role)),
            ("token", World::bearer(&token)),
        ] {
            rows.caller = caller;
            let name = format!("{role} by {what}");
            rows.refused(&name, GET, &good, ROLE);
            rows.refused(&name, LIST_MESSAGES, &chat::page(&world.open), ROLE);
            rows.refused(&name, APPEND, &append, ROLE);
            rows.refused(&name, EDIT, &revisions::edit(&world.open, "anna", 2), ROLE);
            rows.refused(&name, REDACT, &revisions::redact(&world.open, 2), ROLE);
            let upload = transfers::put(transfers::header(&world.open, "anna"));
            rows.refused(&name, PUT, &upload, ROLE);
        }
    }
    for role in ["agent", "subject"] {
        rows.caller = world.certified(role);
        let unnamed = rejection(PermissionDenied, "SUBJECT", "");
        rows.refused(&format!("{role} without a name"), GET, &good, unnamed);
        rows.caller = World::bearer(&world.issuer.token(role, "visitor/anna"));
        rows.refused(&format!("{role} who writes"), APPEND, &append, ROLE);
        let edit = revisions::edit(&world.open, "anna", 2);
        rows.refused(&format!("{role} who edits"), EDIT, &edit, ROLE);
        rows.refused(&format!("{role} who creates"), chat::CREATE, &chat::new(), ROLE);
        rows.refused(
            &format!("{role} who reads the cluster status"),
            GET_STATUS,
            &GetStatusRequest {},
            ROLE,
        );
    }
    rows.finish()
}

pub(super) fn people(world: &World) -> Vec<Row> {
    let mut rows = Rows::of(World::bearer(&world.issuer.token("subject", "visitor/anna")));
    let other = rejection(PermissionDenied, "SUBJECT", "subject");
    rows.refused(
        "another person's",
        LIST_CONVERSATIONS,
        &chat::list("visitor/bert"),
        other,
    );
    rows.absent(
        "another person's",
        GET,
        &chat::get(Some(by_id(&world.closed))),
        "conversation",
    );
    rows.absent(
        "another person's",
        LIST_MESSAGES,
        &chat::page(&world.closed),
        "conversation",
    );
    // Another person's conversation and a nonexistent one get the same error.
    for reference in ["case/bert", "case/none"] {
        let call = chat::get(Some(by_ref(reference)));
        rows.absent(reference, GET, &call, "conversation");
    }
    for id in [world.closed.as_str(), chat::NO_ID] {
        let call = chat::typing(id, Some(visitor("anna")));
        rows.absent("typing in another conversation", TYPING, &call, "conversation_id");
    }
    let as_another = rejection(PermissionDenied, "SUBJECT", "participant.subject");
    let call = chat::typing(&world.open, Some(visitor("bert")));
    rows.refused("as another person", TYPING, &call, as_another);
    // Bo is a participant, but not the conversation's principal.
    rows.caller = World::bearer(&world.issuer.token("subject", "agent/bo"));
    rows.absent(
        "an agent as a subject",
        GET,
        &chat::get(Some(by_id(&world.open))),
        "conversation",
    );
    rows.caller = World::bearer(&world.issuer.token("agent", "agent/jo"));
    rows.absent(
        "an agent who is not a participant",
        GET,
        &chat::get(Some(by_id(&world.open))),
        "conversation",
    );
    rows.finish()
}

pub(super) fn tenants(world: &World) -> Vec<Row> {
    let good = chat::get(Some(by_id(&world.open)));
    let append = AppendMessageRequest {
        as_visitor: false,
        tenant: TENANT.into(),
        message: Some(message(&world.open, "anna", 95)),
    };
    let mut rows = Rows::of(world.named(&format!("tenant/{OTHER}/role/platform")));
    rows.refused("another tenant's certificate", GET, &good, WRONG_TENANT);
    rows.refused("another tenant's certificate", APPEND, &append, WRONG_TENANT);
    rows.refused(
        "another tenant's certificate",
        chat::CREATE,
        &chat::new(),
        WRONG_TENANT,
    );
    rows.caller = World::bearer(&world.issuer.token("platform", "clerk"));
    let mut other_tenant = chat::get(Some(by_id(&world.foreign)));
    other_tenant.tenant = OTHER.into();
    rows.refused("another tenant's token", GET, &other_tenant, WRONG_TENANT);
    // A token that is sent with a certificate narrows the certificate's permissions.
    let token = rows.caller.authorization.clone();
    let both = |mut caller: Caller| {
        caller.authorization.clone_from(&token);
        caller
    };
    rows.caller = both(world.named(&format!("tenant/{OTHER}/role/platform")));
    rows.refused(
        "a certificate for a different tenant than the token",
        GET,
        &good,
        WRONG_TENANT,
    );
    rows.caller = both(world.certified("agent"));
    rows.refused(
        "a token with a higher role than the certificate",
        GET,
        &good,
        ROLE,
    );
    rows.caller = both(world.certified("platform"));
    rows.refused(
        "a tenant that the token does not name",
        GET,
        &other_tenant,
        WRONG_TENANT,
    );
    rows.finish()
}
