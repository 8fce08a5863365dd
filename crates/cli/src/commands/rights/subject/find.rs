//! `eunoe subject find`

use eunoe_cli_common::context::tenant_client_as;
use eunoe_cli_common::failure::Failure;
use eunoe_cli_common::json::{insert_text, insert_time, object, time_text};
use eunoe_cli_common::options::Global;
use eunoe_cli_common::output::{self, printable};
use eunoe_client::types::{FindSubjectsRequest, FoundSubject};
use eunoe_types::Role;
use eunoe_views::queries::find_page;

/// Prints one line for each person who matches.
pub(super) async fn run(global: &Global, query: String, in_messages: bool) -> Result<(), Failure> {
    let client = tenant_client_as(global, Role::Dpo).await?;
    let mut request = FindSubjectsRequest {
        query,
        in_messages,
        ..Default::default()
    };
    let mut found = Vec::new();
    let spinner = output::spinner();
    let mut compared = 0;
    let waiting = loop {
        let page = find_page(&client, request.clone(), &mut found).await?;
        if page.next_page_token.is_empty() {
            break page.waiting_erasures;
        }
        request.page_token = page.next_page_token;
        compared += page.compared;
        let noun = if in_messages { "message" } else { "attribute" };
        spinner.set_message(format!("{} compared", output::counted(compared, noun)));
    };
    drop(spinner);
    if waiting > 0 {
        let warning =
            format!("the data of waiting erasures is kept, but cannot be searched; there are {waiting}");
        output::warn(global.output, &warning);
    }
    if found.is_empty() {
        let hint = if in_messages {
            ""
        } else {
            "; --in-messages scans the messages for an address"
        };
        output::warn(global.output, &format!("no person matches{hint}"));
    }
    found.iter().try_for_each(|person| {
        let mut json = object([
            ("subject", person.subject.clone().into()),
            ("by_reference", person.by_reference.into()),
            ("attributes", person.attributes.clone().into()),
            ("own_messages", person.own_messages.into()),
            ("staff_messages", person.staff_messages.into()),
            ("conversations", person.conversations.into()),
        ]);
        insert_text(&mut json, "erasure", &person.erasure_id);
        insert_time(&mut json, "first_at_ms", person.first_time.as_ref());
        insert_time(&mut json, "last_at_ms", person.last_time.as_ref());
        output::result(global.output, &json.into(), || text(person))
    })
}

fn text(person: &FoundSubject) -> String {
    let mut reasons = Vec::from_iter(person.by_reference.then(|| "reference".to_owned()));
    reasons.extend(person.attributes.iter().map(|name| format!("attribute {name}")));
    reasons.extend(person.last_time.map(|last| {
        let own = person.own_messages;
        let staff = person.staff_messages;
        let last = time_text(Some(&last));
        format!("messages: {own} of their own, {staff} by staff, the last at {last}")
    }));
    let count = person.conversations;
    reasons.extend(
        (count > 0)
            .then(|| format!("conversations with it in their title, reference, labels or fields: {count}")),
    );
    reasons.extend((!person.erasure_id.is_empty()).then(|| format!("waiting erasure {}", person.erasure_id)));
    printable(&format!("{}  {}", person.subject, reasons.join(", ")))
}
