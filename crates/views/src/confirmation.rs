//! The one-page answer to a case, in plain words. It states only what the cluster has recorded.

use eunoe_client::erasure_types::{Erasure, ErasureState};
use eunoe_client::types::{Case, CaseKind, CaseOutcome, CaseStep, CaseStepKind, ProcessingFacts, Timestamp};
use eunoe_evidence::{AnnexRecipient, Delivery};
use maud::{DOCTYPE, Html, html};

use crate::export::html::{block, details, list};
use crate::export::{STYLE, facts};
use crate::language::Language;
use crate::page::html::{inline, render_head};

/// How far the erasure of a case has come.
pub enum Progress {
    /// It has started, and these recipients are notified of it.
    Started(Box<Erasure>, Vec<AnnexRecipient>),
    /// A legal hold or a restore defers it.
    Deferred,
    /// It was deferred, and no erasure of the person is pending any more.
    Dropped,
}

/// What was searched for the person. The default claims nothing.
#[derive(Default)]
pub struct Searched {
    /// The reference whose data the answer covers. Empty if it is no longer known.
    pub reference: String,
    /// The attributes of all people that were compared with it.
    pub attributes: Vec<String>,
    /// Whether all messages were searched for it.
    pub in_messages: bool,
    /// Whether that search found it under another reference.
    pub is_elsewhere: bool,
}

/// What a confirmation states.
pub struct Confirmation<'a> {
    /// The case.
    pub case: &'a Case,
    /// Its steps.
    pub steps: &'a [CaseStep],
    /// Its last erasure, if it has one.
    pub erasure: Option<&'a Progress>,
    /// Whether the cluster has just reported that it stores nothing about the person.
    pub is_nothing_stored: bool,
    /// The controller.
    pub facts: &'a ProcessingFacts,
    /// What was searched.
    pub searched: &'a Searched,
    /// The files that are sent with it: the key of each one's description, and its name.
    pub enclosed: &'a [(&'static str, String)],
    /// When it is written.
    pub time: Timestamp,
}

/// Words the state of an erasure for its person.
pub fn erasure_state(l: Language, erasure: &Erasure) -> Html {
    html! {
        @match erasure.state() {
            ErasureState::Destroyed => (l.with("erased_on", &[l.time(erasure.destroy_time)])),
            ErasureState::Fenced | ErasureState::Rekeyed => (l.with("unreadable_since", &[l.time(erasure.fence_time)])),
            ErasureState::Cancelling | ErasureState::Cancelled => (l.text("not_erased")),
            ErasureState::Requested | ErasureState::Unspecified => {},
        }
        @if erasure.redacted_messages > 0 { " " (l.with("redacted", &[html! { (erasure.redacted_messages) }])) }
    }
}

/// Words what a recipient knows of an erasure.
pub fn recipient_state(l: Language, recipient: &AnnexRecipient) -> Html {
    let name = [inline(&recipient.name)];
    match recipient.delivery {
        Delivery::Pending => l.with("recipient_pending", &name),
        Delivery::Acknowledged { .. } => l.with("recipient_done", &name),
        Delivery::Waived { .. } => l.with("recipient_waived", &name),
    }
}

impl Searched {
    fn html(&self, l: Language) -> Html {
        html! {
            @if !self.reference.is_empty() {
                h2 { (l.text("we_searched")) }
                p {
                    (l.with("searched_reference", &[inline(&self.reference)])) " "
                    @if !self.attributes.is_empty() { (l.with("searched_attributes", &[list(&self.attributes)])) " " }
                    @if self.in_messages { (l.text("searched_messages")) " " }
                    @if self.is_elsewhere { strong { (l.text("found_elsewhere")) } " " }
                    (l.text("other_references"))
                }
            }
        }
    }
}

impl Confirmation<'_> {
    /// Returns the whole page.
    pub fn html(&self, l: Language) -> String {
        let case = self.case;
        let kind = html! { (l.text(case.kind().as_str_name())) };
        let mut rows = vec![
            (l.text("file_number"), inline(&case.file_number)),
            (l.text("request_number"), inline(&case.id)),
            (l.text("result"), html! { (l.text(case.outcome().as_str_name())) }),
            (l.text("explanation"), block(&case.ground)),
        ];
        if let Some(Progress::Started(erasure, _)) = self.erasure {
            rows.push((l.text("erasure_number"), inline(&erasure.id)));
        }
        let intro = if case.close_time.is_some() {
            "answer_intro"
        } else {
            "answer_intro_open"
        };
        let page = html! {
            (DOCTYPE)
            html lang=(l.tag()) {
                (render_head(l.text("answer"), STYLE))
                body { main {
                    h1 { (l.text("answer")) }
                    p { (l.with(intro, &[kind, l.day(case.receive_time), l.day(case.close_time.or(Some(self.time)))])) }
                    (details(rows))
                    (self.searched.html(l))
                    h2 { (l.text("we_did")) }
                    ul { @for line in self.actions(l) { li { (line) } } }
                    p { (l.text("only_this_system")) }
                    @if !self.enclosed.is_empty() {
                        h2 { (l.text("enclosed")) }
                        ul { @for (about, name) in self.enclosed { li { (l.with(about, &[inline(name)])) } } }
                    }
                    @if let Some(command) = self.verify_command() {
                        p { (l.text("verify_receipt")) }
                        p { code { (inline(&command)) } }
                    }
                    h2 { (l.text("responsible")) }
                    (facts::controller(l, self.facts))
                    p { (l.text("remedy")) }
                    (facts::authority(l, self.facts))
                    (l.disclaimer())
                } }
            }
        };
        page.into_string() + "\n"
    }

    /// Returns the command that verifies the enclosed receipt, if there is one.
    fn verify_command(&self) -> Option<String> {
        let name = |about| self.enclosed.iter().find(|it| it.0 == about).map(|it| &it.1);
        let receipt = name("enclosed_receipt")?;
        Some(match name("enclosed_ticket") {
            Some(ticket) => format!("eunoe verify receipt {receipt} --ticket {ticket} --policy POLICY"),
            None => format!("eunoe verify receipt {receipt} --policy POLICY"),
        })
    }

    fn actions(&self, l: Language) -> Vec<Html> {
        use CaseStepKind as K;
        let last = |kind| self.steps.iter().rfind(|step| step.kind() == kind);
        let steps = [
            K::IdentityConfirmed,
            K::Exported,
            K::Rectified,
            K::Restricted,
            K::ConsentWithdrawn,
            K::LinkCreated,
        ]
        .into_iter()
        .filter_map(last);
        let mut lines =
            Vec::from_iter(steps.map(|step| l.with(step.kind().as_str_name(), &[l.time(step.time)])));
        let is_fulfilled = |kind| self.case.kind() == kind && self.case.outcome() == CaseOutcome::Fulfilled;
        lines.extend(
            is_fulfilled(CaseKind::Objection)
                .then(|| l.with("objection_upheld", &[inline(&self.case.purpose)])),
        );
        lines.extend(is_fulfilled(CaseKind::Review).then(|| l.with("reviewed", &[])));
        match self.erasure {
            Some(Progress::Started(erasure, recipients)) => {
                lines.push(erasure_state(l, erasure));
                lines.extend(recipients.iter().map(|recipient| recipient_state(l, recipient)));
            }
            Some(Progress::Deferred) => lines.push(l.with("erased_later", &[])),
            Some(Progress::Dropped) => lines.push(l.with("not_erased", &[])),
            None if self.case.subject.is_empty() => lines.push(l.with("unreadable_otherwise", &[])),
            None => lines.extend(self.is_nothing_stored.then(|| l.with("nothing_stored", &[]))),
        }
        if lines.len() == usize::from(last(K::IdentityConfirmed).is_some()) {
            lines.push(l.with("did_nothing", &[]));
        }
        lines
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_destroyed_keys_are_called_erased() {
        let case = Case {
            kind: CaseKind::Erasure.into(),
            outcome: CaseOutcome::Fulfilled.into(),
            ground: "<b>".into(),
            subject: "anna".into(),
            ..Case::default()
        };
        let started = |state: ErasureState| {
            Some(Progress::Started(
                Box::new(Erasure {
                    state: state.into(),
                    ..Erasure::default()
                }),
                Vec::new(),
            ))
        };
        for (erasure, is_nothing_stored, expected) in [
            (None, true, "stores no conversations"),
            (None, false, "has recorded no action"),
            (Some(Progress::Deferred), false, "recorded, but deferred"),
            (Some(Progress::Dropped), false, "then cancelled"),
            (started(ErasureState::Cancelled), false, "then cancelled"),
            (started(ErasureState::Rekeyed), false, "not destroyed yet"),
            (started(ErasureState::Destroyed), false, "Your data is erased"),
        ] {
            let facts = &ProcessingFacts::default();
            let page = Confirmation {
                case: &case,
                steps: &[],
                erasure: erasure.as_ref(),
                is_nothing_stored,
                facts,
                searched: &Searched::default(),
                enclosed: &[],
                time: Timestamp::default(),
            }
            .html(Language::En);
            assert!(
                page.contains(expected) && page.contains("&lt;b&gt;"),
                "{expected}"
            );
            assert_eq!(page.contains("is erased"), expected == "Your data is erased");
        }
    }

    #[test]
    fn an_upheld_objection_and_a_separate_erasure_are_stated() {
        let case = Case {
            kind: CaseKind::Objection.into(),
            outcome: CaseOutcome::Fulfilled.into(),
            purpose: "fraud".into(),
            ..Case::default()
        };
        let facts = &ProcessingFacts::default();
        let page = Confirmation {
            case: &case,
            steps: &[],
            erasure: None,
            is_nothing_stored: false,
            facts,
            searched: &Searched::default(),
            enclosed: &[],
            time: Timestamp::default(),
        }
        .html(Language::En);
        assert!(
            page.contains("stopped using your data for the purpose <bdi>fraud")
                && page.contains("requested separately")
        );
    }
}
