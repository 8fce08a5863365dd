//! A refused certificate is named to the client, in the node's log and in its metrics.

use eunoe_client::{Client, ClientCertificate, ErrorCode, Outcome, Pem, input};
use eunoe_tests::cluster::Cluster;
use rcgen::{BasicConstraints, CertificateParams, ExtendedKeyUsagePurpose, IsCa, Issuer, KeyPair, SanType};

use crate::erasure::{SHORT_LEASE, TENANT, start};
use crate::residency::report::authority;

/// Returns a certificate and its key.
fn issue(issuer: &Issuer<'_, KeyPair>, realm: &str, usage: ExtendedKeyUsagePurpose) -> [String; 2] {
    let mut params = CertificateParams::default();
    let key = KeyPair::generate().unwrap();
    let uri = format!("spiffe://{realm}/tenant/{TENANT}/role/platform");
    params.subject_alt_names = vec![SanType::URI(uri.try_into().unwrap())];
    params.extended_key_usages = vec![usage];
    [params.signed_by(&key, issuer).unwrap().pem(), key.serialize_pem()]
}

async fn reason_for(cluster: &Cluster, files: [String; 2]) -> String {
    let [cert, key] = files.map(|text| Pem::Bytes(text.into_bytes()));
    let mut context = cluster.context("platform", TENANT, Some(1));
    context.certificate = Some(ClientCertificate { cert, key });
    let client = Client::connect(context).await.unwrap();
    let error = client
        .get_conversation(input::by_ref("none"), "support")
        .await
        .err()
        .unwrap();
    assert_eq!(
        (error.code, error.outcome),
        (ErrorCode::Unauthenticated, Outcome::NoEffect),
        "{error}"
    );
    assert!(
        error
            .message()
            .starts_with("the node refused the client certificate"),
        "{error}"
    );
    error.reason.into_owned()
}

#[tokio::test(flavor = "multi_thread")]
async fn a_refused_certificate_is_named_logged_and_counted() {
    let cluster = start(SHORT_LEASE).await;
    cluster.until_newest_version(1).await;
    let ours = authority(&cluster);
    let realm = cluster.status_of(1).await.realm;
    let mut params = CertificateParams::default();
    params.is_ca = IsCa::Ca(BasicConstraints::Unconstrained);
    let other = Issuer::new(params, KeyPair::generate().unwrap());
    let client = |issuer, realm: &str| issue(issuer, realm, ExtendedKeyUsagePurpose::ClientAuth);
    let stolen = client(&ours, &realm);
    let file = cluster.dir().join("stolen.pem");
    std::fs::write(&file, &stolen[0]).unwrap();
    cluster
        .cli(&["cluster", "revoke", "--certificate", file.to_str().unwrap()])
        .await;

    let server = issue(&ours, &realm, ExtendedKeyUsagePurpose::ServerAuth);
    let cases = [
        (
            client(&other, &realm),
            "CERTIFICATE_UNTRUSTED",
            "untrusted",
            "lacks an intermediate",
        ),
        (
            client(&ours, &"f".repeat(32)),
            "CERTIFICATE_IDENTITY",
            "identity",
            "of this realm",
        ),
        (server, "CERTIFICATE_UNUSABLE", "unusable", "clientAuth"),
        (stolen, "KEY_REVOKED", "revoked", "key is revoked"),
    ];
    for (files, reason, label, _) in &cases {
        assert_eq!(reason_for(&cluster, files.clone()).await, *reason);
        let series = format!("eunoe_handshakes_refused_total{{reason=\"{label}\"");
        assert!(cluster.metrics(1).await.contains(&series), "{label}");
    }
    for (_, _, _, cause) in cases {
        assert_eq!(cluster.log(1).matches(cause).count(), 1, "{cause}");
    }
}
