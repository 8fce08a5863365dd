//! Cluster changes that must be rejected.

use eunoe_client::types::Timestamp;
use eunoe_proto::cluster::{
    AddNodeRequest, ChangeNodeKeyRequest, CheckStopRequest, ConfirmTimeRequest, CreateBackupRequest,
    DescribeNodeRequest, DisableBackupsRequest, DocumentKind, DrainNodeRequest, DrainReplicasRequest,
    DrillRestoreRequest, GetStatusRequest, LimitDistanceRequest, ListBackupsRequest, ListNodesRequest,
    ListRevocationsRequest, ListShardsRequest, MoveReplicaRequest, PromoteNodeRequest, PruneBackupsRequest,
    RecordDocumentRequest, RecordSiteRequest, RecoverGroupRequest, RemoveNodeRequest, RevokeKeyRequest,
    RevokeTokensRequest, RotateRootRequest, SetLeaderSiteRequest, SetNodeAddressRequest, SetReplicasRequest,
    SplitGroupsRequest, TransferLeaderRequest,
};
use tonic::Code;

use super::table::{Row, Rows, rejection};
use super::world::World;

pub(super) const GET_STATUS: &str = "/eunoe.cluster.v1.ClusterService/GetStatus";
const LIST_NODES: &str = "/eunoe.cluster.v1.ClusterService/ListNodes";
const LIST_SHARDS: &str = "/eunoe.cluster.v1.ClusterService/ListShards";
const ADD: &str = "/eunoe.cluster.v1.ClusterService/AddNode";
const PROMOTE: &str = "/eunoe.cluster.v1.ClusterService/PromoteNode";
const REMOVE: &str = "/eunoe.cluster.v1.ClusterService/RemoveNode";
const SET_ADDRESS: &str = "/eunoe.cluster.v1.ClusterService/SetNodeAddress";
const CHANGE_KEY: &str = "/eunoe.cluster.v1.ClusterService/ChangeNodeKey";
const REVOKE_KEY: &str = "/eunoe.cluster.v1.ClusterService/RevokeKey";
const REVOKE_TOKENS: &str = "/eunoe.cluster.v1.ClusterService/RevokeTokens";
const REVOCATIONS: &str = "/eunoe.cluster.v1.ClusterService/ListRevocations";
const DRAIN: &str = "/eunoe.cluster.v1.ClusterService/DrainNode";
const SET_REPLICAS: &str = "/eunoe.cluster.v1.ClusterService/SetReplicas";
const SPLIT_GROUPS: &str = "/eunoe.cluster.v1.ClusterService/SplitGroups";
const RECOVER_GROUP: &str = "/eunoe.cluster.v1.ClusterService/RecoverGroup";
const DESCRIBE_NODE: &str = "/eunoe.cluster.v1.ClusterService/DescribeNode";
const MOVE_REPLICA: &str = "/eunoe.cluster.v1.ClusterService/MoveReplica";
const DRAIN_REPLICAS: &str = "/eunoe.cluster.v1.ClusterService/DrainReplicas";
const CHECK_STOP: &str = "/eunoe.cluster.v1.ClusterService/CheckStop";
const ROTATE: &str = "/eunoe.cluster.v1.ClusterService/RotateRoot";
const CONFIRM_TIME: &str = "/eunoe.cluster.v1.ClusterService/ConfirmTime";
const TRANSFER: &str = "/eunoe.cluster.v1.ClusterService/TransferLeader";
const LEADER_SITE: &str = "/eunoe.cluster.v1.ClusterService/SetLeaderSite";
const BACKUP: &str = "/eunoe.cluster.v1.ClusterService/CreateBackup";
const BACKUPS: &str = "/eunoe.cluster.v1.ClusterService/ListBackups";
const DRILL: &str = "/eunoe.cluster.v1.ClusterService/DrillRestore";
const RECORD_SITE: &str = "/eunoe.cluster.v1.ClusterService/RecordSite";
const RECORD_DOCUMENT: &str = "/eunoe.cluster.v1.ClusterService/RecordDocument";
const LIMIT_DISTANCE: &str = "/eunoe.cluster.v1.ClusterService/LimitDistance";
const PRUNE: &str = "/eunoe.cluster.v1.ClusterService/PruneBackups";
const DISABLE_BACKUPS: &str = "/eunoe.cluster.v1.ClusterService/DisableBackups";

/// An id that no node has.
const NO_NODE: u64 = 77;

/// A valid request to add a node.
fn node(world: &World) -> AddNodeRequest {
    named(world, &format!("site/de/fra/fra1/node/{NO_NODE}"))
}

/// A request to add a node whose certificate names `path`.
fn named(world: &World, path: &str) -> AddNodeRequest {
    let certificate = world.named(path).identity.unwrap().cert;
    AddNodeRequest {
        client_address: "127.0.0.1:1".into(),
        peer_address: "127.0.0.1:2".into(),
        recovery: false,
        certificate: String::from_utf8(certificate).unwrap(),
    }
}

fn removal(node_id: u64) -> RemoveNodeRequest {
    RemoveNodeRequest {
        node_id,
        ..RemoveNodeRequest::default()
    }
}

/// Adds rows for node removals that must be rejected.
fn replicas(rows: &mut Rows) {
    let three = SetReplicasRequest {
        replicas: 3,
        ..SetReplicasRequest::default()
    };
    for replicas in [0, 4, 259] {
        rows.invalid(
            &format!("{replicas} replicas"),
            SET_REPLICAS,
            &SetReplicasRequest { replicas, ..three },
            "replicas",
        );
    }
    rows.invalid(
        "an unknown domain",
        SET_REPLICAS,
        &SetReplicasRequest {
            failure_domain: 9,
            ..three
        },
        "failure_domain",
    );
    let no_delay = SetReplicasRequest {
        replace_after_seconds: Some(0),
        ..three
    };
    rows.invalid("no delay", SET_REPLICAS, &no_delay, "replace_after_seconds");
    let in_place = MoveReplicaRequest {
        group: 1,
        from_node_id: 1,
        to_node_id: 1,
    };
    rows.invalid("to the same node", MOVE_REPLICA, &in_place, "to_node_id");
    rows.invalid(
        "too many groups",
        SPLIT_GROUPS,
        &SplitGroupsRequest { groups: 65 },
        "groups",
    );
    let two_sources = RecoverGroupRequest {
        from_replica: true,
        backup_set: "a set".into(),
        ..Default::default()
    };
    rows.invalid("two sources", RECOVER_GROUP, &two_sources, "backup_set");
    let unknown = DrainReplicasRequest {
        node_id: NO_NODE,
        cancel: false,
    };
    rows.absent("an unknown node", DRAIN_REPLICAS, &unknown, "node_id");
    rows.invalid("no node", CHECK_STOP, &CheckStopRequest::default(), "node_ids");
}

fn removals(rows: &mut Rows) {
    let forbidden = |reason| rejection(Code::FailedPrecondition, reason, "");
    // Two voters would remain, with no failure tolerance.
    rows.refused("one of three", REMOVE, &removal(1), forbidden("NO_SPARE"));
    let lost = RemoveNodeRequest {
        lost: true,
        allow_no_spare: true,
        ..removal(2)
    };
    rows.refused(
        "a lost node that responds",
        REMOVE,
        &lost,
        forbidden("NODE_ANSWERS"),
    );
}

/// Adds rows for address changes that must be rejected.
fn addresses(rows: &mut Rows) {
    let set = |node_id: u64, client: Option<&str>, peer: Option<&str>| SetNodeAddressRequest {
        node_id,
        client_address: client.map(str::to_owned),
        peer_address: peer.map(str::to_owned),
    };
    for (name, call, field) in [
        ("no address", set(1, None, None), "peer_address"),
        ("an empty address", set(1, Some(""), None), "client_address"),
        ("no port", set(1, None, Some("node1")), "peer_address"),
    ] {
        rows.invalid(name, SET_ADDRESS, &call, field);
    }
    let unknown = set(NO_NODE, None, Some("127.0.0.1:2"));
    rows.absent("an unknown node", SET_ADDRESS, &unknown, "node_id");
}

/// Adds rows for key changes that must be rejected.
fn keys(rows: &mut Rows) {
    for (name, bytes) in [
        ("no certificate", 0),
        ("not PEM", 9),
        ("too long", (64 << 10) + 1),
    ] {
        let certificate = "x".repeat(bytes);
        rows.invalid(
            name,
            CHANGE_KEY,
            &ChangeNodeKeyRequest { certificate },
            "certificate",
        );
    }
}

/// Adds rows for malformed revocations.
fn revocations(rows: &mut Rows) {
    for (name, bytes) in [("no hash", 0), ("a short hash", 31), ("a hash in hex", 64)] {
        let key_sha256 = vec![1; bytes].into();
        rows.invalid(name, REVOKE_KEY, &RevokeKeyRequest { key_sha256 }, "key_sha256");
    }
    let tokens = |subject: &str, seconds: Option<i64>, lifetime_days| RevokeTokensRequest {
        subject: subject.to_owned(),
        issued_before_time: seconds.map(|seconds| Timestamp { seconds, nanos: 0 }),
        lifetime_days,
    };
    for (name, call, field) in [
        ("no subject", tokens("", None, 0), "subject"),
        ("a long subject", tokens(&"x".repeat(4_096), None, 0), "subject"),
        ("before 1970", tokens("a", Some(-1), 0), "issued_before_time"),
        ("already ended", tokens("a", Some(1), 0), "issued_before_time"),
        (
            "in the future",
            tokens("a", Some(1 << 36), 0),
            "issued_before_time",
        ),
        ("a long lifetime", tokens("a", None, 3_651), "lifetime_days"),
    ] {
        rows.invalid(name, REVOKE_TOKENS, &call, field);
    }
}

/// Adds rows for invalid site records, location documents and distance limits.
fn sites(rows: &mut Rows) {
    let record = RecordSiteRequest {
        site: "de/fra/fra1".into(),
        coordinates: "50.110,8.682".into(),
        evidence_sha256: vec![1; 32].into(),
    };
    #[rustfmt::skip]
    let calls = [
        ("a malformed site", RecordSiteRequest { site: "Frankfurt".into(), ..record.clone() }, "site"),
        ("no coordinates", RecordSiteRequest { coordinates: String::new(), ..record.clone() }, "coordinates"),
        ("beyond the pole", RecordSiteRequest { coordinates: "90.001,8.682".into(), ..record.clone() }, "coordinates"),
        ("half a hash", RecordSiteRequest { evidence_sha256: vec![1; 16].into(), ..record.clone() }, "evidence_sha256"),
    ];
    for (name, call, field) in calls {
        rows.invalid(name, RECORD_SITE, &call, field);
    }
    let outside_policy = RecordSiteRequest {
        site: "us/iad/iad1".into(),
        ..record
    };
    let refusal = rejection(Code::FailedPrecondition, "PLACEMENT", "site");
    rows.refused("a site outside the policy", RECORD_SITE, &outside_policy, refusal);
    let document = RecordDocumentRequest {
        node_id: 1,
        kind: DocumentKind::Network.into(),
        evidence_sha256: vec![1; 32].into(),
    };
    #[rustfmt::skip]
    let calls = [
        ("a document without a kind", RecordDocumentRequest { kind: 0, ..document.clone() }, "kind"),
        ("half a document's hash", RecordDocumentRequest { evidence_sha256: vec![1; 16].into(), ..document }, "evidence_sha256"),
    ];
    for (name, call, field) in calls {
        rows.invalid(name, RECORD_DOCUMENT, &call, field);
    }
    let beyond = LimitDistanceRequest { distance_km: 20_001 };
    rows.invalid(
        "a distance above the maximum",
        LIMIT_DISTANCE,
        &beyond,
        "distance_km",
    );
    let long = SetLeaderSiteRequest { site: "x".repeat(61) };
    rows.invalid("a site that is too long", LEADER_SITE, &long, "site");
}

/// Adds rows for confirmations of a time that is not the nodes'.
fn times(rows: &mut Rows) {
    let at = |time_ms| ConfirmTimeRequest {
        time_ms,
        rewind: false,
    };
    rows.invalid("no time", CONFIRM_TIME, &at(0), "time_ms");
    let differ = rejection(Code::FailedPrecondition, "CLOCKS_DIFFER", "");
    rows.refused("a time in 1970", CONFIRM_TIME, &at(1), differ);
    rows.refused("the largest time", CONFIRM_TIME, &at(u64::MAX), differ);
}

pub(super) fn changes(world: &World) -> Vec<Row> {
    let mut rows = Rows::of(world.certified("operator"));
    let good = node(world);
    let with = |path: &str| named(world, path);
    let half = good.certificate[..good.certificate.len() / 2].to_owned();
    #[rustfmt::skip]
    let calls = [
        ("no client address", AddNodeRequest { client_address: String::new(), ..good.clone() }, "client_address"),
        ("a client address of 257 bytes", AddNodeRequest { client_address: "x".repeat(257), ..good.clone() }, "client_address"),
        ("no peer address", AddNodeRequest { peer_address: String::new(), ..good.clone() }, "peer_address"),
        ("no certificate", AddNodeRequest { certificate: String::new(), ..good.clone() }, "certificate"),
        ("half a certificate", AddNodeRequest { certificate: half, ..good.clone() }, "certificate"),
        ("an oversized certificate", AddNodeRequest { certificate: good.certificate.repeat(200), ..good }, "certificate"),
        ("an operator's certificate", with("tenant/*/role/operator"), "certificate"),
        ("id 0", with("site/de/fra/fra1/node/0"), "certificate"),
        ("a region instead of a site", with("site/eu-central-1/node/77"), "certificate"),
        ("a malformed country", with("site/germany/fra/fra1/node/77"), "certificate"),
    ];
    for (name, call, field) in calls {
        rows.invalid(name, ADD, &call, field);
    }
    let placement_error = rejection(Code::FailedPrecondition, "PLACEMENT", "certificate");
    for site in ["us/iad/iad1", "ch/zrh/zrh1", "de/eu-central-2/az1"] {
        let call = with(&format!("site/{site}/node/{NO_NODE}"));
        rows.refused(site, ADD, &call, placement_error);
    }
    rows.refused(
        "an id in use",
        ADD,
        &with("site/de/fra/fra1/node/1"),
        rejection(Code::AlreadyExists, "NODE_ID_USED", "certificate"),
    );
    for node_id in [0, NO_NODE] {
        let name = format!("node {node_id}");
        rows.absent(&name, PROMOTE, &PromoteNodeRequest { node_id }, "node_id");
        rows.absent(&name, REMOVE, &removal(node_id), "node_id");
        rows.absent(&name, DRAIN, &DrainNodeRequest { node_id }, "node_id");
    }
    removals(&mut rows);
    replicas(&mut rows);
    addresses(&mut rows);
    keys(&mut rows);
    revocations(&mut rows);
    sites(&mut rows);
    times(&mut rows);
    rows.invalid("no epoch", ROTATE, &RotateRootRequest { epoch: None }, "epoch");
    let future = RotateRootRequest {
        epoch: Some(u64::MAX),
    };
    rows.invalid("a future epoch", ROTATE, &future, "epoch");
    let transfer = |group, to_node_id| TransferLeaderRequest { group, to_node_id };
    rows.absent("an unknown group", TRANSFER, &transfer(999, 1), "group");
    rows.invalid(
        "to an unknown node",
        TRANSFER,
        &transfer(0, NO_NODE),
        "to_node_id",
    );
    // The test cluster has no backup destination.
    let no_destination = rejection(Code::FailedPrecondition, "NO_DESTINATION", "");
    rows.refused(
        "without a destination",
        BACKUP,
        &CreateBackupRequest {},
        no_destination,
    );
    rows.refused(
        "without a destination",
        BACKUPS,
        &ListBackupsRequest {},
        no_destination,
    );
    rows.refused(
        "without a destination",
        DRILL,
        &DrillRestoreRequest {},
        no_destination,
    );
    let prune = |keep| PruneBackupsRequest { keep };
    rows.refused("without a destination", PRUNE, &prune(1), no_destination);
    rows.invalid("keep no backup set", PRUNE, &prune(0), "keep");
    rows.invalid(
        "keep more backup sets than can be listed",
        PRUNE,
        &prune(1_001),
        "keep",
    );
    rows.finish()
}

pub(super) fn unauthorised(world: &World) -> Vec<Row> {
    let mut rows = Rows::of(world.certified("platform"));
    let refused = rejection(Code::PermissionDenied, "ROLE", "");
    let node_id = 1;
    for role in ["platform", "dpo", "auditor", "agent", "subject"] {
        rows.caller = world.certified(role);
        rows.refused(role, ADD, &node(world), refused);
        rows.refused(role, REMOVE, &removal(node_id), refused);
        rows.refused(role, ROTATE, &RotateRootRequest { epoch: Some(0) }, refused);
        rows.refused(role, CONFIRM_TIME, &ConfirmTimeRequest::default(), refused);
        rows.refused(role, BACKUP, &CreateBackupRequest {}, refused);
        rows.refused(role, BACKUPS, &ListBackupsRequest {}, refused);
        rows.refused(role, DRILL, &DrillRestoreRequest {}, refused);
        rows.refused(role, PRUNE, &PruneBackupsRequest { keep: 1 }, refused);
        rows.refused(role, DISABLE_BACKUPS, &DisableBackupsRequest {}, refused);
        rows.refused(role, REVOKE_KEY, &RevokeKeyRequest::default(), refused);
        rows.refused(role, REVOKE_TOKENS, &RevokeTokensRequest::default(), refused);
        rows.refused(role, REVOCATIONS, &ListRevocationsRequest {}, refused);
    }
    rows.refused("subject", PROMOTE, &PromoteNodeRequest { node_id }, refused);
    rows.refused("subject", DRAIN, &DrainNodeRequest { node_id }, refused);
    rows.refused("subject", SET_REPLICAS, &SetReplicasRequest::default(), refused);
    rows.refused("subject", MOVE_REPLICA, &MoveReplicaRequest::default(), refused);
    rows.refused("subject", RECOVER_GROUP, &RecoverGroupRequest::default(), refused);
    rows.refused("subject", DESCRIBE_NODE, &DescribeNodeRequest {}, refused);
    rows.refused("subject", SPLIT_GROUPS, &SplitGroupsRequest::default(), refused);
    rows.refused(
        "subject",
        DRAIN_REPLICAS,
        &DrainReplicasRequest::default(),
        refused,
    );
    rows.refused("subject", GET_STATUS, &GetStatusRequest {}, refused);
    rows.refused("subject", LIST_NODES, &ListNodesRequest {}, refused);
    rows.refused("subject", LIST_SHARDS, &ListShardsRequest {}, refused);
    let call = TransferLeaderRequest {
        group: 0,
        to_node_id: node_id,
    };
    rows.refused("subject", TRANSFER, &call, refused);
    rows.finish()
}
