//! Only declared attributes are stored, and they are minimised first.

use serde_json::json;

use crate::cluster::run;
use crate::common::tenant::Tenant;

#[test]
fn an_address_reads_back_as_its_network() {
    run(async |cluster| {
        let tenant = Tenant::with_policy(cluster, "network").await;
        for (address, network) in [
            ("203.0.113.77", "203.0.113.0/24"),
            ("2001:db8:7:8::9", "2001:db8:7::/48"),
        ] {
            tenant.run(&format!("subject set anna ip={address}")).await;
            for node in cluster.nodes() {
                let stored = tenant.run(&format!("subject get anna --node {node}")).await;
                assert_eq!(stored["attributes"], json!({"ip": network}));
            }
        }
    });
}

#[test]
fn drafts_and_undeclared_names_are_refused() {
    run(async |cluster| {
        let tenant = Tenant::with_policy(cluster, "drafts").await;
        tenant
            .run("subject set anna email=sent@nord.example --form-text --submitted")
            .await;
        for (line, reason) in [
            (
                "subject set anna email=unsent@nord.example --form-text",
                "FORM_NOT_SUBMITTED",
            ),
            (
                "subject set anna email=other@nord.example phone=123",
                "ATTRIBUTE_UNDECLARED",
            ),
        ] {
            tenant.assert_refused(line, reason).await;
            let stored = tenant.run("subject get anna").await;
            assert_eq!(stored["attributes"], json!({"email": "sent@nord.example"}));
        }
    });
}

#[test]
fn tracking_needs_consent_and_ends_with_it() {
    run(async |cluster| {
        let tenant = Tenant::with_policy(cluster, "tracking").await;
        let track = "subject set anna url=https://nord.example/bikes?user=7 location=Hamburg,DE \
                 device=Gecko/20100101_Firefox/128.0 --purpose tracking";
        let get = "subject get anna --purpose tracking";
        let give = "consent give anna --purpose tracking --notice site --method button";
        tenant.assert_refused_everywhere(track, "CONSENT_REQUIRED").await;
        // An erasure finds every person who has a key.
        assert_eq!(tenant.error("subject erase anna").await["code"], "NOT_FOUND");
        tenant.run("notice shown anna --notice site").await;
        tenant.run(give).await;
        tenant.run(track).await;
        assert_eq!(
            tenant.run(get).await["attributes"],
            json!({"url": "https://nord.example/bikes", "location": "DE", "device": "Firefox"})
        );
        tenant.run("consent withdraw anna --purpose tracking").await;
        tenant.assert_refused_everywhere(get, "PURPOSE_ENDED").await;
        tenant.run(give).await;
        assert_eq!(tenant.run(get).await["attributes"], json!({}));
    });
}
