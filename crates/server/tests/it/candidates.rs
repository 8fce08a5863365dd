//! A joining node's certificate is validated in the same way as in a handshake.

use eunoe_node::identity::candidate::Unvouched;
use eunoe_node::identity::peer::IdentityError;
use eunoe_node::peer::outcome::VerdictRefusal;
use eunoe_server::tls::CERTIFICATE_BYTES_MAX;

use crate::support::{Authority, Node, REALM};

const SITE: &str = "fr/par/par1";

#[tokio::test]
async fn a_certificate_that_peers_would_take_names_its_node() {
    let authority = Authority::new();
    let judge = Node::new(&authority, 1).await.material(&authority);
    let new = Node::at(&authority, 4, SITE).await;
    let named = judge.vouch_for(&new.issued.cert).unwrap().identity;
    let (id, entry) = new.entry();
    assert_eq!(
        (named.node, named.spki_sha256, named.site),
        (id, entry.spki_sha256, entry.site)
    );

    // The certificate is signed by an intermediate of the trusted authority.
    let below = authority.below();
    let new = Node::at(&below, 4, SITE).await;
    assert_eq!(judge.vouch_for(&new.issued.cert), Err(Unvouched::NotTrusted));
    let chain = [new.issued.cert, Node::ca(&below)].concat();
    assert_eq!(judge.vouch_for(&chain).unwrap().identity.node, id);
}

#[tokio::test]
async fn what_peers_would_refuse_is_refused_with_the_reason() {
    let authority = Authority::new();
    let judge = Node::new(&authority, 1).await;
    let (own, judge) = (&judge, judge.material(&authority));
    let path = format!("site/{SITE}/node/4");
    let uri = format!("spiffe://{REALM}/{path}");
    let of_another_realm = format!("spiffe://{}/{path}", "0f".repeat(16));
    for (issued, why) in [
        (Authority::new().client(&path), Unvouched::NotTrusted),
        (authority.issue_until(&[uri], 2001), Unvouched::Expired),
        (authority.renew_as(own, SITE, 4000..4096), Unvouched::Expired),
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
        assert_eq!(judge.vouch_for(&issued.cert), Err(why));
    }
    let told = VerdictRefusal::from(Unvouched::from(IdentityError::TooLong));
    assert_eq!(told, VerdictRefusal::TooLong);
    let too_long = [authority.client(&path).cert, "\n".repeat(CERTIFICATE_BYTES_MAX)];
    for text in ["", "no certificate", &too_long.concat()] {
        assert_eq!(judge.vouch_for(text), Err(IdentityError::Malformed.into()));
    }
}
