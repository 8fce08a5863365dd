//! The requester's proof: a ticket identifies whose data was erased, and a nonce identifies the requester.

use eunoe_evidence::{Clause, Failed, Receipt, RequesterProof, Ticket, TicketError, verify};

use super::{assembled, with_ticket};
use crate::log_fixture::{
    LogFixture, NONCE, REFERENCE, REQUEST, TENANT, base64, commit, policy, sha256, ticket_text,
};

#[test]
fn nonce_identifies_the_requester() {
    let claimed = |fixture: &LogFixture, nonce: &[u8; 32]| {
        let receipt = assembled(fixture).unwrap();
        let requester_proof = RequesterProof {
            ticket: None,
            nonce: Some(nonce),
        };
        verify(&receipt, &policy(), requester_proof).map(|verdict| verdict.is_claimed)
    };
    assert_eq!(claimed(&LogFixture::at_threshold(), &NONCE), Ok(true));
    assert_eq!(
        claimed(&LogFixture::at_threshold(), &[17; 32]),
        Err(Failed::Nonce)
    );
    assert_eq!(
        claimed(&LogFixture::at_threshold().without("fenced"), &NONCE),
        Err(Failed::Nonce)
    );
    assert_eq!(Failed::Nonce.clause(), Clause::V6);
}

#[test]
fn p7_the_ticket_opens_the_commitment() {
    let receipt = Receipt::parse(LogFixture::at_threshold().receipt("threshold").as_bytes()).unwrap();
    let ticket = Ticket::parse(ticket_text().as_bytes()).unwrap();
    assert_eq!(ticket.to_string(), ticket_text());
    assert_eq!((ticket.tenant(), ticket.reference()), (TENANT, REFERENCE));
    assert!(
        verify(&receipt, &policy(), with_ticket(&ticket))
            .unwrap()
            .is_opened
    );
    assert!(!format!("{ticket:?}").contains(TENANT));
    for (from, to) in [
        (TENANT.to_owned(), "acne".to_owned()),
        (base64(REFERENCE), base64(b"visitor 4712")),
        (base64(&crate::log_fixture::KID), base64(&[0; 16])),
        (base64(&crate::log_fixture::BLIND), base64(&[0; 32])),
        (base64(&REQUEST), base64(&[0; 16])),
        (base64(&commit()), base64(&sha256(&[b"another"]))),
    ] {
        let other = Ticket::parse(ticket_text().replace(&from, &to).as_bytes()).unwrap();
        let failed = verify(&receipt, &policy(), with_ticket(&other)).unwrap_err();
        assert_eq!(failed.clause(), Clause::V6, "{from}");
    }
}

#[test]
fn p7_only_canonical_tickets_parse() {
    for (from, to) in [
        ("ticket@v1", "ticket@v2"),
        ("acme", "ac\\me"),
        ("{", "{ "),
        ("}", ",\"z\":1}"),
    ] {
        assert!(
            Ticket::parse(ticket_text().replace(from, to).as_bytes()).is_err(),
            "{from}"
        );
    }
    assert_eq!(Ticket::parse(&vec![b' '; 1 << 20]), Err(TicketError::TooLong));
    let quoted = Ticket::new(REQUEST, commit(), "a\"b", REFERENCE, [0; 16], [0; 32]);
    assert_eq!(quoted, Err(TicketError::Tenant));
}
