//! Checks what can be recovered of an erased person's records and of a withdrawn purpose.

use eunoe_attack::Report;
use eunoe_client::erasure_types::ErasureState;
use eunoe_client::input;
use eunoe_client::types::WithdrawConsentRequest;
use eunoe_tests::cluster::Cluster;

use super::super::records::{OFFERS, consent, store};
use super::{Copies, attack};
use crate::erasure::{PURPOSE, TENANT, erase, subject, visitor, wait_for};

const WITHDRAWN: &str = "hugo wrote about offers";
const KEPT: [&str; 2] = ["hugo wrote to support", "hugo ticked the box"];

/// Erases Gina and withdraws Hugo's consent, and attacks copies from before and after. Stops the cluster.
pub(super) async fn assert_erasure_and_withdrawal_hold(cluster: &mut Cluster) {
    let mut gone = vec![WITHDRAWN.to_owned()];
    store(cluster, &visitor("gina").subject, |kind| {
        let canary = format!("gina{kind}canary");
        gone.push(canary.clone());
        canary
    })
    .await;
    write_for_two_purposes(cluster).await;
    let before = Copies::of(cluster).await;
    let report = attack(&[&before], &before.vaults().collect::<Vec<_>>(), &[]);
    for text in &gone {
        assert!(contains(&report, text), "the control did not read {text}");
    }
    assert_eq!(Report::tally(&report.records, "active").unread, 0);

    let client = cluster.client(TENANT).await;
    let withdrawal = WithdrawConsentRequest {
        subject: visitor("hugo").subject,
        purpose: OFFERS.into(),
        urgent: true,
        ..WithdrawConsentRequest::default()
    };
    let cleanup = client
        .withdraw_consent(withdrawal)
        .await
        .unwrap()
        .cleanup
        .unwrap();
    let mut erasures = cleanup.key_erasure_ids;
    assert_eq!(erasures.len(), 1);
    erasures.push(erase(&client, subject("gina", true)).await.id);
    for id in &erasures {
        wait_for(&client, id, ErasureState::Destroyed).await;
    }
    drop(client);
    cluster.stop().await;
    let after = Copies::of_stopped(cluster, cluster.nodes());
    let report = attack(&[&before, &after], &after.vaults().collect::<Vec<_>>(), &[]);
    for text in &gone {
        assert!(!contains(&report, text), "{text} is still readable");
    }
    for text in KEPT {
        assert!(contains(&report, text), "{text} is lost");
    }
    let erased = Report::tally(&report.records, "erased");
    assert!(erased.read == 0 && erased.unread > 0, "{erased:?}");
}

/// The conversation outlives the withdrawal, so only the purpose key protects the withdrawn message.
async fn write_for_two_purposes(cluster: &Cluster) {
    let client = cluster.client(TENANT).await;
    let hugo = visitor("hugo");
    consent(&client, &hugo.subject, KEPT[1].to_owned()).await;
    let mut request = input::support("hugo", hugo.clone(), PURPOSE);
    request.purposes.push(OFFERS.into());
    let id = client.create_conversation(request).await.unwrap().conversation.id;
    for (purpose, text) in [(PURPOSE, KEPT[0]), (OFFERS, WITHDRAWN)] {
        let message = input::text_message(id.as_str(), hugo.clone(), purpose, text);
        client.append(message).await.unwrap();
    }
}

fn contains(report: &Report, text: &str) -> bool {
    report.texts.iter().any(|found| found.text.contains(text))
}
