//! Parses a policy file. The cluster validates what the values mean, and [`locate`] finds the line of a field
//! that it rejects.

use eunoe_client::types::{
    Controller, Expiry, LegalBasis, Notice, ProcessingPolicy, Purpose, Recipient, TokenWrites,
};
use toml::de::DeTable;

use super::table::{Problem, Table, suggestion};

const TABLES: &[&str] = &["controller", "purpose", "notice", "recipient", "expiry", "tokens"];
const TOKEN_KEYS: &[&str] = &[
    "purposes",
    "writes_per_minute",
    "conversations_per_day",
    "megabytes_per_day",
    "own_changes",
];
const EXPIRY_KEYS: &[&str] = &["idle_days", "visitor_days", "case_days"];
const CONTROLLER_KEYS: &[&str] = &["name", "address", "contact", "dpo", "authority"];
const PURPOSE_KEYS: &[&str] = &[
    "name",
    "description",
    "basis",
    "categories",
    "subject_categories",
    "attributes",
    "identifying",
    "recipients",
    "special_category_ground",
    "marketing",
    "tracking",
    "linking",
    "automated_decisions",
    "restriction_exception",
    "retention_class",
    "masking",
];
const NOTICE_KEYS: &[&str] = &["name", "language", "purposes", "text"];
const RECIPIENT_KEYS: &[&str] = &["name", "description", "country", "processor"];
const BASES: [(&str, LegalBasis); 6] = [
    ("consent", LegalBasis::Consent),
    ("contract", LegalBasis::Contract),
    ("legal-obligation", LegalBasis::LegalObligation),
    ("vital-interests", LegalBasis::VitalInterests),
    ("public-task", LegalBasis::PublicTask),
    ("legitimate-interests", LegalBasis::LegitimateInterests),
];

/// Parses the text of a policy file.
pub(crate) fn parse(text: &str) -> Result<ProcessingPolicy, Problem> {
    let document = DeTable::parse(text).map_err(|error| syntax_problem(text, &error))?;
    let top = Table::new(document.get_ref(), "", 0, TABLES)?;
    let controller = controller(&top.table("controller", CONTROLLER_KEYS)?)?;
    top.require(&["purpose"])?;
    let purposes = top.tables("purpose", PURPOSE_KEYS)?;
    let notices = top.tables("notice", NOTICE_KEYS)?;
    let recipients = top.tables("recipient", RECIPIENT_KEYS)?;
    Ok(ProcessingPolicy {
        controller: Some(controller),
        purposes: purposes.iter().map(purpose).collect::<Result<_, _>>()?,
        notices: notices.iter().map(notice).collect::<Result<_, _>>()?,
        recipients: recipients.iter().map(recipient).collect::<Result<_, _>>()?,
        expiry: top
            .optional_table("expiry", EXPIRY_KEYS)?
            .as_ref()
            .map(expiry)
            .transpose()?,
        tokens: top
            .optional_table("tokens", TOKEN_KEYS)?
            .as_ref()
            .map(tokens)
            .transpose()?,
        ..Default::default()
    })
}

fn expiry(table: &Table<'_, '_>) -> Result<Expiry, Problem> {
    Ok(Expiry {
        idle_days: table.number("idle_days")?,
        visitor_days: table.number("visitor_days")?,
        case_days: table.number("case_days")?,
    })
}

fn tokens(table: &Table<'_, '_>) -> Result<TokenWrites, Problem> {
    table.require(&["purposes"])?;
    // In the protocol, 0 selects the default. A person who writes it means a ban or no limit.
    let limit = |key| match table.number(key)? {
        0 if table.require(&[key]).is_ok() => Err(table.invalid(key, "expected at least 1".to_owned())),
        limit => Ok(limit),
    };
    Ok(TokenWrites {
        purposes: table.texts("purposes")?,
        writes_per_minute: limit("writes_per_minute")?,
        conversations_per_day: limit("conversations_per_day")?,
        megabytes_per_day: limit("megabytes_per_day")?,
        own_changes: table.flag("own_changes")?,
    })
}

fn controller(table: &Table<'_, '_>) -> Result<Controller, Problem> {
    table.require(&["name", "contact"])?;
    Ok(Controller {
        name: table.text("name")?,
        address: table.text("address")?,
        contact: table.text("contact")?,
        dpo: table.text("dpo")?,
        authority: table.text("authority")?,
    })
}

fn purpose(table: &Table<'_, '_>) -> Result<Purpose, Problem> {
    table.require(&["name", "description", "basis", "categories"])?;
    Ok(Purpose {
        name: table.text("name")?,
        description: table.text("description")?,
        basis: basis(table)?.into(),
        categories: table.texts("categories")?,
        subject_categories: table.texts("subject_categories")?,
        attributes: table.texts("attributes")?,
        recipients: table.texts("recipients")?,
        special_category_ground: table.text("special_category_ground")?,
        marketing: table.flag("marketing")?,
        tracking: table.flag("tracking")?,
        linking: table.flag("linking")?,
        automated_decisions: table.flag("automated_decisions")?,
        restriction_exception: table.flag("restriction_exception")?,
        retention_class: table.text("retention_class")?,
        identifying: table.texts("identifying")?,
        masking: table.flag("masking")?,
    })
}

fn basis(table: &Table<'_, '_>) -> Result<LegalBasis, Problem> {
    let written = table.text("basis")?.replace('_', "-");
    let found = BASES.into_iter().find(|(name, _)| *name == written);
    found.map(|(_, basis)| basis).ok_or_else(|| {
        let suggestion = suggestion(&written, &BASES.map(|(name, _)| name));
        table.invalid("basis", format!("unknown legal basis; {suggestion}"))
    })
}

fn notice(table: &Table<'_, '_>) -> Result<Notice, Problem> {
    table.require(&["name", "purposes", "text"])?;
    Ok(Notice {
        name: table.text("name")?,
        language: table.text("language")?,
        purposes: table.texts("purposes")?,
        text: table.text("text")?,
        version: 0,
    })
}

fn recipient(table: &Table<'_, '_>) -> Result<Recipient, Problem> {
    table.require(&["name", "description", "country"])?;
    Ok(Recipient {
        name: table.text("name")?,
        description: table.text("description")?,
        country: table.text("country")?,
        processor: table.flag("processor")?,
    })
}

/// Reports a syntax error under the key or table name that starts its line, if there is one.
fn syntax_problem(text: &str, error: &toml::de::Error) -> Problem {
    let offset = error.span().map_or(0, |span| span.start);
    let line = text.lines().nth(line_at(text, offset) - 1).unwrap_or_default();
    let line = line.trim_start_matches([' ', '\t', '[']);
    let mut words = line.split(|c: char| !c.is_ascii_alphanumeric() && !"_-.".contains(c));
    let key = words.next().filter(|key| !key.is_empty());
    Problem {
        offset,
        key: key.unwrap_or("syntax").to_owned(),
        message: format!(
            "invalid TOML: {}",
            eunoe_types::text_file::explain(text, offset, error.message())
        ),
    }
}

/// Returns the number of the line that contains the byte at `offset`, starting at 1.
pub(super) fn line_at(text: &str, offset: usize) -> usize {
    text.bytes().take(offset).filter(|byte| *byte == b'\n').count() + 1
}

/// Returns the line and the key of a request's field, such as `policy.purposes[1].basis`. A key that the file
/// omits has the line of its table.
pub(super) fn locate(text: &str, field: &str) -> Option<(usize, String)> {
    let document = DeTable::parse(text).ok()?;
    let mut table = Some(document.get_ref());
    let mut offset = 0;
    let mut keys = Vec::new();
    for segment in field.strip_prefix("policy.")?.split('.') {
        let (name, index) = match segment.split_once('[') {
            Some((name, index)) => (name, index.trim_end_matches(']').parse::<usize>().ok()),
            None => (segment, None),
        };
        // The file names its arrays of tables in the singular.
        let key = match keys.is_empty() && name != "tokens" {
            true => name.trim_end_matches('s'),
            false => name,
        };
        keys.push(key);
        let whole = table.and_then(|table| table.get(key));
        let items = whole.and_then(|whole| whole.get_ref().as_array());
        let item = items.zip(index).and_then(|(items, index)| items.get(index));
        let value = item.or(whole);
        offset = value.map_or(offset, |value| value.span().start);
        table = value.and_then(|value| value.get_ref().as_table());
    }
    Some((line_at(text, offset), keys.join(".")))
}

#[cfg(test)]
mod tests {
    use super::*;

    const FILE: &str = r#"# A comment.
[controller]
name = "Shop"
contact = "privacy@shop.example"

[[purpose]]
name = "support"
description = "Answers"
basis = "contract"
categories = ["messages"]

[[purpose]]
name = "fraud"
description = "Checks"
basis = "legitimate_interests"
categories = ["messages"]
linking = true

[[notice]]
name = "chat"
purposes = [
    "support",
    "fraud",
]
text = "We keep this chat."

[[recipient]]
name = "crm"
description = "Records"
country = "IE"
"#;

    fn problem(from: &str, to: &str) -> String {
        let text = FILE.replacen(from, to, 1);
        let problem = parse(&text).err().unwrap();
        format!(
            "{} {}: {}",
            line_at(&text, problem.offset),
            problem.key,
            problem.message
        )
    }

    #[test]
    fn a_file_becomes_a_policy() {
        let policy = parse(FILE).unwrap();
        assert_eq!(policy.controller.unwrap().contact, "privacy@shop.example");
        assert!(policy.purposes[0].basis() == LegalBasis::Contract && !policy.purposes[0].linking);
        assert!(policy.purposes[1].basis() == LegalBasis::LegitimateInterests && policy.purposes[1].linking);
        assert_eq!(policy.notices[0].purposes, ["support", "fraud"]);
        assert_eq!(policy.recipients[0].country, "IE");
    }

    #[test]
    fn an_invalid_file_is_rejected_with_line_and_key() {
        for (from, to, expected) in [
            (
                "basis =",
                "bassis =",
                "9 purpose.bassis: unknown key; did you mean \"basis\"?",
            ),
            (
                "[[notice]]",
                "[[notices]]",
                "19 notices: unknown key; did you mean \"notice\"?",
            ),
            (
                "country",
                "land",
                "30 recipient.land: unknown key; expected one of name,",
            ),
            (
                "\"contract\"",
                "\"contrat\"",
                "9 purpose.basis: unknown legal basis; did you mean",
            ),
            (
                "= true",
                "= \"yes\"",
                "17 purpose.linking: expected true or false",
            ),
            ("    \"fraud\"", "    7", "23 notice.purposes: expected a string"),
            (
                "[\"messages\"]",
                "\"messages\"",
                "10 purpose.categories: expected an array",
            ),
            (
                "[[recipient]]",
                "[recipient]",
                "27 recipient: expected tables that each start",
            ),
            (
                "description = \"Checks\"\n",
                "",
                "12 purpose.description: is missing",
            ),
            ("name = \"Shop\"\n", "", "2 controller.name: is missing"),
            ("\"Shop\"", "Shop", "3 name: invalid TOML"),
            ("linking = true", "name = \"again\"", "17 name: invalid TOML"),
            (
                "# A comment.",
                "expiry = {idle_days = -1}",
                "1 expiry.idle_days: expected a whole number",
            ),
            (
                "# A comment.",
                "expiry = {idle_days = \"7\"}",
                "1 expiry.idle_days: expected a whole number",
            ),
            (
                "# A comment.",
                "tokens = {purposes = [], writes_per_minute = 0}",
                "1 tokens.writes_per_minute: expected at least 1",
            ),
            (FILE, "", "1 controller: is missing"),
        ] {
            let problem = problem(from, to);
            assert!(problem.starts_with(expected), "{problem}");
        }
    }

    #[test]
    fn a_field_that_the_cluster_rejects_is_found_in_the_file() {
        for (field, line, key) in [
            ("policy.controller.name", 3, "controller.name"),
            ("policy.controller.dpo", 2, "controller.dpo"),
            ("policy.purposes", 6, "purpose"),
            ("policy.purposes[1].basis", 15, "purpose.basis"),
            (
                "policy.purposes[1].retention_class",
                12,
                "purpose.retention_class",
            ),
            ("policy.notices[0].purposes[1]", 23, "notice.purposes"),
            ("policy.recipients[0].country", 30, "recipient.country"),
        ] {
            assert_eq!(locate(FILE, field), Some((line, key.to_owned())), "{field}");
        }
        assert_eq!(locate(FILE, "after_version"), None);
    }
}
