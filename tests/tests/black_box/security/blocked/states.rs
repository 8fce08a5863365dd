//! The states in which a person's data must not be served, and to whom.

use eunoe_proto::policy::{
    Controller, Expiry, LegalBasis, Notice, ProcessingPolicy, Purpose, Recipient, TokenWrites,
};

use super::calls::Credential;
use super::person::{Canary, Person};
use super::requests::Fill;

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum State {
    Unblocked,
    /// The conversation also lists an exempt purpose, which no call names.
    Restricted,
    /// Likewise, with an erasure that a legal hold defers.
    Deferred,
    Objected,
    /// A legal hold keeps the data.
    Withdrawn,
    /// A legal hold keeps the data.
    Completed,
    PurposeRemoved,
    Erased,
    /// The callers are in a country without a transfer instrument.
    Abroad,
    /// The callers take no part in the conversation, or no longer, or belong to another tenant.
    Outsider,
    /// The callers are the visitor, who must not see what staff keep to themselves.
    Visitor,
}

impl State {
    pub(super) const ALL: [Self; 11] = [
        Self::Unblocked,
        Self::Restricted,
        Self::Deferred,
        Self::Objected,
        Self::Withdrawn,
        Self::Completed,
        Self::PurposeRemoved,
        Self::Erased,
        Self::Abroad,
        Self::Outsider,
        Self::Visitor,
    ];

    pub(super) fn tenant(self) -> String {
        format!("{self:?}").to_lowercase()
    }

    /// The purposes of a person's conversation.
    pub(super) fn purposes(self) -> &'static [&'static str] {
        match matches!(self, Self::Restricted | Self::Deferred) {
            true => &["support", "claims"],
            false => &["support"],
        }
    }

    pub(super) fn blocks(self, canary: Canary) -> bool {
        self != Self::Visitor || matches!(canary, Canary::Note | Canary::Label | Canary::Field)
    }

    pub(super) fn keeps_right_of_access(self) -> bool {
        !matches!(self, Self::Erased | Self::Abroad | Self::Outsider | Self::Visitor)
    }

    /// The credentials that must get nothing.
    pub(super) fn credentials(self, person: &Person<'_>) -> Vec<Credential> {
        let name = person.canary(Canary::Name);
        let agent = person.agent();
        let of = |role, name: &str| Credential {
            country: if self == Self::Abroad { "us" } else { "de" },
            ..Credential::new(&self.tenant(), role, name)
        };
        let mut all = vec![
            of("platform", "clerk"),
            of("dpo", "officer"),
            of("auditor", "auditor"),
            of("recipient", "crm"),
        ];
        match self {
            Self::Visitor => return vec![of("subject", &name), of("agent", &name)],
            Self::Outsider => {
                all.iter_mut().for_each(|it| it.tenant = Self::Unblocked.tenant());
                all.extend([of("agent", "other"), of("subject", "other")]);
            }
            // A person may read their own data in any country.
            Self::Abroad => {}
            Self::Unblocked
            | Self::Restricted
            | Self::Deferred
            | Self::Objected
            | Self::Withdrawn
            | Self::Completed
            | Self::PurposeRemoved
            | Self::Erased => all.push(of("subject", &name)),
        }
        all.push(of("agent", &agent));
        all
    }

    /// Blocks a person's data.
    pub(super) async fn enter(self, person: &Person<'_>) {
        if matches!(self, Self::Deferred | Self::Withdrawn | Self::Completed) {
            person.run("PlaceHold", &[]).await;
        }
        let (method, fields) = match self {
            Self::Unblocked | Self::Abroad | Self::Visitor => return,
            Self::Restricted => ("RestrictSubject", vec![]),
            Self::Deferred => {
                let refused = person.attempt("RequestErasure", &[]).await.error.unwrap();
                return assert!(refused.contains("legal hold"), "{refused}");
            }
            Self::Objected => ("ObjectToPurpose", vec![]),
            Self::Withdrawn => ("WithdrawConsent", vec![("purpose", Fill::text("support"))]),
            Self::Completed => ("CompletePurpose", vec![]),
            Self::PurposeRemoved => {
                let mut policy = self.policy();
                policy.purposes.retain(|purpose| purpose.name != "support");
                policy
                    .tokens
                    .iter_mut()
                    .for_each(|tokens| tokens.purposes.retain(|name| name != "support"));
                ("PutProcessingPolicy", vec![("policy", Fill::message(&policy))])
            }
            Self::Erased => ("RequestErasure", vec![]),
            Self::Outsider => ("RemoveParticipant", vec![]),
        };
        person.run(method, &fields).await;
    }

    pub(super) fn policy(self) -> ProcessingPolicy {
        let purpose = |name: &str, basis: LegalBasis| Purpose {
            name: name.into(),
            description: name.into(),
            basis: basis.into(),
            categories: vec!["messages".into()],
            restriction_exception: name == "claims",
            ..Purpose::default()
        };
        let basis = if self == Self::Withdrawn {
            LegalBasis::Consent
        } else {
            LegalBasis::Contract
        };
        let support = Purpose {
            attributes: vec!["email".into()],
            identifying: vec!["email".into()],
            recipients: vec!["crm".into()],
            linking: true,
            automated_decisions: true,
            ..purpose("support", basis)
        };
        let purposes = vec![
            support,
            purpose("offers", LegalBasis::Consent),
            purpose("claims", LegalBasis::LegitimateInterests),
        ];
        let consents = purposes.iter().filter(|it| it.basis() == LegalBasis::Consent);
        ProcessingPolicy {
            controller: Some(Controller {
                name: "Acme".into(),
                contact: "privacy@acme.example".into(),
                ..Controller::default()
            }),
            notices: vec![Notice {
                name: "chat".into(),
                purposes: consents.map(|it| it.name.clone()).collect(),
                text: "We store this chat.".into(),
                ..Notice::default()
            }],
            recipients: vec![Recipient {
                name: "crm".into(),
                description: "Customers".into(),
                country: "DE".into(),
                ..Recipient::default()
            }],
            tokens: Some(TokenWrites {
                purposes: vec!["support".into(), "claims".into()],
                own_changes: true,
                ..TokenWrites::default()
            }),
            purposes,
            expiry: Some(Expiry {
                idle_days: 400,
                visitor_days: 400,
                case_days: 1,
            }),
            ..ProcessingPolicy::default()
        }
    }
}
