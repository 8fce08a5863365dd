//! A node that trusts several issuers.

use eunoe_client::erasure_types::{ErasureReason, ErasureState, RequestErasureRequest, Target};
use eunoe_client::{Context, Token};
use eunoe_tests::cluster::{Cluster, Setup, connect};

use super::bad_calls::issuer::Issuer;

const TENANT: &str = "demo";

#[tokio::test(flavor = "multi_thread")]
async fn a_shop_issues_no_dpo_and_two_issuers_make_no_two_people() {
    let dir = tempfile::tempdir().unwrap();
    let [shop, staff, partner] = ["shop", "staff", "partner"].map(|name| {
        let (issuer, table) = Issuer::publish(&dir.path().join(name));
        let keys = table.lines().last().unwrap();
        let roles = if name == "shop" { "subject" } else { "dpo" };
        let table = format!(
            "[[identity.issuers]]\nissuer = '{name}'\naudience = 'eunoe'\n{keys}\nroles = ['{roles}']\ntenants = ['{TENANT}']\n"
        );
        (name, issuer, table)
    });
    let cluster = Cluster::start_with(Setup {
        nodes: 1,
        data_groups: Some(1),
        // The comment makes the launcher drop the development issuer.
        tables: format!("# [identity.oidc]\n{}{}{}", shop.2, staff.2, partner.2),
        ..Setup::default()
    })
    .await;
    let platform = cluster.client(TENANT).await;
    crate::erasure::create_chat(&platform, "anna").await;
    let erase = async |(name, issuer, _): &(&str, Issuer, String), person: &str| {
        let any = cluster.context("platform", TENANT, None);
        let token = issuer.token_from(name, "dpo", person);
        let client = connect(Context::with_token(
            any.endpoints,
            any.ca,
            Token::Text(token),
            TENANT,
        ))
        .await;
        let caller = client
            .cluster()
            .describe_caller()
            .await
            .map_err(|error| error.reason.to_string())?;
        assert_eq!(
            (&*caller.role, &*caller.tenant, caller.has_subject),
            ("dpo", TENANT, true)
        );
        let request = RequestErasureRequest {
            target: Some(Target::WholeTenant(true)),
            reason: ErasureReason::ContractEnded.into(),
            request_id: "leaving".into(),
            ..RequestErasureRequest::default()
        };
        let requested = client.erasures().request(request).await;
        requested
            .map(|it| it.erasure.state() != ErasureState::Requested)
            .map_err(|error| error.reason.to_string())
    };
    assert_eq!(erase(&shop, "dana").await, Err("TOKEN_ISSUER".to_owned()));
    assert_eq!(erase(&staff, "dana").await, Ok(false));
    assert_eq!(
        erase(&partner, "dana-at-partner").await,
        Err("SUBJECT".to_owned())
    );
    assert_eq!(erase(&staff, "dana").await, Ok(false));
    assert_eq!(erase(&staff, "eli").await, Ok(true));
}
