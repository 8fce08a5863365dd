//! Which references are one person, and that a refused call leaves no person behind.

use super::shell::{Shell, line};

/// The plain spelling, then a decomposed one, capitals, a final space and an invisible character.
const SPELLINGS: [&str; 5] = [
    "ren\u{e9}@example.org",
    "rene\u{301}@example.org",
    "Ren\u{e9}@Example.org",
    "ren\u{e9}@example.org ",
    "\u{200e}ren\u{e9}@example.org",
];

#[tokio::test(flavor = "multi_thread")]
async fn a_reference_rule_makes_several_spellings_one_person() {
    let shell = Shell::start().await;
    let lines = SPELLINGS.iter().enumerate();
    let lines = lines.map(|(index, visitor)| line(&format!("s-{index}"), visitor, "carl"));
    shell.write("chats", lines.collect::<String>());
    for (rule, expected) in [
        ("default", [true, true, false, true, true]),
        ("canonical", [true, true, false, true, true]),
        ("case-folded", [true; 5]),
    ] {
        let tenant = format!("--tenant {rule}");
        if rule != "default" {
            shell.run(&format!("policy references {rule} {tenant}")).await;
        }
        assert_eq!(
            shell.run(&format!("import chats {tenant}")).await[0]["conversations"],
            5
        );
        let mut conversations = Vec::new();
        for index in 0..SPELLINGS.len() {
            conversations.push(shell.by_id(&format!("--ref s-{index} {tenant}")).await);
        }
        shell
            .run(&format!("subject erase {} {tenant}", SPELLINGS[0]))
            .await;
        for (which, is_erased) in conversations.iter().zip(expected) {
            let expected = if is_erased {
                ["ERASED"; 2]
            } else {
                ["Grüße", "Hello"]
            };
            assert_eq!(
                shell.texts(&format!("{which} {tenant}")).await,
                expected,
                "{rule}"
            );
        }
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn a_refused_call_creates_no_key() {
    let shell = Shell::start().await;
    shell.run("conversation create --ref t --visitor anna").await;
    let differs = shell
        .refused("conversation create --ref t --visitor bert --agent carl")
        .await;
    assert_eq!(differs["reason"], "CONVERSATION_DIFFERS");
    shell.write("chats", line("t", "dora", "emil"));
    assert_eq!(
        shell.refused("import chats").await["reason"],
        "CONVERSATION_DIFFERS"
    );
    shell.run("conversation close --ref t").await;
    for author in ["--from visitor --author fritz", "--from agent --author gina"] {
        let closed = shell
            .refused(&format!("append --ref t {author} --text late"))
            .await;
        assert_eq!(closed["reason"], "CONVERSATION_CLOSED");
    }
    for subject in ["bert", "carl", "dora", "emil", "fritz", "gina"] {
        shell.assert_unknown(subject).await;
    }
}
