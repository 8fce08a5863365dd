//! An import does not undo an erasure: the cluster recognises the same file, and `--erased` covers others.

use std::io::Write as _;

use flate2::Compression;
use flate2::write::GzEncoder;
use serde_json::Value;

use super::shell::{Shell, line};

fn two_chats() -> String {
    line("t-1", "anna", "carl") + &line("t-2", "bert", "dora")
}

/// Returns the numbers of conversations, messages, already stored messages and erased lines.
fn counts(printed: &[Value]) -> [u64; 4] {
    ["conversations", "messages", "already_stored", "erased"].map(|name| printed[0][name].as_u64().unwrap())
}

fn warns(printed: &[Value]) -> bool {
    let warnings = printed[0]["warnings"].as_array().unwrap();
    assert!(
        warnings.iter().all(|warning| warning["field"] == "--erased"),
        "{warnings:?}"
    );
    !warnings.is_empty()
}

async fn imported() -> Shell {
    let shell = Shell::start().await;
    shell.write("chats", two_chats());
    let first = shell.run("import chats").await;
    assert_eq!((counts(&first), warns(&first)), ([2, 4, 0, 0], false));
    shell
}

#[tokio::test(flavor = "multi_thread")]
async fn the_same_file_adds_nothing_after_destruction_however_it_is_saved() {
    let shell = imported().await;
    let erased = shell.by_id("--ref t-1").await;
    shell.run("subject erase anna --urgent --wait destroyed").await;
    let windows = format!("\u{feff}{}", two_chats().replace('\n', "\r\n"));
    let utf16: Vec<u8> = windows.encode_utf16().flat_map(u16::to_le_bytes).collect();
    shell.write("utf16", utf16);
    let mut zipped = GzEncoder::new(Vec::new(), Compression::fast());
    zipped.write_all(two_chats().as_bytes()).unwrap();
    shell.write("zipped", zipped.finish().unwrap());
    for arguments in ["chats", "chats --skip-bad", "utf16", "zipped"] {
        let again = shell.run(&format!("import {arguments}")).await;
        assert_eq!(
            (counts(&again), warns(&again)),
            ([0, 0, 2, 1], false),
            "{arguments}"
        );
    }
    // Every line that is taken is left out, which is not an error.
    assert_eq!(
        counts(&shell.run("import chats --conversations 1").await),
        [0, 0, 0, 1]
    );
    assert_eq!(shell.texts(&erased).await, ["ERASED", "ERASED"]);
    assert_eq!(shell.texts("--ref t-2").await, ["Grüße", "Hello"]);
    assert_eq!(shell.refused("read --ref t-1").await["code"], "NOT_FOUND");
    shell.assert_unknown("anna").await;
}

#[tokio::test(flavor = "multi_thread")]
async fn a_held_erasure_leaves_a_line_out_until_it_is_cancelled() {
    let shell = imported().await;
    let erasure = shell.run("subject erase anna --hold 3600").await.remove(0);
    assert_eq!(counts(&shell.run("import chats").await), [0, 0, 2, 1]);
    let request = erasure["request"].as_str().unwrap();
    let cancelled = shell.run(&format!("erasure cancel {request}")).await;
    assert_eq!(cancelled[0]["status"], "CANCELLED");
    assert_eq!(counts(&shell.run("import chats").await), [0, 0, 4, 0]);
    assert_eq!(shell.texts("--ref t-1").await, ["Grüße", "Hello"]);
    shell.write("newer", line("t-3", "anna", "carl"));
    let newer = shell.run("import newer").await;
    assert_eq!((counts(&newer), warns(&newer)), ([1, 2, 0, 0], false));
}

#[tokio::test(flavor = "multi_thread")]
async fn an_erased_conversation_stays_erased_through_a_pipe() {
    let shell = Shell::start().await;
    assert_eq!(counts(&shell.pipe("import -", &two_chats()).await), [2, 4, 0, 0]);
    shell.run("conversation erase --ref t-1").await;
    assert_eq!(counts(&shell.pipe("import -", &two_chats()).await), [0, 0, 2, 1]);
    shell
        .run("conversation erase --ref t-2 --urgent --wait destroyed")
        .await;
    assert_eq!(
        counts(&shell.pipe("import /dev/stdin", &two_chats()).await),
        [0, 0, 0, 2]
    );
    shell.write("chats", two_chats());
    assert_eq!(counts(&shell.run("import chats").await), [0, 0, 0, 2]);
}

#[tokio::test(flavor = "multi_thread")]
async fn a_newer_file_needs_the_list_and_warns_without_it() {
    let shell = imported().await;
    shell.write("tickets/.keep", "");
    shell.run("subject erase anna --ticket tickets/1").await;
    shell.run("conversation erase --ref t-2 --ticket tickets/2").await;
    shell
        .run("subject erase carl --ticket tickets/3 --urgent --wait destroyed")
        .await;
    let newer = two_chats() + &line("t-3", "anna", "dora") + &line("t-4", "bert", "carl");
    shell.write("newer", &newer);
    let listed = shell.run("import newer --erased tickets").await;
    assert_eq!((counts(&listed), warns(&listed)), ([1, 2, 0, 3], false));
    assert_eq!(shell.run("read --ref t-4").await[1]["author"], "agent/desk");

    shell.write("list", "\u{feff}ANNA \r\n\r\nt-2\r\n");
    let listed = shell.run("import newer --erased list --erased tickets/3").await;
    assert_eq!(counts(&listed), [0, 0, 2, 3]);
    let error = shell.refused("import newer --erased missing").await;
    assert!(
        error["message"]
            .as_str()
            .unwrap()
            .starts_with("cannot read missing")
    );
    shell.assert_unknown("anna").await;
    shell.assert_unknown("carl").await;

    let other = shell.run("import newer --erased tickets --tenant other").await;
    assert_eq!(counts(&other), [4, 8, 0, 0]);
    shell.write("newest", line("t-3", "anna", "dora"));
    let unlisted = shell.run("import newest").await;
    assert_eq!((counts(&unlisted), warns(&unlisted)), ([1, 2, 0, 0], true));
}

#[tokio::test(flavor = "multi_thread")]
async fn a_repeated_import_does_not_bring_an_erased_agent_back() {
    let shell = imported().await;
    shell.run("subject erase carl --urgent --wait destroyed").await;
    assert_eq!(counts(&shell.run("import chats").await), [0, 0, 4, 0]);
    shell.assert_unknown("carl").await;
    let messages = shell.run("read --ref t-1").await;
    assert_eq!(messages[1]["text"], "Hello");
    assert!(messages[1].get("author").is_none());
}
