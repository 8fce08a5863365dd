//! A call that no person has just made undoes no withdrawal.

use eunoe_client::types::{ConsentMethod, PurposeState, RecordConsentRequest, StartConversationRequest};

use crate::cluster::run;
use crate::common::rights::start_of;
use crate::common::tenant::Tenant;
use crate::rights::cancellation::fence;

const WITHDRAW: &str = "consent withdraw visitor/anna --purpose marketing";

fn consent(request_id: &str, if_undecided: bool) -> RecordConsentRequest {
    RecordConsentRequest {
        subject: "visitor/anna".into(),
        purpose: "marketing".into(),
        notice: "chat".into(),
        method: ConsentMethod::Checkbox.into(),
        request_id: request_id.into(),
        if_undecided,
        ..Default::default()
    }
}

/// What a page sends when it loads and finds no open conversation.
fn start_at_load(reference: &str) -> StartConversationRequest {
    let mut start = start_of("anna");
    start.conversation.as_mut().unwrap().external_ref = reference.into();
    start.if_undecided = true;
    start
}

#[test]
fn only_a_new_and_unconditional_consent_replaces_a_withdrawal() {
    run(async |cluster| {
        let shop = Tenant::with_policy(cluster, "repeating").await;
        let client = cluster.client(shop.name).await;
        let state = async |request| {
            let response = client.record_consent(request).await.unwrap();
            response.decision.unwrap().state
        };
        let first = client.start_conversation(start_at_load("first")).await.unwrap();
        assert_eq!(first.decisions[0].state, PurposeState::Consented as i32);
        assert_eq!(
            state(consent("click-1", false)).await,
            PurposeState::Consented as i32
        );
        shop.run(WITHDRAW).await;

        assert_eq!(
            state(consent("click-1", false)).await,
            PurposeState::Withdrawn as i32
        );
        assert_eq!(state(consent("load", true)).await, PurposeState::Withdrawn as i32);
        let refused = client.start_conversation(start_at_load("second")).await;
        assert_eq!(refused.err().unwrap().reason, "PURPOSE_ENDED");

        assert_eq!(
            state(consent("click-2", false)).await,
            PurposeState::Consented as i32
        );
        shop.run(WITHDRAW).await;
        assert_eq!(
            state(consent("click-2", false)).await,
            PurposeState::Withdrawn as i32
        );
    });
}

#[test]
fn a_conditional_consent_during_an_erasure_yields_to_the_withdrawal_that_returns() {
    run(async |cluster| {
        let shop = Tenant::with_policy(cluster, "repeating-erased").await;
        let client = cluster.client_of(1, shop.name).await;
        shop.consent("visitor/anna").await;
        shop.run(WITHDRAW).await;
        let cancel = fence(&shop, "subject erase visitor/anna").await;
        client
            .start_conversation(start_at_load("meanwhile"))
            .await
            .unwrap();
        shop.run(&cancel).await;
        let create = "conversation create --ref offers --visitor visitor/anna --purpose marketing";
        shop.assert_refused(create, "PURPOSE_ENDED").await;
    });
}
