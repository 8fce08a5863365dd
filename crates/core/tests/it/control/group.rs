//! Test fixture: a three-node control group, with helpers that propose erasures and re-keys as a driver does.

use eunoe_core::control::{
    self, AttestDestroyed, CancelErasure, Command, ControlMachine, Decommission, EpochChunk, EpochLeafRow,
    EvidenceKind, Genesis, KeyOutcome, KeyState, LeaseExpired, NewKey, NewRow, NextLogKey, NodeRow,
    NodeState, Page, PageName, Process, Reply, RequestErasure, RootCommitments, ShareEpoch, Sharing,
    StartEpoch, SwitchEpoch, VerifyEpoch,
};
use eunoe_core::placement::Policy;
use eunoe_types::{BootId, ErasureId, KeyKind, Kid, NodeId, Realm, RequesterMac, TimeMs, VaultClass};

use crate::support::signatures::{self, UNSIGNED, signed};
use crate::support::{Rows, run_from};

pub(crate) const REALM: Realm = Realm([1; 16]);
pub(crate) const TENANT: Kid = Kid([0x41; 16]);
pub(crate) const PAGE: PageName = PageName {
    tree: 2,
    level: 1,
    index: 3,
};
pub(crate) const GENESIS_TIME: TimeMs = TimeMs(1_700_000_000_000);
pub(crate) const CANCELLED: TimeMs = TimeMs(7);
pub(crate) const BOOT: BootId = BootId([0xb0; 16]);

/// One run of a node's process, with a lease duration of 30 seconds.
pub(crate) fn process(node: NodeId, boot: BootId) -> Process {
    Process {
        node,
        boot,
        lease_ms: 30_000,
    }
}

pub(crate) fn node(id: u64) -> NodeRow {
    NodeRow {
        id: NodeId(id),
        client_address: String::new(),
        peer_address: String::new(),
        spki_sha256: [id as u8; 32],
        site: "de/fra/fra1".to_owned(),
        state: NodeState::Admitted,
    }
}

/// The public commitment of every root except the first.
pub(crate) const ROOT: [u8; 32] = [9; 32];

/// Returns a sharing in which a majority of `nodes` can reconstruct the root.
pub(crate) fn among(nodes: impl IntoIterator<Item = u64>) -> Sharing {
    let mut holders: Vec<NodeId> = nodes.into_iter().map(NodeId).collect();
    holders.sort_unstable();
    holders.dedup();
    let threshold = (holders.len() / 2 + 1) as u8;
    Sharing { holders, threshold }
}

/// Returns the commitments for a root with this sharing, with every holder storing its share.
pub(crate) fn root_commitments(sharing: &Sharing, root_commit: [u8; 32]) -> RootCommitments {
    RootCommitments {
        root_commit,
        sub_keys: vec![
            [8; 32];
            combinations(sharing.holders.len(), sharing.threshold.saturating_sub(1).into())
        ],
        stored_by: sharing.holders.clone(),
    }
}

/// Returns the genesis of a realm in which each of `nodes` holds a share of the root.
pub(crate) fn genesis_of(nodes: Vec<NodeRow>, policy: Policy, time: TimeMs) -> Genesis {
    let sharing = among(nodes.iter().map(|node| node.id.0));
    Genesis {
        realm: REALM,
        attempt: 1,
        pages: Vec::new(),
        levels: 2,
        commitments: root_commitments(&sharing, [2; 32]),
        sharing,
        bootstrap_process: process(NodeId(1), BOOT),
        data_groups: 1,
        time,
        nodes,
        policy,
        log_key: [0x4b; 32],
    }
}

/// Returns the number of ways to choose `size` items from `count`.
fn combinations(count: usize, size: usize) -> usize {
    match (count, size) {
        (_, 0) => 1,
        (0, _) => 0,
        (count, size) => combinations(count - 1, size - 1) + combinations(count - 1, size),
    }
}

/// A realm of three nodes.
#[derive(Clone)]
pub(crate) struct Group {
    pub(crate) rows: Rows,
    index: u64,
}

impl Group {
    pub(crate) fn bootstrapped() -> Self {
        let mut group = Self {
            rows: Rows::default(),
            index: 0,
        };
        // Attempt 1 stages a page that the genesis does not include.
        let page = Page {
            name: PAGE,
            sealed: b"left behind",
        };
        let staged = Command::StagePages {
            attempt: 1,
            pages: vec![page],
        };
        let nodes = (1..=3).map(node).collect();
        let genesis = Command::Genesis(genesis_of(nodes, Policy::Eu27, GENESIS_TIME));
        for command in [staged, genesis] {
            assert_eq!(group.propose(&command), Reply::Done);
        }
        (1..=3).for_each(|node| group.register(node));
        group
    }

    /// Registers a node's signing keys.
    pub(crate) fn register(&mut self, node: u64) {
        let keys = signatures::keys(REALM, NodeId(node));
        assert_eq!(self.propose(&Command::RegisterKeys(keys)), Reply::Done);
    }

    pub(crate) fn propose(&mut self, command: &Command<'_>) -> Reply {
        self.index += 1;
        let answers = run_from(
            &ControlMachine,
            &mut self.rows,
            &[command.encode()],
            1,
            self.index,
        );
        Reply::decode(&answers[0].reply).expect("a reply decodes")
    }

    pub(crate) fn create(&mut self, kid: Kid, parent: Option<Kid>, rows: Vec<NewRow<'_>>) -> KeyOutcome {
        let epoch = control::epoch(&self.rows).expect("decodes");
        self.create_in_epoch(epoch.map_or(0, |row| row.epoch), kid, parent, rows)
    }

    /// Creates `TENANT` as a key of the kind that tenants have.
    pub(crate) fn create_tenant(&mut self) {
        let key = NewKey {
            kind: KeyKind::Tenant.tag(),
            ..self.new_key(TENANT, None)
        };
        assert_eq!(self.create_key(key), KeyOutcome::Created);
    }

    /// Creates a key that was prepared in `epoch`.
    pub(crate) fn create_in_epoch(
        &mut self,
        epoch: u64,
        kid: Kid,
        parent: Option<Kid>,
        rows: Vec<NewRow<'_>>,
    ) -> KeyOutcome {
        let key = NewKey {
            epoch,
            rows,
            ..self.new_key(kid, parent)
        };
        self.create_key(key)
    }

    /// Returns a key without rows, prepared in the current epoch.
    pub(crate) fn new_key(&self, kid: Kid, parent: Option<Kid>) -> NewKey<'static> {
        let epoch = control::epoch(&self.rows).expect("decodes");
        NewKey {
            kid,
            kind: 1,
            parent,
            commit: [3; 32],
            key_commit: [4; 32],
            epoch: epoch.map_or(0, |row| row.epoch),
            reinstatements: control::reinstated(&self.rows).expect("decodes").number,
            bucket: None,
            rows: Vec::new(),
        }
    }

    pub(crate) fn create_key(&mut self, key: NewKey<'_>) -> KeyOutcome {
        let command = Command::CreateKeys {
            time: TimeMs(2),
            keys: vec![key],
        };
        match self.propose(&command) {
            Reply::Keys(outcomes) => outcomes[0],
            other @ (Reply::Done | Reply::Rejected(_) | Reply::Erasure { .. }) => {
                panic!("unexpected reply to `CreateKeys`: {other:?}")
            }
        }
    }

    /// Returns a group with one tenant that has `count` subjects.
    pub(crate) fn with_subjects(count: u32) -> Self {
        let mut group = Self::bootstrapped();
        assert_eq!(group.create(TENANT, None, Vec::new()), KeyOutcome::Created);
        for subject in 0..count {
            assert_eq!(
                group.create(kid(subject), Some(TENANT), Vec::new()),
                KeyOutcome::Created
            );
        }
        group
    }

    pub(crate) fn epoch(&self) -> control::EpochRow {
        control::epoch(&self.rows)
            .expect("decodes")
            .expect("the genesis is applied")
    }

    pub(crate) fn start_rekey(&mut self, keys: Vec<Kid>, pages: Vec<(u8, u32)>) -> Reply {
        self.start_rekey_for(1..=3, keys, pages)
    }

    /// Starts a re-key attempt whose root will be shared among `holders`.
    pub(crate) fn start_rekey_for(
        &mut self,
        holders: impl IntoIterator<Item = u64>,
        keys: Vec<Kid>,
        pages: Vec<(u8, u32)>,
    ) -> Reply {
        self.start_rekey_with(among(holders), keys, pages)
    }

    /// Starts a re-key attempt whose root will be shared as `sharing` specifies.
    pub(crate) fn start_rekey_with(
        &mut self,
        sharing: Sharing,
        keys: Vec<Kid>,
        pages: Vec<(u8, u32)>,
    ) -> Reply {
        let row = self.epoch();
        self.propose(&Command::StartEpoch(StartEpoch {
            epoch: row.epoch + 1,
            attempt: row.last_attempt + 1,
            keys,
            pages,
            recipients: sharing.holders.iter().map(|node| process(*node, BOOT)).collect(),
            sharing,
        }))
    }

    pub(crate) fn chunk(&mut self, pages: Vec<Page<'_>>, rows: Vec<EpochLeafRow<'_>>) -> Reply {
        let row = self.epoch();
        self.propose(&Command::EpochChunk(EpochChunk {
            attempt: row.last_attempt,
            number: row.pending.map_or(0, |pending| pending.chunks),
            pages,
            rows,
        }))
    }

    /// Returns the sharing of the pending attempt's root.
    pub(crate) fn sharing(&self) -> Sharing {
        let root = control::pending_root(&self.rows, &self.epoch()).expect("decodes");
        root.expect("an attempt is pending").sharing
    }

    /// Records the commitments of the attempt's root, and that the nodes in `stored_by` have stored their
    /// shares.
    pub(crate) fn share(&mut self, stored_by: &[u64]) -> Reply {
        let commitments = RootCommitments {
            stored_by: stored_by.iter().map(|node| NodeId(*node)).collect(),
            ..root_commitments(&self.sharing(), ROOT)
        };
        self.share_as(commitments)
    }

    pub(crate) fn share_as(&mut self, commitments: RootCommitments) -> Reply {
        self.share_with(commitments, None)
    }

    /// Like `share_as`, but can also change the transparency log's signing key.
    pub(crate) fn share_with(&mut self, commitments: RootCommitments, log_key: Option<NextLogKey>) -> Reply {
        let attempt = self.epoch().last_attempt;
        self.propose(&Command::ShareEpoch(ShareEpoch {
            attempt,
            commitments,
            log_key,
        }))
    }

    /// Records that `node` has verified the attempt.
    pub(crate) fn verify(&mut self, node: u64) -> Reply {
        let digest = self.digest();
        self.verify_as(node, digest, ROOT)
    }

    pub(crate) fn verify_as(&mut self, node: u64, digest: [u8; 32], root_commit: [u8; 32]) -> Reply {
        let attempt = self.epoch().last_attempt;
        let attestation = VerifyEpoch {
            attempt,
            node: NodeId(node),
            digest,
            root_commit,
            signature: UNSIGNED,
        };
        self.propose(&Command::VerifyEpoch(signed(REALM, attestation)))
    }

    /// Returns the digest of the pending attempt's chunks, or zeros if no attempt is pending.
    pub(crate) fn digest(&self) -> [u8; 32] {
        self.epoch().pending.map_or([0; 32], |pending| pending.digest)
    }

    pub(crate) fn switch_to(&mut self, digest: [u8; 32]) -> Reply {
        let attempt = self.epoch().last_attempt;
        self.propose(&Command::SwitchEpoch(SwitchEpoch {
            attempt,
            digest,
            time: TimeMs(5),
        }))
    }

    /// Completes the attempt: all holders store their shares, up to two verify it, and its root becomes the
    /// current one.
    pub(crate) fn switch(&mut self) {
        let holders: Vec<u64> = self.sharing().holders.iter().map(|node| node.0).collect();
        assert_eq!(self.share(&holders), Reply::Done);
        for node in holders.iter().take(2) {
            assert_eq!(self.verify(*node), Reply::Done);
        }
        let digest = self.digest();
        assert_eq!(self.switch_to(digest), Reply::Done);
    }

    /// Attests that the lease of a node's process has expired.
    pub(crate) fn expire_lease(&mut self, node: u64) -> Reply {
        let epoch = self.epoch().epoch;
        self.expire_lease_of(node, BOOT, epoch)
    }

    pub(crate) fn expire_lease_of(&mut self, node: u64, boot: BootId, epoch: u64) -> Reply {
        self.expire_lease_after(node, boot, epoch, 32_300)
    }

    pub(crate) fn expire_lease_after(
        &mut self,
        node: u64,
        boot: BootId,
        epoch: u64,
        waited_ms: u64,
    ) -> Reply {
        let attestation = LeaseExpired {
            node: NodeId(node),
            boot,
            epoch,
            waited_ms,
            time: TimeMs(7),
            by: NodeId(1),
            signature: UNSIGNED,
        };
        self.propose(&Command::LeaseExpired(signed(REALM, attestation)))
    }

    pub(crate) fn decommission(&mut self, node: u64) -> Reply {
        self.propose(&Command::Decommission(Decommission {
            node: NodeId(node),
            evidence: [0xe5; 32],
            kind: EvidenceKind::MediumDestroyed,
            recorded_by: "acme operations".to_owned(),
            time: TimeMs(8),
        }))
    }

    pub(crate) fn cancel(&mut self, id: ErasureId) -> Reply {
        let newest_tenant = control::newest_tenant(&self.rows).expect("decodes");
        self.cancel_with_newest_tenant(id, newest_tenant)
    }

    /// Cancels an erasure as a caller that last read the state when `newest_tenant` was the newest tenant.
    pub(crate) fn cancel_with_newest_tenant(&mut self, id: ErasureId, newest_tenant: u64) -> Reply {
        self.propose(&Command::CancelErasure(CancelErasure {
            id,
            newest_tenant: Some(newest_tenant),
            time: CANCELLED,
        }))
    }

    pub(crate) fn attest(&mut self, node: u64, epoch: u64) -> Reply {
        self.propose(&Command::AttestDestroyed(destruction_attestation(node, epoch)))
    }

    /// Grants the first root to every node.
    pub(crate) fn grant_all(&mut self) {
        for node in 1..=3 {
            assert_eq!(self.grant(node), Reply::Done);
        }
    }

    /// Records that a node is about to receive the current root.
    pub(crate) fn grant(&mut self, node: u64) -> Reply {
        self.grant_to(node, BOOT)
    }

    pub(crate) fn grant_to(&mut self, node: u64, boot: BootId) -> Reply {
        let epoch = self.epoch().epoch;
        self.propose(&Command::GrantRoot {
            process: process(NodeId(node), boot),
            epoch,
        })
    }

    pub(crate) fn admit(&mut self, id: u64) {
        let time = TimeMs(3);
        let node = node(id);
        assert_eq!(self.propose(&Command::AdmitNode { time, node }), Reply::Done);
        self.register(id);
    }

    /// Returns the nodes that block an erasure from advancing to its next state.
    pub(crate) fn missing(&self, id: ErasureId) -> Vec<NodeId> {
        control::missing_holders(&self.rows, &self.erasure(id)).expect("reads")
    }

    pub(crate) fn erasure(&self, id: ErasureId) -> control::ErasureRow {
        control::erasure(&self.rows, &id)
            .expect("decodes")
            .expect("the erasure exists")
    }

    pub(crate) fn state(&self, kid: Kid) -> KeyState {
        control::key_state(&self.rows, &kid)
            .expect("decodes")
            .expect("the key exists")
            .state
    }
}

/// Returns a node's signed attestation that it holds nothing older than `epoch`.
pub(crate) fn destruction_attestation(node: u64, epoch: u64) -> AttestDestroyed {
    let attestation = AttestDestroyed {
        node: NodeId(node),
        boot: BOOT,
        epoch,
        time: TimeMs(6),
        vault: VaultClass::Test,
        signature: UNSIGNED,
    };
    signed(REALM, attestation)
}

pub(crate) fn kid(number: u32) -> Kid {
    let mut kid = Kid([0x50; 16]);
    kid.0[..4].copy_from_slice(&number.to_be_bytes());
    kid
}

pub(crate) fn erasure_id(number: u32) -> ErasureId {
    ErasureId(kid(number).0)
}

pub(crate) fn request(id: ErasureId, target: Kid, requester: u8, two_people: bool) -> Command<'static> {
    Command::RequestErasure(RequestErasure {
        id,
        target,
        tenant: TENANT,
        requester: RequesterMac([requester; 8]),
        two_people,
        reason: 1,
        urgent: false,
        hold_s: 0,
        same_name_keys: Vec::new(),
        nonce: None,
        time: TimeMs(4),
    })
}

pub(crate) fn erasure_created(id: ErasureId) -> Reply {
    Reply::Erasure { id, created: true }
}

pub(crate) fn erasure_exists(id: ErasureId) -> Reply {
    Reply::Erasure { id, created: false }
}

pub(crate) fn row(tree: u8, page: u32, generation: u32, sealed: &'static [u8]) -> NewRow<'static> {
    NewRow {
        tree,
        page,
        generation,
        tag: [8; 16],
        sealed,
    }
}
