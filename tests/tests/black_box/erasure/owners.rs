//! Erasing a visitor makes their messages unreadable, wherever they are in a conversation's participants.

use eunoe_client::input;
use eunoe_client::types::ParticipantKind;

use super::shell::Shell;
use super::{PURPOSE, TENANT};

#[tokio::test(flavor = "multi_thread")]
async fn a_second_visitor_owns_what_they_write_edit_and_upload() {
    let shell = Shell::start().await;
    shell.write("card", "9921");
    let mut downloads = Vec::new();
    for (name, participants) in [
        ("listed", "--visitor anna --visitor bert"),
        ("joined", "--visitor anna"),
    ] {
        shell
            .run(&format!("conversation create --ref {name} {participants}"))
            .await;
        for line in [
            "append --from visitor --author anna --text first",
            "append --from visitor --author bert --text written",
            "append --from visitor --author bert --text draft",
            "edit --seq 3 --text edited",
            "attach put --from visitor --author bert --text uploaded card",
            "append --from agent --author carl --text reply",
        ] {
            let printed = shell.run(&format!("{line} --ref {name}")).await;
            if let Some(id) = printed[0]["attachment_id"].as_str() {
                downloads.push(format!("attach get --ref {name} {id} -o download"));
            }
        }
        let texts = shell.texts(&format!("--ref {name}")).await;
        assert_eq!(texts, ["first", "written", "edited", "uploaded", "reply"]);
    }
    assert_eq!(downloads.len(), 2);
    for download in &downloads {
        assert_eq!(shell.run(download).await[0]["bytes"], 4);
    }
    shell.run("subject erase bert --urgent --wait destroyed").await;
    for name in ["listed", "joined"] {
        let texts = shell.texts(&format!("--ref {name}")).await;
        assert_eq!(texts, ["first", "ERASED", "ERASED", "ERASED", "reply"]);
    }
    for download in &downloads {
        assert_eq!(shell.refused(download).await["reason"], "ERASED");
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn the_first_visitor_is_the_principal_even_after_an_agent_or_a_bot() {
    let shell = Shell::start().await;
    let client = shell.cluster.client(TENANT).await;
    for (kind, role) in [(ParticipantKind::Agent, "agent"), (ParticipantKind::Bot, "bot")] {
        let staff = format!("{role}/1");
        let customer = format!("customer/{role}");
        let mut request = input::support(role, input::participant(kind, &staff), PURPOSE);
        request
            .participants
            .push(input::participant(ParticipantKind::Visitor, &customer));
        let first = client.create_conversation(request.clone()).await.unwrap();
        let retry = client.create_conversation(request).await.unwrap();
        assert_eq!((first.created, retry.created), (true, false));
        assert_eq!(first.conversation.id, retry.conversation.id);
        for created in [&first, &retry] {
            let participants = created.conversation.participants.iter();
            let subjects: Vec<_> = participants.map(|person| &person.subject).collect();
            assert_eq!(subjects, [&customer, &staff]);
        }
        let which = format!("--id {}", first.conversation.id);
        shell
            .run(&format!("append {which} --from visitor --text street"))
            .await;
        shell
            .run(&format!("append {which} --from {role} --text reply"))
            .await;
        shell.run(&format!("subject erase {staff}")).await;
        assert_eq!(shell.texts(&which).await, ["street", "reply"]);
        shell
            .run(&format!("subject erase {customer} --urgent --wait destroyed"))
            .await;
        assert_eq!(shell.texts(&which).await, ["ERASED", "ERASED"]);
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn a_visitor_who_joins_a_conversation_of_staff_owns_all_of_it() {
    let shell = Shell::start().await;
    let request = input::support("t", input::participant(ParticipantKind::Agent, "carl"), PURPOSE);
    let client = shell.cluster.client(TENANT).await;
    client.create_conversation(request).await.unwrap();
    let which = shell.by_id("--ref t").await;
    for line in [
        "--from agent --text before",
        "--from visitor --author anna --text street",
        "--from agent --text after",
    ] {
        shell.run(&format!("append {which} {line}")).await;
    }
    assert_eq!(shell.texts(&which).await, ["before", "street", "after"]);
    shell.run("subject erase anna --urgent --wait destroyed").await;
    assert_eq!(shell.texts(&which).await, ["ERASED"; 3]);
}
