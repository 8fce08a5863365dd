//! Lists of records continue after their own page tokens, and refuse malformed ones.

use eunoe_client::Client;
use eunoe_client::accountability_types::{
    ListAccessesRequest, ListAffectedRequest, ListBreachesRequest, PullNotificationsRequest,
};
use eunoe_client::types::{ListCasesRequest, ListConsentsRequest};
use eunoe_tests::cluster::connect;

use crate::cluster::run;
use crate::common::scenario::string;
use crate::common::shop::shop;
use crate::common::tenant::Tenant;

/// Valid base64, so that only the shape of its content gives it away.
const MALFORMED: &str = "nonsense";

/// Calls a list with [`MALFORMED`] as its token, and asserts that the error names the token.
macro_rules! assert_refused {
    ($client:ident.$list:ident($request:ident { $($field:ident: $value:expr),* })) => {
        let request = $request { $($field: $value,)* page_token: MALFORMED.into(), ..Default::default() };
        let field = $client.$list(request).await.err().and_then(|error| error.field);
        assert_eq!(field.as_deref(), Some("page_token"), stringify!($list));
    };
}

#[test]
fn a_malformed_page_token_is_refused_instead_of_skipping_entries() {
    run(async |cluster| {
        let tenant = shop(cluster, "tokens").await;
        let platform = cluster.client(tenant.name).await;
        let dpo = connect(cluster.context("dpo", tenant.name, None)).await;
        Box::pin(own_tokens_are_accepted(&tenant, &dpo)).await;

        let breach = tenant
            .run("breach open --credential platform --since 2020-01-01")
            .await;
        assert_refused!(dpo.list_cases(ListCasesRequest { closed: false }));
        assert_refused!(dpo.list_cases(ListCasesRequest { closed: true }));
        assert_refused!(dpo.list_consents(ListConsentsRequest {
            subject: "anna".into()
        }));
        assert_refused!(dpo.list_accesses(ListAccessesRequest {
            subject: "anna".into()
        }));
        assert_refused!(dpo.list_breaches(ListBreachesRequest {}));
        assert_refused!(dpo.list_affected(ListAffectedRequest {
            breach_id: string(&breach, "breach")
        }));
        assert_refused!(platform.pull_notifications(PullNotificationsRequest {
            recipient: "crm".into()
        }));
    });
}

async fn own_tokens_are_accepted(tenant: &Tenant<'_>, dpo: &Client) {
    tenant.consent("anna").await;
    tenant.run("consent withdraw anna --purpose marketing").await;
    let mut pages = dpo.consent_pages("anna", 1);
    let mut decisions = 0;
    while let Some(page) = pages.next_page().await.unwrap() {
        decisions += page.history.len();
    }
    assert_eq!(decisions, 2);

    for number in 0..4 {
        let case = string(&tenant.run("case open anna --kind access").await, "case");
        if number % 2 == 0 {
            tenant
                .run(&format!("case close {case} --outcome fulfilled"))
                .await;
        }
    }
    for closed in [false, true] {
        let mut pages = dpo.case_pages(closed, 1);
        let mut cases = 0;
        while let Some(page) = pages.next_page().await.unwrap() {
            cases += page.len();
        }
        assert_eq!(cases, 2, "closed: {closed}");
    }
}
