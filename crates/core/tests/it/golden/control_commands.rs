//! Golden encodings of the control group's commands.

use eunoe_core::control::{
    self, AttestDestroyed, BackupSetKind, CancelErasure, Command, ControlMachine, Decommission, EpochChunk,
    EpochLeafRow, EvidenceKind, Genesis, LeaseExpired, NewKey, NewRow, NextLogKey, NodeRow, NodeState, Page,
    PageName, Process, RecordBackup, RequestErasure, RootCommitments, ShareEpoch, Sharing, StartEpoch,
    StartIncarnation, SwitchEpoch, VaultRolledBack, VerifyEpoch, chunk_digest,
};
use eunoe_core::placement::Policy;
use eunoe_types::{BootId, ErasureId, Kid, NodeId, Realm, RequesterMac, TimeMs, VaultClass};

use crate::support::signatures::{UNSIGNED, keys, signed};
use crate::support::table::{assert_golden, unhex};
use crate::support::{Rows, run};

const GOLDEN: &[(&str, &str)] = &[
    ("stage pages", "0101070201011f047061676502000000"),
    (
        "genesis",
        "0102a0a0a0a0a0a0a0a0a0a0a0a0a0a0a0a0070101011f03010101616161616161616161616161616161616161616161616161616161616161616101717171717171717171717171717171717171717171717171717171717171717101010190909090909090909090909090909090b0ea010480d095ffbc310101116e6f64652e6578616d706c653a373430300a5b3a3a315d3a3734303151515151515151515151515151515151515151515151515151515151515151510b64652f6672612f6672613101014b4b4b4b4b4b4b4b4b4b4b4b4b4b4b4b4b4b4b4b4b4b4b4b4b4b4b4b4b4b4b4b",
    ),
    (
        "create keys",
        "0103e4d095ffbc3102212121212121212121212121212121210100717171717171717171717171717171717171717171717171717171717171717172727272727272727272727272727272727272727272727272727272727272720000000202ac020081818181818181818181818181818181067265636f726401ac02008282828282828282828282828282828205696e64657822222222222222222222222222222222020121212121212121212121212121212121737373737373737373737373737373737373737373737373737373737373737374747474747474747474747474747474747474747474747474747474747474740000000102ac0200838383838383838383838383838383830d7265636f72642c2062656c6f77",
    ),
    (
        "admit a node",
        "0104c8d195ffbc31ac02116e6f64652e6578616d706c653a373430300a5b3a3a315d3a3734303151515151515151515151515151515151515151515151515151515151515151511267702f62617373652d74657272652f62743101",
    ),
    ("grant the root", "01060191919191919191919191919191919191b0ea0100"),
    ("let a node leave", "0111ac02"),
    ("remove a node", "0105ac02"),
    ("raise the version", "010701"),
    (
        "request an erasure",
        "0108e1e1e1e1e1e1e1e1e1e1e1e1e1e1e1e12222222222222222222222222222222221212121212121212121212121212121e4e4e4e4e4e4e4e400030180a305012323232323232323232323232323232300c8d195ffbc31",
    ),
    (
        "begin an epoch",
        "010a0101000201ac0202ac02010191919191919191919191919191919191b0ea01010101",
    ),
    ("abort it", "010d01"),
    (
        "begin it again",
        "010a010201222222222222222222222222222222220201ac0202ac02010191919191919191919191919191919191b0ea01010101",
    ),
    (
        "register keys",
        "011a018a88e3dd7409f195fd52db2d3cba5d72ca6709bf1d94121bf3748801b40f6f5cc0c0c0c0c0c0c0c0c0c0c0c0c0c0c0c0c0c0c0c0c0c0c0c0c0c0c0c0c0c0c0c0a3ba9ded9116033578e65097cbf6c05f922bfc942c13d9be08d93cc67290c18b7f5815b8a0a8e50c3c3ed12e4601a4d94d38d6e01c8d1c3ed847936643fe7609",
    ),
    (
        "stage a chunk",
        "010b02000101011f0a706167652c20616e65770102ac02838383838383838383838383838383830c7265636f72642c20616e6577",
    ),
    (
        "share it",
        "01140262626262626262626262626262626262626262626262626262626262626262620172727272727272727272727272727272727272727272727272727272727272720101014c4c4c4c4c4c4c4c4c4c4c4c4c4c4c4c4c4c4c4c4c4c4c4c4c4c4c4c4c4c4c4c53535353535353535353535353535353535353535353535353535353535353535353535353535353535353535353535353535353535353535353535353535353",
    ),
    (
        "verify it",
        "011502012f7a888bf47826ee806fdb533d10f2673e4068c508cf782bad992a96cc1789a162626262626262626262626262626262626262626262626262626262626262625daa30e6933c6f5ee0591c471aa191291cfd6c9bf5822f5a2be0c77d3fb1a2485653d458f8925a5744bd43d69c8612dd372fe0cf57a1e3b3ae0da6cf7f02f509",
    ),
    (
        "switch",
        "010c022f7a888bf47826ee806fdb533d10f2673e4068c508cf782bad992a96cc1789a1acd295ffbc31",
    ),
    (
        "a lease is over",
        "0116019191919191919191919191919191919101acfc01ded295ffbc31016e348751734a81eea91cba3de24621340248cd23ed823cf3c9961775d96b2684f245a3705ce8c7ee50261b15618cdadc7a61a26ea1cf4ba36034a45719f54309",
    ),
    (
        "attest",
        "010e01919191919191919191919191919191910190d395ffbc31051a53ca9316c12dbb47ceb4008ef0609bb54e65c961d8b7931b46c7365dd6bc8bcbd53f79699bea34c7f92e26f2c09bcf9f30a77c8385480de109362b2638b50a",
    ),
    (
        "a share came back",
        "011801919191919191919191919191919191910007ed02b2ec1ad318fd103dfb9818e19eb9416271e35ea4751964f6d9d548738e78f70cb4aa0fb81f864eec8726f8a755366beecadf6e0533919ce041fb8d772708",
    ),
    ("sweep", "010f"),
    (
        "request another",
        "0108e3e3e3e3e3e3e3e3e3e3e3e3e3e3e3e32121212121212121212121212121212121212121212121212121212121212121e4e4e4e4e4e4e4e400030180a305012323232323232323232323232323232300c8d195ffbc31",
    ),
    ("cancel it", "0110e3e3e3e3e3e3e3e3e3e3e3e3e3e3e3e3f4d395ffbc31"),
    (
        "request for two",
        "0108e2e2e2e2e2e2e2e2e2e2e2e2e2e2e2e22121212121212121212121212121212121212121212121212121212121212121e4e4e4e4e4e4e4e401030180a305012323232323232323232323232323232300c8d195ffbc31",
    ),
    (
        "begin the next epoch",
        "010a0203000201ac0202ac02010191919191919191919191919191919191b0ea01010101",
    ),
    (
        "stage for it",
        "010b03000101011f0a706167652c20616e65770102ac02838383838383838383838383838383830c7265636f72642c20616e6577",
    ),
    ("seal", "011901"),
    (
        "request the last",
        "0108e5e5e5e5e5e5e5e5e5e5e5e5e5e5e5e52121212121212121212121212121212121212121212121212121212121212121e4e4e4e4e4e4e4e400030180a305012323232323232323232323232323232301e6e6e6e6e6e6e6e6e6e6e6e6e6e6e6e6e6e6e6e6e6e6e6e6e6e6e6e6e6e6e6e6c8d195ffbc31",
    ),
    (
        "record a backup",
        "012802babababababababababababababababababababababababababababababababa0b66722f7061722f70617231011cd8d495ffbc31",
    ),
    ("replace the log's key", "0132"),
    ("expand an erasure", "0109e1e1e1e1e1e1e1e1e1e1e1e1e1e1e1e1"),
    (
        "decommission a node",
        "0117ac02e5e5e5e5e5e5e5e5e5e5e5e5e5e5e5e5e5e5e5e5e5e5e5e5e5e5e5e5e5e5e5e5030f61636d65206f7065726174696f6e73c2d395ffbc31",
    ),
    (
        "begin an incarnation",
        "0129ac02116e6f64652e6578616d706c653a373430300a5b3a3a315d3a3734303151515151515151515151515151515151515151515151515151515151515151511267702f62617373652d74657272652f627431014e4e4e4e4e4e4e4e4e4e4e4e4e4e4e4e4e4e4e4e4e4e4e4e4e4e4e4e4e4e4e4edadadadadadadadadadadadadadadadadadadadadadadadadadadadadadadadabcd595ffbc3101",
    ),
    ("purge again", "012a01e1e1e1e1e1e1e1e1e1e1e1e1e1e1e1e1"),
    (
        "admit a recovery holder",
        "012bbcd595ffbc31ac02116e6f64652e6578616d706c653a373430300a5b3a3a315d3a3734303151515151515151515151515151515151515151515151515151515151515151511267702f62617373652d74657272652f62743101",
    ),
    ("rotate the root", "013cac02"),
];

pub(super) const STAGED: PageName = PageName {
    tree: 1,
    level: 1,
    index: 31,
};

const REALM: Realm = Realm([0xa0; 16]);

pub(super) fn node(id: u64, site: &str) -> NodeRow {
    NodeRow {
        id: NodeId(id),
        client_address: "node.example:7400".to_owned(),
        peer_address: "[::1]:7401".to_owned(),
        spki_sha256: [0x51; 32],
        site: site.to_owned(),
        state: NodeState::Admitted,
    }
}

fn sharing() -> Sharing {
    Sharing {
        holders: vec![NodeId(1)],
        threshold: 1,
    }
}

fn commitments(root: u8) -> RootCommitments {
    RootCommitments {
        root_commit: [root; 32],
        sub_keys: vec![[root + 0x10; 32]],
        stored_by: vec![NodeId(1)],
    }
}

fn process(boot: BootId) -> Process {
    Process {
        node: NodeId(1),
        boot,
        lease_ms: 30_000,
    }
}

fn genesis() -> Command<'static> {
    Command::Genesis(Genesis {
        realm: REALM,
        attempt: 7,
        pages: vec![STAGED],
        levels: 3,
        sharing: sharing(),
        commitments: commitments(0x61),
        bootstrap_process: process(BootId([0x90; 16])),
        data_groups: 4,
        time: TimeMs(1_700_000_000_000),
        nodes: vec![node(1, "de/fra/fra1")],
        policy: Policy::Eu27,
        log_key: [0x4b; 32],
    })
}

fn create_keys() -> Command<'static> {
    let row = |tree, tag, sealed| NewRow {
        tree,
        page: 300,
        generation: 0,
        tag: [tag; 16],
        sealed,
    };
    let with_index = NewKey {
        kid: Kid([0x21; 16]),
        kind: 1,
        parent: None,
        commit: [0x71; 32],
        key_commit: [0x72; 32],
        epoch: 0,
        reinstatements: 0,
        bucket: None,
        rows: vec![row(2, 0x81, b"record"), row(1, 0x82, b"index")],
    };
    let below = NewKey {
        kid: Kid([0x22; 16]),
        kind: 2,
        parent: Some(Kid([0x21; 16])),
        commit: [0x73; 32],
        key_commit: [0x74; 32],
        epoch: 0,
        reinstatements: 0,
        bucket: None,
        rows: vec![row(2, 0x83, b"record, below")],
    };
    Command::CreateKeys {
        time: TimeMs(1_700_000_000_100),
        keys: vec![with_index, below],
    }
}

/// The id of the first erasure.
pub(super) const ERASURE: ErasureId = ErasureId([0xe1; 16]);
pub(super) const HELD: ErasureId = ErasureId([0xe5; 16]);
const BOOT: BootId = BootId([0x91; 16]);
const PAGES: [(u8, u32); 2] = [(1, 300), (2, 300)];

fn request(id: ErasureId, target: u8, two_people: bool) -> Command<'static> {
    Command::RequestErasure(RequestErasure {
        id,
        target: Kid([target; 16]),
        tenant: Kid([0x21; 16]),
        requester: RequesterMac([0xe4; 8]),
        two_people,
        reason: 3,
        urgent: true,
        hold_s: 86_400,
        same_name_keys: vec![Kid([0x23; 16])],
        nonce: (id == HELD).then_some([0xe6; 32]),
        time: TimeMs(1_700_000_000_200),
    })
}

fn start_epoch(epoch: u64, attempt: u32, keys: Vec<Kid>) -> Command<'static> {
    Command::StartEpoch(StartEpoch {
        epoch,
        attempt,
        keys,
        pages: PAGES.to_vec(),
        recipients: vec![process(BOOT)],
        sharing: sharing(),
    })
}

fn chunk(attempt: u32) -> Command<'static> {
    Command::EpochChunk(EpochChunk {
        attempt,
        number: 0,
        pages: vec![Page {
            name: STAGED,
            sealed: b"page, anew",
        }],
        rows: vec![EpochLeafRow {
            tree: 2,
            page: 300,
            tag: [0x83; 16],
            sealed: b"record, anew",
        }],
    })
}

fn share(attempt: u32) -> Command<'static> {
    Command::ShareEpoch(ShareEpoch {
        attempt,
        commitments: commitments(0x62),
        log_key: Some(NextLogKey {
            key: [0x4c; 32],
            signature: [0x53; 64],
        }),
    })
}

fn verify(attempt: u32) -> Command<'static> {
    let attestation = VerifyEpoch {
        attempt,
        node: NodeId(1),
        digest: digest(attempt),
        root_commit: [0x62; 32],
        signature: UNSIGNED,
    };
    Command::VerifyEpoch(signed(REALM, attestation))
}

fn switch(attempt: u32) -> Command<'static> {
    Command::SwitchEpoch(SwitchEpoch {
        attempt,
        digest: digest(attempt),
        time: TimeMs(1_700_000_000_300),
    })
}

fn digest(attempt: u32) -> [u8; 32] {
    chunk_digest(&[0; 32], &chunk(attempt).encode())
}

/// Commands for a completed erasure and its re-key, a cancelled erasure, one that awaits a second approver, a
/// re-key attempt in progress, and an erasure on hold.
fn erasures() -> Vec<(&'static str, Command<'static>)> {
    let attest = AttestDestroyed {
        node: NodeId(1),
        boot: BOOT,
        epoch: 1,
        time: TimeMs(1_700_000_000_400),
        vault: VaultClass::Hsm,
        signature: UNSIGNED,
    };
    let cancel = CancelErasure {
        id: ErasureId([0xe3; 16]),
        newest_tenant: None,
        time: TimeMs(1_700_000_000_500),
    };
    vec![
        ("request an erasure", request(ERASURE, 0x22, false)),
        ("begin an epoch", start_epoch(1, 1, Vec::new())),
        ("abort it", Command::AbortEpoch { attempt: 1 }),
        ("begin it again", start_epoch(1, 2, vec![Kid([0x22; 16])])),
        ("register keys", Command::RegisterKeys(keys(REALM, NodeId(1)))),
        ("stage a chunk", chunk(2)),
        ("share it", share(2)),
        ("verify it", verify(2)),
        ("switch", switch(2)),
        ("a lease is over", lease_expired()),
        ("attest", Command::AttestDestroyed(signed(REALM, attest))),
        ("a share came back", rolled_back()),
        ("sweep", Command::Sweep),
        ("request another", request(ErasureId([0xe3; 16]), 0x21, false)),
        ("cancel it", Command::CancelErasure(cancel)),
        ("request for two", request(ErasureId([0xe2; 16]), 0x21, true)),
        ("begin the next epoch", start_epoch(2, 3, Vec::new())),
        ("stage for it", chunk(3)),
        ("seal", Command::Seal(true)),
        ("request the last", request(HELD, 0x21, false)),
        ("record a backup", record_backup()),
        ("replace the log's key", Command::ReplaceLogKey),
    ]
}

fn record_backup() -> Command<'static> {
    Command::RecordBackup(RecordBackup {
        kind: BackupSetKind::Keys,
        manifest: [0xba; 32],
        site: "fr/par/par1".to_owned(),
        epoch: 1,
        index: 28,
        time: TimeMs(1_700_000_000_600),
    })
}

fn lease_expired() -> Command<'static> {
    let attestation = LeaseExpired {
        node: NodeId(1),
        boot: BOOT,
        epoch: 1,
        waited_ms: 32_300,
        time: TimeMs(1_700_000_000_350),
        by: NodeId(1),
        signature: UNSIGNED,
    };
    Command::LeaseExpired(signed(REALM, attestation))
}

fn rolled_back() -> Command<'static> {
    let attestation = VaultRolledBack {
        node: NodeId(1),
        boot: BOOT,
        epoch: 0,
        attempt: 7,
        signature: UNSIGNED,
    };
    Command::VaultRolledBack(signed(REALM, attestation))
}

/// Returns the transparency log leaf at position `back` from the end, where 1 is the last leaf.
pub(super) fn leaf_before_end(rows: &Rows, back: u64) -> String {
    let count = control::event_count(rows).expect("decodes");
    let leaf = control::event(rows, count - back).expect("reads");
    String::from_utf8(leaf.expect("the leaf exists")).expect("ASCII")
}

/// Returns the rows after applying the first `first` commands of this table, which bootstrap a realm,
/// followed by `then`.
pub(super) fn rows_after(first: usize, then: Vec<(&'static str, Command<'static>)>) -> Rows {
    let all = commands().into_iter().take(first).chain(then);
    let all: Vec<_> = all.map(|(_, command)| command.encode()).collect();
    let mut rows = Rows::default();
    run(&ControlMachine, &mut rows, &all, 1);
    rows
}

/// A named command of every kind, ordered so that each takes effect.
pub(super) fn commands() -> Vec<(&'static str, Command<'static>)> {
    let unused = PageName {
        tree: 2,
        level: 0,
        index: 0,
    };
    let pages = vec![
        Page {
            name: STAGED,
            sealed: b"page",
        },
        Page {
            name: unused,
            sealed: b"",
        },
    ];
    let mut commands = vec![
        ("stage pages", Command::StagePages { attempt: 7, pages }),
        ("genesis", genesis()),
        ("create keys", create_keys()),
        (
            "admit a node",
            Command::AdmitNode {
                time: TimeMs(1_700_000_000_200),
                node: node(300, "gp/basse-terre/bt1"),
            },
        ),
        (
            "grant the root",
            Command::GrantRoot {
                process: process(BOOT),
                epoch: 0,
            },
        ),
        ("let a node leave", Command::MarkLeaving(NodeId(300))),
        ("remove a node", Command::RemoveNode(NodeId(300))),
        ("raise the version", Command::RaiseVersion(1)),
    ];
    commands.extend(erasures());
    commands
}

/// Commands that the history in `commands` would reject, and that are therefore kept out of it.
fn refused() -> Vec<(&'static str, Command<'static>)> {
    let decommission = Decommission {
        node: NodeId(300),
        evidence: [0xe5; 32],
        kind: EvidenceKind::ProviderStatement,
        recorded_by: "acme operations".to_owned(),
        time: TimeMs(1_700_000_000_450),
    };
    let incarnation = StartIncarnation {
        node: node(300, "gp/basse-terre/bt1"),
        keys: [0x4e; 32],
        data: [0xda; 32],
        time: TimeMs(1_700_000_000_700),
        is_behind: true,
    };
    let recovery = Command::AdmitRecovery {
        time: TimeMs(1_700_000_000_700),
        node: node(300, "gp/basse-terre/bt1"),
    };
    vec![
        ("expand an erasure", Command::ExpandErasure(ERASURE)),
        ("decommission a node", Command::Decommission(decommission)),
        ("begin an incarnation", Command::StartIncarnation(incarnation)),
        ("purge again", Command::ResetPurged(vec![ERASURE])),
        ("admit a recovery holder", recovery),
        ("rotate the root", Command::RotateRoot(300)),
    ]
}

/// Asserts that the commands encode to the bytes in the table and decode from them.
pub(super) fn assert_commands(golden: &[(&str, &str)], commands: Vec<(&str, Command<'_>)>) {
    let encoded: Vec<_> = commands
        .iter()
        .map(|(name, command)| ((*name).to_owned(), command.encode()))
        .collect();
    assert_golden(golden, &encoded);
    for ((_, bytes), (name, command)) in golden.iter().zip(commands) {
        assert_eq!(Command::decode(&unhex(bytes)), Ok(command), "{name}");
    }
}

#[test]
fn commands_match_golden_bytes_and_decode() {
    assert_commands(GOLDEN, commands().into_iter().chain(refused()).collect());
}
