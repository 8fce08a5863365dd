//! What Chatwoot, Intercom and Zendesk Chat keep outside a message's text, and what visitors never saw.

use serde_json::json;

use super::*;

const START: u64 = 1_600_000_000;

/// Describes each turn without its time.
fn contents(chat: &Chat) -> Vec<String> {
    let without_time = |turn: String| turn.split_once(' ').unwrap().1.to_owned();
    turns(chat).into_iter().map(without_time).collect()
}

/// Describes each warning as `field kind`.
fn warned(chat: &Chat) -> Vec<String> {
    let warnings = chat.warnings.iter();
    warnings
        .map(|(_, field, problem)| format!("{field} {}", problem.kind).trim().to_owned())
        .collect()
}

fn read_json(records: &[Value]) -> Vec<Chat> {
    read(
        String::from_iter(records.iter().map(|record| format!("{record}\n"))),
        ReadOptions::default(),
    )
}

/// Returns a page of conversation 7 whose messages have the same time.
fn page(contact: u64, first_id: u64, mut messages: Value) -> Value {
    for (id, message) in (first_id..).zip(messages.as_array_mut().unwrap()) {
        (message["id"], message["conversation_id"], message["created_at"]) =
            (json!(id), json!(7), json!(START));
    }
    json!({"meta": {"contact": {"id": contact}}, "payload": messages})
}

fn listed(account: u64, contact: u64, status: &str, changed: u64) -> Value {
    json!({"id": 7, "account_id": account, "inbox_id": 1, "status": status, "timestamp": changed, "created_at": START,
           "meta": {"sender": {"id": contact}}, "messages": []})
}

#[test]
fn chatwoot_keeps_answers_subjects_and_locations() {
    let asked = |details: Value| json!({"message_type": 3, "content": "?", "content_attributes": details});
    let messages = json!([
        {"message_type": 0, "content": "", "content_attributes": {"email": {"subject": "Close my account"}}},
        asked(json!({"submitted_email": "ida@example.net"})),
        asked(json!({"items": [{"name": "size"}], "submitted_values": [{"name": "size", "value": 41}]})),
        asked(json!({"submitted_values": [{"title": "Send it back", "value": "return"}]})),
        asked(json!({"submitted_values": {"csat_survey_response": {"rating": 2, "feedback_message": "Slow"}}})),
        {"message_type": 0, "attachments": [{"file_type": "location", "fallback_title": "", "coordinates_lat": 48.2, "coordinates_long": 16.37}]},
        {"message_type": "whisper", "content": "Careful", "sender": {"id": 3, "type": "user"}},
    ]);
    let chat = &read_json(&[page(5, 1, messages)])[0];
    let [visitor, bot] = ["visitor chatwoot/contact/5", "bot bot/desk: ?"];
    assert_eq!(
        contents(chat),
        [
            &format!("{visitor}: Subject: Close my account"),
            bot,
            &format!("{visitor}: ida@example.net"),
            bot,
            &format!("{visitor}: size: 41"),
            bot,
            &format!("{visitor}: Send it back"),
            bot,
            &format!("{visitor}: Rating: 2 + Slow"),
            &format!("{visitor}: geo:48.2,16.37"),
            "agent chatwoot/user/3 (private): Careful",
        ]
    );
    assert_eq!(warned(chat), ["items", "message_type whisper"]);
}

#[test]
fn chatwoot_records_read_the_same_in_any_order() {
    let text = |text: &str| json!({"message_type": 0, "content": text});
    let deleted = json!({"message_type": 0, "content": "Gone", "content_attributes": {"deleted": true}});
    let mut records = [
        listed(1, 5, "open", START + 1),
        listed(1, 5, "resolved", START + 2),
        listed(2, 6, "open", START),
        page(5, 9, json!([text("One"), text("Secret")])),
        page(5, 10, json!([deleted, text("Two")])),
        page(6, 1, json!([text("Other")])),
    ];
    for turn in 0..2 * records.len() {
        records.rotate_left(1);
        if turn == records.len() {
            records.reverse();
        }
        let mut chats = read_json(&records);
        chats.sort_by(|one, other| one.external_ref.cmp(&other.external_ref));
        let found = Vec::from_iter(
            chats
                .iter()
                .map(|chat| (chat.external_ref.as_str(), chat.is_closed)),
        );
        assert_eq!(found, [("chatwoot/1/7", true), ("chatwoot/2/7", false)]);
        assert_eq!(
            contents(&chats[0]),
            [
                "visitor chatwoot/contact/5: One",
                "visitor chatwoot/contact/5: Two"
            ]
        );
    }
}

fn intercom(first: &str, mut parts: Value) -> Value {
    for (id, part) in (1..).zip(parts.as_array_mut().unwrap()) {
        (part["id"], part["created_at"]) = (json!(id), json!(START + id));
        part["author"] = json!({"type": "admin", "id": "8"});
    }
    json!({"type": "conversation", "id": "3", "created_at": START, "contacts": {"contacts": [{"id": "u"}]},
           "source": {"body": first, "author": {"type": "user", "id": "u"}},
           "conversation_parts": {"conversation_parts": parts}})
}

#[test]
fn intercom_parts_are_private_unless_known_to_be_public() {
    let parts = json!([
        {"part_type": "ai_digest", "body": "<p>Doubtful</p>"},
        {"part_type": "assignment", "body": "<p>Mine</p>"},
        {"part_type": "snoozed"},
        {"part_type": "comment", "body": "<p>Removed</p>", "redacted": true},
    ]);
    let mut record = intercom("Is x<y or z>w? Ida <ida@example.net>, <b>R&amp;D</b>", parts);
    (record["title"], record["source"]["subject"]) = (json!("Maths"), json!("A question"));
    record["conversation_rating"] = json!({"rating": 4, "remark": "Quick", "created_at": START + 9});
    let chat = &read_json(&[record])[0];
    assert_eq!(
        contents(chat),
        [
            "visitor intercom/contact/u: Subject: A question + Is x<y or z>w? Ida <ida@example.net>, <b>R&amp;D</b>",
            "agent intercom/admin/8 (private): Doubtful",
            "agent intercom/admin/8: Mine",
            "visitor intercom/contact/u: Rating: 4 + Quick",
        ]
    );
    assert_eq!(warned(chat), ["part_type ai_digest", "line snoozed", "line"]);
}

#[test]
fn links_beyond_the_limit_of_parts_share_the_last_part() {
    let files = Value::from_iter((0..20).map(|n| json!({"name": n.to_string()})));
    let record = intercom(
        "Hi",
        json!([{"part_type": "comment", "body": "Photos", "attachments": files}]),
    );
    let last = contents(&read_json(&[record])[0]).remove(1);
    assert!(last.ends_with(" + 13 + 14\n15\n16\n17\n18\n19"), "{last}");
}

#[test]
fn zendesk_reads_a_bulk_response_without_its_deleted_chats() {
    let time = "2021-01-05T10:00:00Z";
    let chat = |id: &str| {
        json!({"id": id, "type": "chat", "timestamp": time, "visitor": {"id": "v"}, "rating": "bad", "comment": "Late", "history": [
            {"type": "chat.msg", "nick": "agent:4", "msg": "Size?", "options": "S/M", "timestamp": time},
            {"type": "chat.whisper", "nick": "agent:4", "msg": "Careful", "timestamp": time},
            {"type": "chat.rating", "new_rating": "bad", "timestamp": time},
        ]})
    };
    let deleted = json!({"id": "a", "type": "chat", "deleted": true});
    let chats = read_json(&[
        deleted,
        json!({"count": 2, "docs": {"a": chat("a"), "b": chat("b")}}),
    ]);
    assert_eq!((chats.len(), chats[0].external_ref.as_str()), (1, "zendesk/b"));
    assert_eq!(
        contents(&chats[0]),
        [
            "agent zendesk/agent/4: Size? + S/M",
            "agent zendesk/agent/4 (private): Careful",
            "visitor zendesk/visitor/v: Rating: bad",
            "visitor zendesk/visitor/v: Late",
        ]
    );
    assert_eq!(warned(&chats[0]), ["type chat.whisper"]);
}

#[test]
fn an_email_that_chatwoot_has_forwarded_is_private() {
    let forwarded =
        json!({"message_type": 1, "content": "Sue?", "content_attributes": {"forwarded_message_id": 4}});
    let chat = &read_json(&[page(5, 1, json!([forwarded]))])[0];
    assert_eq!(contents(chat), ["agent agent/desk (private): Sue?"]);
}

#[test]
fn intercom_warns_unless_the_input_has_every_page() {
    let page = |number: u64| {
        let author = json!({"type": "user", "id": "u"});
        let part =
            json!({"id": number, "part_type": "comment", "body": "x", "created_at": START, "author": author});
        json!({"id": "1", "created_at": START, "conversation_parts":
               {"total_count": 1, "pages": {"page": number, "total_pages": 2}, "conversation_parts": [part]}})
    };
    assert_eq!(warned(&read_json(&[page(2), page(2)])[0]), ["conversation_parts"]);
    let whole = &read_json(&[page(2), page(1)])[0];
    assert_eq!((whole.turns.len(), whole.warnings.len()), (2, 0));
}

#[test]
fn a_zendesk_visitor_may_change_their_name() {
    let entry = |kind: &str, name: &str, text: &str| json!({"type": kind, "name": name, "msg": text, "timestamp": START});
    let history = [
        entry("chat.memberjoin", "Visitor 9", ""),
        entry("chat.msg", "Visitor 9", "a"),
        entry("chat.msg", "Ann", "b"),
    ];
    let record = json!({"id": "1", "type": "chat", "timestamp": START, "started_by": "visitor",
                        "visitor": {"id": "v", "name": "Ann"}, "history": history});
    assert_eq!(
        contents(&read_json(&[record])[0]),
        ["visitor zendesk/visitor/v: a", "visitor zendesk/visitor/v: b"]
    );
}
