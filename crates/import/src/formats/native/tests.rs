//! Tests of the native format.

use proptest::prelude::*;

use super::*;
use crate::chat::Piece;
use crate::settings::ReadOptions;

const GOOD: &str = r#"{"id":"t-1","topics":["parcel"],"turns":[{"from":"visitor","text":"Hi"},{"from":"agent","text":"Hello"}]}"#;

fn parse(text: &str) -> Result<Chat, Malformed> {
    super::parse(Place::line(1), text, &Settings::new(ReadOptions::default()))
}

fn ignoring(keys: &str, text: &str) -> Chat {
    let mut options = ReadOptions::default();
    options.file.ignore = keys.split(',').map(str::to_owned).collect();
    super::parse(Place::line(1), text, &Settings::new(options)).unwrap()
}

fn participants(chat: &Chat) -> Vec<&str> {
    chat.participants.iter().map(|who| who.subject.as_str()).collect()
}

fn authors(chat: &Chat) -> Vec<&str> {
    chat.turns
        .iter()
        .map(|turn| turn.author.subject.as_str())
        .collect()
}

fn refused(text: &str) -> (String, String) {
    let malformed = parse(text).err().unwrap();
    (malformed.field, malformed.problem)
}

#[test]
fn a_line_becomes_a_conversation_with_its_messages_in_order() {
    let chat = parse(GOOD).unwrap();
    assert_eq!(chat.external_ref, "t-1");
    assert_eq!(participants(&chat), ["visitor/t-1", "agent/desk"]);
    assert_eq!(authors(&chat), ["visitor/t-1", "agent/desk"]);
    assert!(!chat.has_times() && !chat.is_closed && chat.warnings.is_empty());
}

#[test]
fn a_line_carries_a_whole_conversation() {
    let chat = parse(
        r#"{"id":"t","profile":"PEER","title":"Plans","purposes":["a","b"],"retention_class":"long",
        "participants":[{"subject":"x","kind":"visitor"},{"subject":"y","kind":"agent"}],
        "created_at":"2020-01-01T00:00:00Z","closed_at":1577923200,"turns":[
        {"from":"agent","author":"y","private":true,"purpose":"b","time":"2020-01-01T01:00:00+01:00",
         "parts":[{"text":"hi","about":["z"]},{"data":"e30=","media_type":"application/json"}],
         "attachments":[{"name":"a.txt","base64":"YQ=="},{"name":"b","url":"https://files.example/b"}]}]}"#,
    )
    .unwrap();
    assert!(chat.profile == Profile::Peer && chat.is_closed && chat.unknown_keys.counts().is_empty());
    assert_eq!([&chat.title, &chat.retention_class], ["Plans", "long"]);
    assert_eq!((participants(&chat), authors(&chat)), (vec!["x", "y"], vec!["y"]));
    let turn = &chat.turns[0];
    assert_eq!(
        (turn.time, chat.closed_at),
        (chat.created_at, Some(1_577_923_200_000))
    );
    assert!(turn.is_private && turn.plain.is_none() && turn.purpose.as_deref() == Some("b"));
    assert_eq!(
        (turn.pieces.len(), turn.attachments(), chat.warnings.len()),
        (4, 1, 1)
    );
    assert_eq!(turn.pieces[0].about(), ["z"]);
    assert!(
        matches!(&turn.pieces[3], Piece::Inline(part) if *part == input::text("b <https://files.example/b>"))
    );
}

#[test]
fn a_malformed_turn_is_refused_by_its_field() {
    for (keys, field) in [
        (r#""time":"soon""#, "time"),
        (r#""private":true"#, "private"),
        (r#""purpose":"other""#, "purpose"),
        (r#""parts":[{}]"#, "parts[0]"),
        (r#""parts":[{"text":"x","about":[""]}]"#, "parts[0].about[0]"),
        (
            r#""attachments":[{"name":"a","base64":"?"}]"#,
            "attachments[0].base64",
        ),
        (r#""attachments":[{"path":"a"}]"#, "attachments[0].path"),
    ] {
        let line =
            format!(r#"{{"id":"t","purposes":["a"],"turns":[{{"from":"visitor","text":"x",{keys}}}]}}"#);
        assert_eq!(refused(&line).0, format!("turns[0].{field}"));
    }
}

#[test]
fn visitor_and_agent_may_be_named() {
    let text = r#"{"id":"t","visitor":"v/9","agent":"a/9","turns":[{"from":"agent","text":"x"}]}"#;
    assert_eq!(participants(&parse(text).unwrap()), ["v/9", "a/9"]);
}

#[test]
fn a_malformed_line_is_refused_by_its_field() {
    let cases = [
        ("x", "line", "is not JSON (column 1)"),
        (
            "{",
            "line",
            "is not JSON (column 1); it is incomplete, or continues in a line that starts with { and is not indented",
        ),
        ("[]", "line", "is not an object"),
        (r#"{"turns":[]}"#, "id", "is missing"),
        (r#"{"id":"","turns":[]}"#, "id", "is empty"),
        (r#"{"id":true,"turns":[]}"#, "id", "is not text"),
        (r#"{"id":"t"}"#, "turns", "is missing"),
        (r#"{"id":"t","turns":{}}"#, "turns", "is not a list"),
        (
            r#"{"id":"t","topics":[1],"turns":[]}"#,
            "topics[0]",
            "is not text",
        ),
        (r#"{"id":"t","turns":["x"]}"#, "turns[0]", "is not an object"),
        (
            r#"{"id":"t","turns":[{"text":"x"}]}"#,
            "turns[0].from",
            "is missing",
        ),
        (
            r#"{"id":"t","turns":[{"from":"agent","text":"x"},{"from":"me","text":"x"}]}"#,
            "turns[1].from",
            "is not visitor, agent or bot",
        ),
        (
            r#"{"id":"t","turns":[{"from":"agent"}]}"#,
            "turns[0].text",
            "is missing",
        ),
        (
            r#"{"id":"t","turns":[{"from":"agent","text":1}]}"#,
            "turns[0].text",
            "is not text",
        ),
        (r#"{"id":"t","visitor":{},"turns":[]}"#, "visitor", "is not text"),
    ];
    for (text, field, problem) in cases {
        assert_eq!(refused(text), (field.to_owned(), problem.to_owned()), "{text}");
    }
}

#[test]
fn numbers_nulls_bots_and_empty_turns_are_accepted() {
    let text = r#"{"id":4711,"visitor":8.0,"agent":null,"topics":null,"turns":[
        {"from":"bot","text":""},{"from":"agent","text":null}]}"#;
    let chat = parse(text).unwrap();
    assert_eq!(chat.external_ref, "4711");
    assert_eq!(participants(&chat), ["8", "agent/desk"]);
    assert_eq!(authors(&chat), ["bot/desk", "agent/desk"]);
    for turn in &chat.turns {
        assert!(matches!(turn.pieces.as_slice(), [Piece::Inline(part)] if *part == input::text("")));
    }
}

#[test]
fn a_role_may_have_capitals_and_spaces() {
    let chat = parse(r#"{"id":"t","turns":[{"from":" Agent ","text":"x"}]}"#).unwrap();
    assert!(chat.turns[0].author.kind() == ParticipantKind::Agent);
}

#[test]
fn a_number_that_may_have_been_rounded_is_refused() {
    for id in ["1.5", "123456789012345678901234567890"] {
        assert_eq!(refused(&format!(r#"{{"id":{id},"turns":[]}}"#)).0, "id");
    }
}

#[test]
fn other_formats_are_named() {
    for (text, format) in [
        ("id;from;text", "CSV"),
        (r#""id","text""#, "CSV"),
        ("<?xml", "XML"),
    ] {
        let problem = refused(text).1;
        assert!(problem.starts_with(&format!("looks like {format}")), "{problem}");
        assert!(problem.contains("expected JSON Lines"), "{problem}");
    }
}

#[test]
fn an_unknown_key_with_a_value_is_refused_until_it_is_ignored() {
    let line = |own: &str, of_turn: &str| {
        format!(r#"{{"id":"t",{own}"turns":[{{{of_turn}"from":"agent","text":"x"}}]}}"#)
    };
    for (text, field) in [
        (line("", r#""audience":"team","#), "turns[].audience"),
        (line("", r#""public":false,"#), "turns[].public"),
        (line(r#""private":true,"#, ""), "private"),
        (line(r#""vistor":"v","#, ""), "vistor"),
    ] {
        assert_eq!(refused(&text).0, field);
        let chat = ignoring(field.trim_prefix("turns[]."), &text);
        assert_eq!(
            Vec::from_iter(chat.unknown_keys.counts()),
            [(field.to_owned(), 1)]
        );
    }
    assert!(parse(&line(r#""tags":[],"note":"","#, r#""mood":null,"#)).is_ok());
}

#[test]
fn limits_hold_before_anything_is_sent() {
    let long =
        |field: &str, bytes: usize| format!(r#"{{"id":"t","{field}":"{}","turns":[]}}"#, "x".repeat(bytes));
    assert!(parse(&long("visitor", 128)).is_ok());
    assert_eq!(refused(&long("visitor", 129)).0, "visitor");
    let id = format!(r#"{{"id":"{}","turns":[]}}"#, "x".repeat(125));
    assert_eq!(refused(&id).0, "id");
    let text = format!(
        r#"{{"id":"t","turns":[{{"from":"agent","text":"{}"}}]}}"#,
        "x".repeat(limits::MESSAGE_BYTES_MAX + 1)
    );
    assert_eq!(refused(&text).0, "turns[0].text");
}

proptest! {
    #[test]
    fn the_parser_never_panics(bytes in proptest::collection::vec(any::<u8>(), 0..200)) {
        let _ = parse(&String::from_utf8_lossy(&bytes));
    }

    #[test]
    fn an_error_does_not_quote_the_line(secret in "[a-z]{12}") {
        let text = format!(r#"{{"id":"t","turns":[{{"from":"{secret}","text":"{secret}"}}]}}"#);
        let malformed = parse(&text).err().unwrap();
        let debug_text = format!("{malformed:?}");
        prop_assert!(!debug_text.contains(&secret));
    }
}

#[test]
fn a_line_carries_what_a_desk_has_set() {
    let chat = parse(
        r#"{"id":"t","participants":[{"subject":"v","kind":"visitor"}],"assignee":"a","labels":["vip"],
        "fields":{"order":"7"},"former_participants":[{"subject":"f","kind":"agent"}],"turns":[
        {"from":"visitor","text":"Hi"},{"from":"agent","author":"f","parts":[{"quote":0}]}]}"#,
    )
    .unwrap();
    assert_eq!(participants(&chat), ["v", "f", "a"]);
    assert_eq!(chat.desk.assignee.as_deref(), Some("a"));
    assert_eq!(
        [
            &chat.desk.former[0],
            &chat.desk.labels[0],
            &chat.desk.fields["order"]
        ],
        ["f", "vip", "7"]
    );
    assert!(matches!(chat.turns[1].pieces[0], Piece::Quote { number: 1, .. }));
    assert!(chat.unknown_keys.counts().is_empty());
    let foreign = ignoring(
        "assignee,labels,fields",
        r#"{"id":"t","assignee":{"id":1},"labels":"a,b","fields":[1],"turns":[]}"#,
    );
    assert_eq!(foreign.unknown_keys.counts().len(), 3);
}

#[test]
fn a_desk_state_or_a_quote_that_cannot_be_stored_is_refused() {
    for (keys, field) in [
        (
            r#""turns":[{"from":"bot","parts":[{"quote":0}]}]"#,
            "turns[0].parts",
        ),
        (
            r#""turns":[{"from":"bot","parts":[{"quote":-1}]}]"#,
            "turns[0].parts[0].quote",
        ),
        (r#""assignee":"v","turns":[]"#, "assignee"),
        (
            r#""former_participants":[{"subject":"v","kind":"visitor"}],"turns":[]"#,
            "former_participants",
        ),
        (r#""labels":[""],"turns":[]"#, "labels[0]"),
    ] {
        assert_eq!(refused(&format!(r#"{{"id":"t","visitor":"v",{keys}}}"#)).0, field);
    }
}

#[test]
fn a_parent_that_cannot_be_stored_is_refused() {
    let line = |last: &str| {
        format!(
            r#"{{"id":"t","turns":[{{"from":"bot","text":"a","purpose":"p"}},{{"from":"bot","text":"b","parent_turn":0,"private":true}},
            {{"from":"bot","parent_turn":0,"annotation":{{"name":"n","value":""}}}},{{"from":"bot",{last}}}]}}"#
        )
    };
    for (last, field) in [
        (r#""text":"x","parent_turn":3"#, "parent_turn"),
        (r#""text":"x","parent_turn":0.5"#, "parent_turn"),
        (r#""text":"x","parent_turn":1,"private":true"#, "parent_turn"),
        (
            r#""parent_turn":1,"annotation":{"name":"n","value":"v"}"#,
            "parent_turn",
        ),
        (
            r#""parent_turn":2,"annotation":{"name":"n","value":"v"}"#,
            "parent_turn",
        ),
        (
            r#""parent_turn":0,"purpose":"q","annotation":{"name":"n","value":"v"}"#,
            "parent_turn",
        ),
        (
            r#""parent_turn":0,"annotation":{"name":"n","valeu":"v"}"#,
            "annotation.value",
        ),
        (r#""parent_turn":0,"annotation":{"value":"v"}"#, "annotation.name"),
        (
            r#""text":"x","parent_turn":0,"annotation":{"name":"n","value":"v"}"#,
            "annotation",
        ),
    ] {
        assert_eq!(refused(&line(last)).0, format!("turns[3].{field}"), "{last}");
    }
    let chat = ignoring(
        "annotation",
        &line(r#""text":"x","annotation":"of another tool""#),
    );
    assert_eq!(
        (chat.turns[2].parent, chat.turns[2].purpose.as_deref()),
        (Some(1), Some("p"))
    );
    assert_eq!(chat.unknown_keys.counts().len(), 1);
    for index in ["0.0", r#""0""#] {
        let chat = parse(&line(&format!(
            r#""parent_turn":{index},"annotation":{{"name":"stars","value":5.0}}"#
        )))
        .unwrap();
        let rating = &chat.turns[3];
        assert_eq!(
            (rating.parent, &*rating.annotation.as_ref().unwrap().value),
            (Some(1), "5")
        );
    }
}

#[test]
fn a_private_mark_is_never_dropped() {
    for (content, field) in [
        (
            r#""parent_turn":0,"annotation":{"name":"fraud","value":"likely","private":true}"#,
            "annotation.private",
        ),
        (r#""parts":[{"text":"x","internal":true}]"#, "parts[].internal"),
        (
            r#""parts":[{"attachment":{"url":"https://a.example","public":false}}]"#,
            "attachments[].public",
        ),
    ] {
        let line =
            format!(r#"{{"id":"t","turns":[{{"from":"visitor","text":"x"}},{{"from":"agent",{content}}}]}}"#);
        assert_eq!(refused(&line).0, format!("turns[].{field}"));
    }
}
