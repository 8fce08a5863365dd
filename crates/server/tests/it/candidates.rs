//! A joining node's certificate is validated in the same way as in a handshake.

use eunoe_cluster::identity::candidate::CertificateRejection;
use eunoe_cluster::identity::peer::IdentityError;
use eunoe_cluster::peer::outcome::ApprovalRefusal;
use eunoe_server::tls::CERTIFICATE_BYTES_MAX;

use crate::support::{Authority, Node, REALM};

const SITE: &str = "fr/par/par1";

#[tokio::test]
async fn a_valid_certificate_identifies_its_node() {
    let authority = Authority::new();
    let approver = Node::new(&authority, 1).await.material(&authority);
    let new = Node::at(&authority, 4, SITE).await;
    let identity = approver.verify_candidate(&new.issued.cert).unwrap().identity;
    let (id, entry) = new.entry();
    assert_eq!(
        (identity.node, identity.spki_sha256, identity.site),
        (id, entry.spki_sha256, entry.site)
    );

    // The certificate is signed by an intermediate of the trusted authority.
    let intermediate = authority.intermediate();
    let new = Node::at(&intermediate, 4, SITE).await;
    assert_eq!(
        approver.verify_candidate(&new.issued.cert),
        Err(CertificateRejection::NotTrusted)
    );
    let chain = [new.issued.cert, Node::ca(&intermediate)].concat();
    assert_eq!(approver.verify_candidate(&chain).unwrap().identity.node, id);
}

#[tokio::test]
async fn an_invalid_certificate_is_rejected_with_the_reason() {
    let authority = Authority::new();
    let approver = Node::new(&authority, 1).await;
    let own = &approver;
    let approver = approver.material(&authority);
    let path = format!("site/{SITE}/node/4");
    let uri = format!("spiffe://{REALM}/{path}");
    let of_another_realm = format!("spiffe://{}/{path}", "0f".repeat(16));
    for (issued, rejection) in [
        (Authority::new().client(&path), CertificateRejection::NotTrusted),
        (authority.issue_until(&[uri], 2001), CertificateRejection::Expired),
        (
            authority.renew_as(own, SITE, 4000..4096),
            CertificateRejection::Expired,
        ),
        (authority.issue(&[of_another_realm]), IdentityError::Realm.into()),
        // Valid for more days than any configuration allows.
        (
            authority.renew_as(own, SITE, 1975..9999),
            IdentityError::TooLong.into(),
        ),
        (
            authority.client("tenant/acme/role/agent"),
            IdentityError::Path.into(),
        ),
    ] {
        assert_eq!(approver.verify_candidate(&issued.cert), Err(rejection));
    }
    let refusal = ApprovalRefusal::from(CertificateRejection::from(IdentityError::TooLong));
    assert_eq!(refusal, ApprovalRefusal::TooLong);
    let too_long = [authority.client(&path).cert, "\n".repeat(CERTIFICATE_BYTES_MAX)];
    for text in ["", "no certificate", &too_long.concat()] {
        assert_eq!(
            approver.verify_candidate(text),
            Err(IdentityError::Malformed.into())
        );
    }
}
