//! The form of the offline verifier, which `verifier.js` drives. It needs no cluster.

use base64::Engine as _;
use base64::prelude::BASE64_STANDARD;
use eunoe_verifier::FILE_BYTES_MAX;
use maud::{Html, html};

use crate::widgets::{card, prose};

/// Built by `scripts/web/verifier.sh`. It travels inside the page, which may open no connection.
const MODULE: &[u8] = include_bytes!("../../assets/verifier.wasm");

pub(crate) fn page() -> Html {
    html! {
        noscript { p.notice { (prose("The verifier needs JavaScript. Without it, use `eunoe verify`.")) } }
        form #verifier data-bytes-max=(FILE_BYTES_MAX) autocomplete="off" {
            (card("Files", html! {
                div.files {
                    (file(
                        "evidence",
                        "Receipt or residency report",
                        "Choose the file, or drop it anywhere on this page.",
                    ))
                    // The policy decides what is valid, so the cluster must not supply it.
                    (file(
                        "policy",
                        "Verification policy",
                        "The command eunoe audit policy writes it, and it names the keys that you trust. Get it through another \
                         channel than the evidence: a forged receipt is valid under a forged policy.",
                    ))
                }
                details { summary { "Further checks" } (further_checks()) }
                p.actions { button.button type="reset" { "Clear" } }
            }))
        }
        section #verdict .card aria-label="Verdict" {
            div #headline role="status" {
                h2 { "No verdict yet" }
                p { "Choose the evidence and the policy." }
            }
            div #statement {}
        }
        template #module data-base64=(BASE64_STANDARD.encode(MODULE)) {}
        script type="module" src="verifier.js" {}
    }
}

fn further_checks() -> Html {
    html! {
        fieldset {
            legend { "For a receipt" }
            div.files {
                (file("ticket", "Ticket", "Shows whose data was erased."))
                (file("nonce", "Nonce", "Shows who requested the erasure."))
                (file("annex", "Annex", "Shows which recipients acknowledged it."))
            }
            label.choice {
                input #purged type="checkbox";
                "Require that the ciphertext is purged from the nodes' files"
            }
            label.choice { input #complete type="checkbox"; "Require that no recipient is pending" }
        }
        fieldset {
            legend { "For a residency report" }
            label.choice {
                "Require latency evidence within this many kilometres"
                input #within type="number" min="0" max="1000000" step="1" inputmode="numeric";
            }
        }
    }
}

fn file(id: &str, label: &str, hint: &str) -> Html {
    html! {
        div.file {
            label for=(id) { (label) }
            p.soft id={ (id) "-hint" } { (hint) }
            input id=(id) type="file" aria-describedby={ (id) "-hint" };
        }
    }
}
