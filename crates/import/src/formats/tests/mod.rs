//! Reads small files of each format, and compares authors, times and order.

mod damage;
mod vendors;

use eunoe_client::types::part;
use jiff::Timestamp;

use super::*;
use crate::chat::{Piece, role};
use crate::groups::{self, HELD_BYTES_MAX};
use crate::settings::{Column, ReadOptions};
use crate::times::DateOrder;

/// Returns the conversations and the rejections, or the failure of the whole file.
fn read_with(
    file: &[u8],
    options: ReadOptions,
    held_bytes_max: usize,
) -> Result<(Vec<Chat>, Vec<String>), String> {
    let passes = Passes::of_bytes(file);
    let settings = Settings::in_utc(options);
    let Selection { format, files, .. } = Selection::of_file(passes, &settings).unwrap();
    let mut chats = Vec::<Chat>::new();
    let mut rejected = Vec::new();
    let read = groups::read(&files, format, &settings, held_bytes_max, &mut |next| {
        match next {
            Ok(chat) => chats.push(chat),
            Err(failure) => rejected.push(failure.to_string()),
        }
        Ok(true)
    });
    read.map_err(|failure| failure.to_string())?;
    chats.retain(|chat| !chat.turns.is_empty());
    chats.sort_by_key(|chat| chat.place.line);
    Ok((chats, rejected))
}

fn read(file: impl AsRef<[u8]>, options: ReadOptions) -> Vec<Chat> {
    let (chats, rejected) = read_with(file.as_ref(), options, HELD_BYTES_MAX).unwrap();
    assert_eq!(rejected, Vec::<String>::new());
    chats
}

fn failure(file: &str) -> String {
    read_with(file.as_bytes(), ReadOptions::default(), HELD_BYTES_MAX)
        .err()
        .unwrap()
}

/// Describes each turn as `time role author: parts`.
pub(super) fn turns(chat: &Chat) -> Vec<String> {
    let text = |piece: &Piece| {
        let Piece::Inline(inline) = piece else {
            panic!("expected an inline part")
        };
        let Some(part::Content::Text(text)) = &inline.content else {
            panic!("expected text")
        };
        text.clone()
    };
    let turns = chat.turns.iter().map(|turn| {
        let time = Timestamp::from_millisecond(turn.time.unwrap()).unwrap();
        let parts: Vec<String> = turn.pieces.iter().map(text).collect();
        let private = if turn.is_private { " (private)" } else { "" };
        format!(
            "{time} {} {}{private}: {}",
            role(&turn.author),
            turn.author.subject,
            parts.join(" + ")
        )
    });
    turns.collect()
}

#[test]
fn chatwoot_pages_are_joined_and_accounts_stay_apart() {
    let file = r#"{"data":{"meta":{},"payload":[
      {"id":7,"account_id":2,"inbox_id":1,"status":"open","meta":{"sender":{"id":4}},"messages":[
        {"id":1,"message_type":0,"content":"Other shop","created_at":1600000000}]},
      {"id":7,"account_id":1,"inbox_id":1,"status":"resolved","timestamp":1600000300,"meta":{"sender":{"id":5}},
       "messages":[{"id":5000000000,"message_type":1,"content":"Done","created_at":1600000120,"sender":{"id":3,"type":"user"}}]}]}}
    {"meta":{"contact":{"id":5}},"payload":[
      {"id":13,"conversation_id":7,"message_type":2,"content":"Assigned","created_at":1600000060},
      {"id":14,"conversation_id":7,"message_type":1,"private":true,"content":"VIP","created_at":1600000120,"sender":{"id":3}},
      {"id":5000000000,"conversation_id":7,"message_type":1,"content":"Done","created_at":1600000120,"sender":{"id":3}}]}
    {"id":99,"conversation":{"id":7},"message_type":"incoming","content":null,"created_at":"2020-09-13T12:26:40Z",
     "attachments":[{"file_type":"image","data_url":"https://files.example/1"}]}"#;
    let chats = read(file, ReadOptions::default());
    let references: Vec<_> = chats.iter().map(|chat| chat.external_ref.as_str()).collect();
    assert_eq!(references, ["chatwoot/2/7", "chatwoot/1/7"]);
    assert_eq!(
        [chats[0].closed_at, chats[1].closed_at],
        [None, Some(1_600_000_300_000)]
    );
    assert_eq!(
        turns(&chats[1]),
        [
            "2020-09-13T12:26:40Z visitor chatwoot/contact/5: image <https://files.example/1>",
            "2020-09-13T12:28:40Z agent chatwoot/user/3 (private): VIP",
            "2020-09-13T12:28:40Z agent chatwoot/user/3: Done",
        ]
    );
}

#[test]
fn intercom_starts_with_the_source_and_keeps_notes_private() {
    let file = r#"{"type":"conversation","id":"31","created_at":1600000000,"state":"closed",
      "contacts":{"contacts":[{"id":"u2"}]},
      "source":{"subject":"<p>Invoice</p>","body":"<p>A &amp; B</p>","author":{"type":"lead","id":"u1"}},
      "conversation_parts":{"total_count":3,"conversation_parts":[
        {"id":"1","part_type":"assignment","body":null,"created_at":1600000060,"author":{"type":"admin","id":"8"}},
        {"id":"2","part_type":"note","body":"Check","created_at":1600000060,"author":{"type":"admin","id":"8"}},
        {"id":"3","part_type":"close","body":"Bye","created_at":1600000120,"author":{"type":"bot","id":"9"}}]}}"#;
    let chat = &read(file, ReadOptions::default())[0];
    assert_eq!([&chat.external_ref, &chat.title], ["intercom/31", "Invoice"]);
    assert_eq!(chat.closed_at, Some(1_600_000_120_000));
    assert_eq!(
        turns(chat),
        [
            "2020-09-13T12:26:40Z visitor intercom/contact/u2: A & B",
            "2020-09-13T12:27:40Z agent intercom/admin/8 (private): Check",
            "2020-09-13T12:28:40Z bot intercom/bot/9: Bye",
        ]
    );
}

#[test]
fn a_zendesk_chat_that_is_exported_again_is_read_once() {
    let start = r#"{"id":"a.1","type":"chat","timestamp":"2021-01-05T10:00:00Z","visitor":{"id":"1.20"},"history":[
        {"type":"chat.memberjoin","nick":"visitor:1","timestamp":"2021-01-05T10:00:00Z"},
        {"type":"chat.msg","nick":"visitor:1","msg":"Hi","msg_id":null,"timestamp":"2021-01-05T10:00:05Z"}"#;
    let reply = r#"{"type":"chat.msg","nick":"agent:44","msg":"Hello","timestamp":"2021-01-05T10:01:00Z"}"#;
    let offline = r#"{"id":"b","type":"offline_msg","timestamp":"2021-01-06T10:00:00Z","visitor":{"id":""},"message":"Call me"}"#;
    let file = format!("{{\"chats\":[{start}]}},\n{offline},\n{start},{reply}]}}],\"count\":3}}");
    let chats = read(file, ReadOptions::default());
    assert_eq!(
        turns(&chats[0]),
        [
            "2021-01-05T10:00:05Z visitor zendesk/visitor/1.20: Hi",
            "2021-01-05T10:01:00Z agent zendesk/agent/44: Hello",
        ]
    );
    assert_eq!(
        turns(&chats[1]),
        ["2021-01-06T10:00:00Z visitor visitor/zendesk/b: Call me"]
    );
}

const TABLE: &str = "Conversation,Time,From,Author,Text\n\
                     1,2021-01-05 10:01,agent,,\"Grüße\n\"\"Team\"\"\"\n\
                     2,2021-01-05 09:00,Visitor,v/2,Other\n\
                     1.0,2021-01-05 10:00,visitor,v/1,Hi\n";

#[test]
fn a_table_reads_the_same_however_it_was_saved() {
    let titled = format!("sep=;\nChats of January;;\n\n{};;;;\n", TABLE.replace(',', ";"));
    let tabs = format!("\u{feff}{}", TABLE.replace(',', "\t").replace('\n', "\r\n"));
    let mut options = ReadOptions::default();
    options.file.encoding = Some(encoding_rs::WINDOWS_1252);
    let origin = read(TABLE, ReadOptions::default())[0].origin;
    for file in [
        format!("\u{feff}{}", TABLE.trim_end()).into_bytes(),
        encoding_rs::WINDOWS_1252.encode(&titled).0.into_owned(),
        tabs.encode_utf16().flat_map(u16::to_le_bytes).collect(),
    ] {
        // Without a budget, each conversation takes a pass of its own.
        for held_bytes_max in [0, HELD_BYTES_MAX] {
            let (chats, rejected) = read_with(&file, options.clone(), held_bytes_max).unwrap();
            assert_eq!((chats.len(), rejected.len(), chats[0].origin), (2, 0, origin));
            assert_eq!(
                turns(&chats[0]),
                [
                    "2021-01-05T10:00:00Z visitor v/1: Hi",
                    "2021-01-05T10:01:00Z agent agent/desk: Grüße\n\"Team\"",
                ]
            );
        }
    }
}

#[test]
fn a_malformed_row_rejects_only_its_conversation() {
    let file = format!("{TABLE}\n1,2021-01-05 11:00,agent,,Yes, tomorrow\n");
    let (chats, rejected) = read_with(file.as_bytes(), ReadOptions::default(), 0).unwrap();
    assert_eq!((chats.len(), chats[0].external_ref.as_str()), (1, "2"));
    assert_eq!(
        rejected,
        ["line 7: line: has more cells than the header: put quotes around the text"]
    );
    assert!(
        failure(&format!("{TABLE}1,2021-01-05 11:00,agent,,\"Yes\n"))
            .contains("line 6 has an unclosed quote")
    );
}

#[test]
fn options_settle_column_names_and_the_date_order() {
    let file = "Case;Day;Time;Author;Text\n9;03.04.2021;10:00;Ann;Hi\n";
    let mut options = ReadOptions {
        columns: vec![
            (Column::Conversation, "case".to_owned()),
            (Column::Date, "DAY".to_owned()),
        ],
        ..ReadOptions::default()
    };
    let ambiguous = read_with(file.as_bytes(), options.clone(), 0).err().unwrap();
    assert!(
        ambiguous.contains("line 2") && ambiguous.contains("--date-order"),
        "{ambiguous}"
    );
    options.file.date_order = Some(DateOrder::Dmy);
    assert_eq!(
        turns(&read(file, options)[0]),
        ["2021-04-03T10:00:00Z visitor Ann: Hi"]
    );
    assert!(failure("time,author,text\n13/1/21,a,x\n1/13/21,a,y\n").contains("--date-order"));
    assert!(failure("case,time,from,text\n").contains("--columns conversation="));
    assert!(failure("when,author,text\n").contains("--columns time="));
}

#[test]
fn a_table_without_roles_needs_a_clear_owner() {
    let file = "ticket,time,author,text\n1,2021-01-05 10:00,Ida,Hi\n2,2021-01-05 10:00,Bo,Offer\n\
                2,2021-01-05 10:01,Lev,Yes\n2,2021-01-05 10:02,Al,Sent\n";
    let owners = |agent: &str, visitors: &[&str]| {
        let options = ReadOptions {
            agents: vec![agent.to_owned()],
            visitors: visitors.iter().map(|name| (*name).to_owned()).collect(),
            ..ReadOptions::default()
        };
        let (chats, rejected) = read_with(file.as_bytes(), options, HELD_BYTES_MAX)?;
        let owners = chats.iter().map(|chat| chat.principal().unwrap().subject.clone());
        Ok::<_, String>(Vec::from_iter(owners.chain(rejected)).join(", "))
    };
    assert_eq!(owners("al", &["lev"]).unwrap(), "Ida, Lev");
    assert!(
        owners("al", &[])
            .unwrap()
            .starts_with("Ida, line 3: author: --agent leaves 2 authors")
    );
    assert!(
        owners("Alma", &[])
            .unwrap_err()
            .starts_with("--agent names no author")
    );
}
