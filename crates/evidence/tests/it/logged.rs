//! Logged statements have one encoding, in which any text survives.

use eunoe_evidence::{Annex, AnnexRecipient, Delivery, Logged, LoggedError, LoggedStatement as _};
use proptest::prelude::*;

use crate::world::{policy, proof};

fn annex(name: &str) -> Logged<Annex> {
    let recipient = |name: &str, delivery| AnnexRecipient {
        name: name.to_owned(),
        delivery,
    };
    let acknowledged = Delivery::Acknowledged {
        by: "recipient".into(),
        time_ms: 7,
    };
    let statement = Annex {
        erasure: [0xab; 16],
        recipients: vec![
            recipient(name, acknowledged),
            recipient("mailer", Delivery::Pending),
        ],
        salt: vec![1; 3],
    };
    Logged {
        statement,
        proof: proof(),
    }
}

#[test]
fn the_encoding_of_an_annex_never_changes() {
    let expected = concat!(
        r#"{"erasure":"abababababababababababababababab","recipients":[{"by":"recipient","name":"%C3%A4 %22%3C","#,
        r#""state":"ACKNOWLEDGED","time_ms":7},{"name":"mailer","state":"PENDING"}],"salt":"AQEB"}"#
    );
    assert_eq!(annex("ä \"<").statement.to_json(), expected);
}

#[test]
fn a_field_that_the_digest_does_not_cover_is_refused() {
    let text = annex("crm").to_string();
    for (from, to) in [
        (r#"{"erasure""#, r#"{"complete":"yes","erasure""#),
        (r#"{"name":"mailer""#, r#"{"by":"recipient","name":"mailer""#),
        ("crm", "%63rm"),
    ] {
        assert_eq!(
            Logged::<Annex>::parse(text.replace(from, to).as_bytes()),
            Err(LoggedError::Field),
            "{to}"
        );
    }
    assert_eq!(
        Logged::parse(format!("\u{feff}{text}\r\n").as_bytes()),
        Ok(annex("crm"))
    );
    assert!(
        annex("crm").verify(&policy()).is_err(),
        "the proof is of another entry"
    );
}

proptest! {
    #[test]
    fn any_name_survives(name in any::<String>()) {
        prop_assert_eq!(Logged::parse(annex(&name).to_string().as_bytes()), Ok(annex(&name)));
    }
}
