//! Command lines that store and read every kind of record of a tenant with a policy.

use std::collections::BTreeMap;
use std::fs;

use eunoe_tests::cluster::programs;
use serde_json::Value;

use super::Cli;

/// The second version of the policy has another notice text.
pub(super) const POLICY: &str = r#"[controller]
name = "Fahrrad Nord GmbH"
address = "Hafenweg 3, 20457 Hamburg"
contact = "privacy@nord.example"
dpo = "dpo@nord.example"

[[purpose]]
name = "support"
description = "Help with repairs"
basis = "contract"
categories = ["messages", "contact details"]
attributes = ["email"]
recipients = ["crm"]

[[purpose]]
name = "marketing"
description = "Seasonal offers"
basis = "consent"
marketing = true
categories = ["messages"]
recipients = ["crm"]

[[purpose]]
name = "fraud"
description = "Detecting fraud"
basis = "legitimate-interests"
categories = ["messages"]

[[notice]]
name = "chat"
purposes = ["support", "marketing", "fraud"]
text = "first wording"

[[recipient]]
name = "crm"
description = "Customer records"
country = "IE"
processor = true
"#;

/// Anna consents and has a ticket, Bert withdraws, Carl is restricted, Dora objects, Erik is on hold, and
/// Fay has only seen the notice.
const WRITES: &[&str] = &[
    "policy apply first.toml",
    "notice shown anna --notice chat",
    "notice shown fay --notice chat",
    "policy apply second.toml",
    "notice shown bert --notice chat",
    "consent give anna --purpose marketing --notice chat --method checkbox --evidence form-7",
    "consent give bert --purpose marketing --notice chat --method button",
    "conversation create --ref bert --visitor bert --purpose support --purpose marketing",
    "append --ref bert --from visitor --text help",
    "append --ref bert --from visitor --purpose marketing --text voucher",
    "consent withdraw bert --purpose marketing",
    "conversation create --ref carl --visitor carl",
    "subject restrict carl --ground accuracy",
    "conversation create --ref dora --visitor dora --purpose support --purpose fraud",
    "subject object dora --purpose fraud --note unfounded",
    "conversation create --ref erik --visitor erik",
    "append --ref erik --from visitor --text claim",
    "hold place --subject erik --ground legal-claims --review 2099-01-01 --note lawsuit",
    "conversation create --ref anna --visitor anna --purpose support --purpose marketing",
    "append --ref anna --from visitor --text brake",
    "conversation assign --ref anna ida",
    "append --ref anna --private --text internal",
    "append --ref anna --from visitor --purpose marketing --text offer",
    "append --ref anna --from visitor --text thanks",
    "conversation update --ref anna --label urgent --field order=17",
    "conversation mark-read --ref anna ida --seq 2",
    "subject set anna email=anna@example.org",
    "case open anna --kind access --note letter",
    "case extend $case --reason complex",
    "case open bert --kind portability",
    "case close $case --outcome refused --ground excessive",
    "document add first.toml --kind agreement --party crm --title Agreement",
    "document add second.toml --kind dpia",
    "document revoke $document",
    "read --ref anna --token-file ida.token",
    "breach open --reader ida --since 2020-01-01 --description phished",
    "breach update $breach --risk high --measures revoked --authority-notified",
];

const READS: &[&str] = &[
    "policy history",
    "policy show",
    "policy show --version 1",
    "notice show chat",
    "notice show chat --version 1",
    "consent list anna",
    "consent list bert",
    "subject show carl",
    "subject show dora",
    "subject get anna",
    "hold list",
    "case list",
    "case list --closed",
    "document list",
    "breach list",
    "breach people $breach",
    "recipient list",
    "recipient handles anna",
    "recipient pull --recipient crm",
    "conversation show --ref anna",
    "read --ref anna",
    "read --ref anna --purpose marketing",
    "read --ref anna --token-file anna.token",
    "read --ref bert",
    "inbox --assignee ida --label urgent",
    "search brake",
];

/// Lists Anna's access ledger, to which [`read`] adds.
pub(super) const LEDGER: &str = "subject accesses anna";

/// The JSON lines that each command line printed.
pub(super) type Printed = BTreeMap<&'static str, Vec<Value>>;

pub(super) async fn write(cli: &Cli) -> Printed {
    let file = |name: &str, content: &str| fs::write(cli.directory.join(name), content).unwrap();
    file("first.toml", POLICY);
    file("second.toml", &POLICY.replace("first wording", "second wording"));
    // This build created the cluster's directory, so it issues the tokens.
    let mut issuer = cli.with(&cli.options);
    issuer.program = programs::eunoe();
    for (role, person) in [("subject", "anna"), ("agent", "ida")] {
        let line = format!("dev token --dir . --role {role} --subject {person}");
        let printed = issuer.run(&line).await;
        file(&format!("{person}.token"), printed[0]["token"].as_str().unwrap());
    }
    run_all(cli, WRITES).await
}

pub(super) async fn read(cli: &Cli) -> Printed {
    run_all(cli, READS).await
}

/// Runs command lines that must each print something. `$key` stands for that key of the previous output.
pub(super) async fn run_all(cli: &Cli, lines: &[&'static str]) -> Printed {
    let mut printed = Printed::new();
    let mut previous = Value::Null;
    for &line in lines {
        let words: Vec<&str> = line
            .split(' ')
            .map(|word| match word.strip_prefix('$') {
                Some(key) => previous[key].as_str().unwrap(),
                None => word,
            })
            .collect();
        let expanded = words.join(" ");
        let output = cli.run(&expanded).await;
        assert!(!output.is_empty(), "{line} printed nothing");
        previous = output[0].clone();
        printed.insert(line, output);
    }
    printed
}

/// Like [`run_all`], with a text that each command line must print.
pub(super) async fn run_expecting(cli: &Cli, lines: &[(&'static str, &str)]) -> Printed {
    let printed = run_all(cli, &Vec::from_iter(lines.iter().map(|(line, _)| *line))).await;
    for (line, text) in lines {
        let output = Value::from(printed[line].clone()).to_string();
        assert!(output.contains(text), "{line}: {output}");
    }
    printed
}
