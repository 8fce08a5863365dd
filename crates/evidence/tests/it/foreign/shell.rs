//! Runs the commands in the auditor's guide, exactly as printed, on the test vectors.

use std::fs;
use std::path::Path;
use std::process::{Child, Command, Stdio};

use eunoe_evidence::{Clause, Receipt, RequesterProof, verify};

use crate::log_fixture::{
    LogFixture, NONCE, ORIGIN, attest_key, attested, base64, boot, policy, policy_text, signed, ticket_text,
};
use crate::receipts::destruction::forgeries;

/// Spawns `scripts/by-hand.sh`.
fn by_hand(name: &str, receipt: &str) -> Child {
    script(name, receipt).spawn().unwrap()
}

fn script(name: &str, receipt: &str) -> Command {
    let dir = Path::new(env!("CARGO_TARGET_TMPDIR")).join(name);
    fs::create_dir_all(&dir).unwrap();
    let nonce = hex::encode(NONCE);
    for (name, content) in [
        ("r", receipt),
        ("policy", &policy_text()),
        ("ticket", &ticket_text()),
        ("nonce", &nonce),
    ] {
        fs::write(dir.join(name), content).unwrap();
    }
    let script = Path::new(env!("CARGO_MANIFEST_DIR")).join("../../scripts/by-hand.sh");
    let mut command = Command::new(script);
    command.arg(dir).stdout(Stdio::piped()).stderr(Stdio::piped());
    command
}

/// Waits for the script and returns whether it succeeded, its standard output and its standard error.
fn wait_for_script(checked: Child) -> (bool, String, String) {
    let output = checked.wait_with_output().unwrap();
    let text = |bytes| String::from_utf8(bytes).unwrap();
    (output.status.success(), text(output.stdout), text(output.stderr))
}

/// A receipt may contain text that a shell would execute where it expects a number, or that `sed` would treat
/// as a command.
#[test]
fn p3_by_hand_receipt_content_is_never_executed() {
    if !has_jq() {
        return;
    }
    let whole = LogFixture::at_threshold().receipt("threshold");
    let (_, policy) = whole.split_once(r#""policy_sha256":""#).unwrap();
    let (policy, _) = policy.split_once('"').unwrap();
    let hostile = [(ORIGIN, "seen[$(touch run)0]"), ("eunoe/.*|touch run|e;#", "9")];
    for (number, (origin, size)) in hostile.into_iter().enumerate() {
        let proof = base64(format!("index 0\n\n{origin}\n{size}\nroot\n").as_bytes());
        let receipt = format!(
            r#"{{"entries":[{{"entry":"e30=","proof":"{proof}"}}],"origin":"{origin}","policy_sha256":"{policy}"}}"#
        );
        let name = format!("by-hand-hostile-{number}");
        let (succeeded, stdout, errors) = wait_for_script(by_hand(&name, &receipt));
        assert!(!succeeded && errors.ends_with("(V3)\n"), "{stdout}{errors}");
        let run = Path::new(env!("CARGO_TARGET_TMPDIR")).join(name).join("run");
        assert!(!run.exists(), "{origin} {size}");
    }
}

fn has_jq() -> bool {
    Command::new("jq").arg("--version").output().is_ok()
}

#[test]
fn p1_a_receipt_is_checked_by_hand() {
    if !has_jq() {
        return;
    }
    let full = by_hand("by-hand-full", &LogFixture::in_full().receipt("full"));
    let threshold = by_hand("by-hand", &LogFixture::at_threshold().receipt("threshold"));
    for (checked, lines) in [
        (full, &[r#"{"node":4,"vault":"file"}"#][..]),
        (
            threshold,
            &[
                r#"{"holders":[1,2,3],"threshold":2}"#,
                r#"{"node":2,"vault":"file"}"#,
                "w, 2026-11-22",
            ],
        ),
    ] {
        let (succeeded, stdout, errors) = wait_for_script(checked);
        assert!(
            succeeded && stdout.ends_with("the receipt holds\n"),
            "{stdout}{errors}"
        );
        for line in lines {
            assert!(stdout.contains(line), "{line}: {stdout}");
        }
    }
}

/// Returns a receipt in which node 2's attestation is replaced by one that node 2 did not sign.
fn with_attestation(attestation: String) -> String {
    LogFixture::at_threshold()
        .put("attest2", attestation)
        .receipt("threshold")
}

#[test]
fn p3_by_hand_a_forged_receipt_is_refused_at_the_clause_that_it_fails() {
    if !has_jq() {
        return;
    }
    let forged = forgeries().into_iter();
    let mut forged: Vec<(Clause, String)> = forged
        .map(|(clause, fixture)| (clause, fixture.receipt("threshold")))
        .collect();
    // One attestation is unsigned. The other is signed by node 1 and names node 1 as its signer.
    let attestation = attested(2, 1);
    let signature = attestation.find(r#""sig""#).unwrap()..attestation.find(r#""t""#).unwrap();
    let unsigned = [&attestation[..signature.start], &attestation[signature.end..]].concat();
    let head = format!(r#"{{"boot":"{}","by":1,"epoch":1,"node":2,"#, base64(&boot(2)));
    let tail = r#""t":"eunoe/holder-attest@v1","vault":"file"}"#;
    let by_another = signed(&attest_key(1), "holder-attest", &head, tail);
    forged.extend([unsigned, by_another].map(|attestation| (Clause::V5, with_attestation(attestation))));
    // Not all nodes attested.
    forged.push((Clause::V4, LogFixture::at_threshold().receipt("full")));

    let children = forged.iter().enumerate().map(|(number, (clause, receipt))| {
        let read = Receipt::parse(receipt.as_bytes()).unwrap();
        assert!(
            verify(&read, &policy(), RequesterProof::default()).is_err(),
            "{number}"
        );
        let mut script = script(&format!("by-hand-forged-{number}"), receipt);
        if let Ok(directory) = std::env::var("EUNOE_FAST_JQ") {
            script.env("PATH", format!("{directory}:{}", std::env::var("PATH").unwrap()));
        }
        (clause, script.spawn().unwrap())
    });
    for (number, (clause, checked)) in children.collect::<Vec<_>>().into_iter().enumerate() {
        let (succeeded, stdout, errors) = wait_for_script(checked);
        let refused = errors.lines().last().unwrap_or_default();
        let is_expected = refused.starts_with("not valid: ") && refused.ends_with(&format!("({clause})"));
        assert!(!succeeded && is_expected, "{number}, {clause}: {stdout}{errors}");
    }
}
