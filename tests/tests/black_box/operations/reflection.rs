//! gRPC reflection, in both versions that stock clients use.

use std::fs;

use eunoe_tests::cluster::{Cluster, Setup};

use crate::erasure::TENANT;
use crate::security::bad_calls::caller::{Address, Caller};

/// A `ServerReflectionRequest` with field 7, `list_services`, set to `*`.
const LIST_SERVICES: &[u8] = b"\x3a\x01*";
/// The tag of its field 4.
const FILE_CONTAINING_SYMBOL: u8 = 0x22;

#[tokio::test(flavor = "multi_thread")]
async fn both_versions_of_reflection_describe_the_public_services_and_their_errors() {
    let cluster = Cluster::start_with(Setup {
        nodes: 1,
        ..Setup::default()
    })
    .await;
    let printed = cluster
        .dev(&["token", "--tenant", TENANT, "--role", "platform"])
        .await;
    let caller = Caller {
        authorization: Some(format!("Bearer {}", printed["token"].as_str().unwrap())),
        ..Caller::default()
    };
    let node = Address {
        endpoint: cluster.context("platform", TENANT, Some(1)).endpoints[0].clone(),
        ca: fs::read(cluster.dir().join("tls/ca.pem")).unwrap(),
    };
    for path in [
        "/grpc.reflection.v1.ServerReflection/ServerReflectionInfo",
        "/grpc.reflection.v1alpha.ServerReflection/ServerReflectionInfo",
    ] {
        let responses = caller.call(&node, path, LIST_SERVICES.to_vec()).await.unwrap();
        assert_eq!(responses.len(), 1, "{path}");
        let listed = String::from_utf8_lossy(&responses[0]);
        assert!(listed.contains("eunoe.chat.v1.ChatService"), "{path}: {listed}");
        assert!(!listed.contains("eunoe.peer"), "{path}: {listed}");
        for symbol in [
            "google.rpc.ErrorInfo",
            "google.rpc.BadRequest",
            "google.rpc.RetryInfo",
        ] {
            let request = [&[FILE_CONTAINING_SYMBOL, symbol.len() as u8], symbol.as_bytes()].concat();
            let responses = caller.call(&node, path, request).await.unwrap();
            assert!(
                String::from_utf8_lossy(&responses[0]).contains("error_details.proto"),
                "{path}: {symbol}"
            );
        }
    }
}
