//! Words the facts of GDPR Art. 15(1) for the person.

use eunoe_client::types::{ProcessingFacts, SubjectStatus};

use super::html::{block, card, details, inline, list, time, words};

const RIGHTS: &str = "<ul>
<li><strong>Access and portability.</strong> You can get a copy of your data, and take what you provided to \
another company (GDPR Art. 15 and 20).</li>
<li><strong>Rectification.</strong> You can have wrong data corrected (Art. 16).</li>
<li><strong>Erasure.</strong> You can ask for your data to be erased (Art. 17).</li>
<li><strong>Restriction.</strong> You can ask for your data to be kept but not used (Art. 18).</li>
<li><strong>Objection.</strong> You can object to the use of your data, and always to marketing \
(Art. 21).</li>
<li><strong>Withdrawal.</strong> You can withdraw a consent at any time (Art. 7).</li>
<li><strong>Human review.</strong> You can ask for a person to review an automated decision (Art. 22).</li>
<li><strong>Complaint.</strong> You can complain to a data protection authority, for example where you live \
or work (Art. 77).</li>
</ul>
<p>To use these rights, contact the company that is responsible for your data.</p>
";

/// Who is responsible for the data.
pub(super) fn controller(facts: &ProcessingFacts) -> String {
    let Some(controller) = &facts.controller else {
        return "<p>This system has no details of the company. Ask the sender of this copy.</p>".to_owned();
    };
    details(&[
        ("Company", inline(&controller.name)),
        ("Address", block(&controller.address)),
        ("Contact", inline(&controller.contact)),
        ("Data protection officer", inline(&controller.dpo)),
    ])
}

/// The purposes, with their legal bases and categories of data.
pub(super) fn purposes(facts: &ProcessingFacts) -> String {
    let cards = facts.purposes.iter().map(|purpose| {
        let special = match purpose.special_category_ground.as_str() {
            "" => String::new(),
            ground => format!("Allowed by GDPR Art. 9(2)({})", inline(ground)),
        };
        let automated = if purpose.automated_decisions {
            "May be made"
        } else {
            ""
        };
        let rows = [
            ("Description", block(&purpose.description)),
            ("Legal basis", basis(purpose.basis().as_str_name()).to_owned()),
            ("Kinds of data", list(&purpose.categories)),
            ("Details about you", list(&purpose.attributes)),
            ("Sensitive data", special),
            ("Automated decisions", automated.to_owned()),
            ("Shared with", list(&purpose.recipients)),
            ("Retention rule", inline(&purpose.retention_class)),
        ];
        card(&inline(&purpose.name), &rows)
    });
    let source = "<p>The data comes from you, from the other people in your conversations and from the \
                  company's systems.</p>";
    or_undeclared(cards.collect(), "purposes") + source
}

fn basis(name: &str) -> &'static str {
    match name {
        "LEGAL_BASIS_CONSENT" => "Your consent (GDPR Art. 6(1)(a))",
        "LEGAL_BASIS_CONTRACT" => "A contract with you (GDPR Art. 6(1)(b))",
        "LEGAL_BASIS_LEGAL_OBLIGATION" => "A legal obligation (GDPR Art. 6(1)(c))",
        "LEGAL_BASIS_VITAL_INTERESTS" => "A person's vital interests (GDPR Art. 6(1)(d))",
        "LEGAL_BASIS_PUBLIC_TASK" => "A task in the public interest (GDPR Art. 6(1)(e))",
        "LEGAL_BASIS_LEGITIMATE_INTERESTS" => "Legitimate interests (GDPR Art. 6(1)(f))",
        _ => "",
    }
}

/// The recipients, and the countries in which the data is stored.
pub(super) fn recipients(facts: &ProcessingFacts) -> String {
    let cards = facts.recipients.iter().map(|recipient| {
        let rows = [
            ("Description", block(&recipient.description)),
            ("Country code", inline(&recipient.country)),
        ];
        card(&inline(&recipient.name), &rows)
    });
    let mut html = or_undeclared(cards.collect(), "recipients");
    if !facts.countries.is_empty() {
        let countries = list(&facts.countries);
        html.push_str(&format!(
            "<p>Your data is stored in the countries with these codes: {countries}.</p>"
        ));
    }
    html
}

/// The retention rules.
pub(super) fn retention(facts: &ProcessingFacts) -> String {
    let cards = facts.retentions.iter().map(|rule| {
        let closed = match rule.closed_days {
            Some(0) => "Erased when it is closed".to_owned(),
            Some(count) => format!("Erased {} after it is closed", days(count)),
            None => "Kept, without its expired messages".to_owned(),
        };
        let rows = [
            ("A message", format!("Kept for {}", days(rule.message_days))),
            ("A closed conversation", closed),
        ];
        card(&format!("Rule {}", inline(&rule.retention_class)), &rows)
    });
    or_undeclared(cards.collect(), "retention rules") + "<p>A legal hold can extend these periods.</p>"
}

fn days(count: u32) -> String {
    if count == 1 {
        "1 day".to_owned()
    } else {
        format!("{count} days")
    }
}

/// The person's rights, and where to complain.
pub(super) fn rights(facts: &ProcessingFacts) -> String {
    let authority = facts
        .controller
        .as_ref()
        .map(|controller| inline(&controller.authority));
    match authority.filter(|authority| !authority.is_empty()) {
        Some(authority) => format!("{RIGHTS}<p>The company's supervisory authority is {authority}.</p>"),
        None => RIGHTS.to_owned(),
    }
}

/// What currently applies to the person. Empty if nothing does.
pub(super) fn status(status: &SubjectStatus) -> String {
    let mut items = Vec::new();
    if let Some(restriction) = &status.restriction {
        items.push(format!(
            "The use of your data has been restricted since {}.",
            time(restriction.time)
        ));
    }
    if status.erasure_deferred {
        items.push("Your data will be erased when a legal hold ends.".to_owned());
    }
    if !status.review_case_id.is_empty() {
        items.push("A human review of automated decisions about you is open.".to_owned());
    }
    if status.linked {
        items.push(
            "This reference is linked to a known person, whose other data is not in this copy.".to_owned(),
        );
    }
    if status.linked_visitors > 0 {
        let count = status.linked_visitors;
        items.push(format!(
            "Anonymous visitors that are linked to you, and included here: {count}."
        ));
    }
    for decision in &status.decisions {
        let state = words(decision.state().as_str_name(), "PURPOSE_STATE_");
        items.push(format!(
            "Purpose {}: {state} ({}).",
            inline(&decision.purpose),
            time(decision.time)
        ));
    }
    if items.is_empty() {
        return String::new();
    }
    format!("<ul><li>{}</li></ul>", items.join("</li>\n<li>"))
}

fn or_undeclared(html: String, what: &str) -> String {
    if html.is_empty() {
        return format!("<p>The company has declared no {what} in this system.</p>");
    }
    html
}
