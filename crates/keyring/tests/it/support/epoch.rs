//! Proposes erasures and re-keys as the server would.

use eunoe_core::control::{
    self, CancelErasure, Command, EpochChunk, EpochLeafRow, NodeAttestation, Page, PageName, Reply,
    RequestErasure, RootCommitments, ShareEpoch, Sharing, StartEpoch, SwitchEpoch, VerifyEpoch,
};
use eunoe_crypto::{DealtRoot, Entropy, RootKey};
use eunoe_evidence::Attester;
use eunoe_keyring::{
    EpochPlan, Keyring, PreparedEpoch, Reconciled, ShareCombiner, root_commitments, share_among,
    sharing_params,
};
use eunoe_types::{ErasureId, Kid, NodeId, RequesterMac};

use super::{Cluster, NOW, REALM, arena, process};

/// The share holders of every root.
pub fn holders() -> impl Iterator<Item = NodeId> {
    (1..=3).map(NodeId)
}

pub fn sharing() -> Sharing {
    share_among(holders(), 3)
}

/// The key that a node signs its attestations with.
pub fn attester(node: NodeId) -> Attester {
    Attester::from_seed(&[node.0 as u8; 32])
}

/// Signs an attestation with its node's key.
pub fn signed<W: NodeAttestation>(attestation: W) -> W {
    let signature =
        attester(attestation.signer()).sign(attestation.statement(), &REALM.0, &attestation.leaf(None));
    attestation.signed(signature)
}

/// The public record of a root whose shares all holders have stored.
pub fn commitments(dealt: &DealtRoot) -> RootCommitments {
    root_commitments(dealt, holders().collect())
}

impl Cluster {
    /// Fences a key and all its descendants.
    pub fn erase(&mut self, tenant: Kid, target: Kid) -> ErasureId {
        let id = self.request(tenant, target);
        self.expand(id);
        id
    }

    /// Cancels an erasure, which reinstates the first batch of its keys.
    pub fn cancel(&mut self, id: ErasureId) {
        let cancel = Command::CancelErasure(CancelErasure {
            id,
            newest_tenant: Some(control::newest_tenant(&self.rows).expect("decodes")),
            time: NOW,
        });
        assert_eq!(self.propose(&cancel.encode()), Reply::Done);
    }

    /// Fences or reinstates the remaining keys of an erasure.
    pub fn expand(&mut self, id: ErasureId) {
        while control::expanding(&self.rows).expect("reads").is_some() {
            let expand = Command::ExpandErasure(id);
            assert_eq!(self.propose(&expand.encode()), Reply::Done);
        }
    }

    /// Fences a key and the first batch of its descendants.
    pub fn request(&mut self, tenant: Kid, target: Kid) -> ErasureId {
        self.request_as(ErasureId(target.0), tenant, target)
    }

    /// Fences a key and its descendants under a second erasure id, after the first erasure was cancelled.
    pub fn erase_again(&mut self, tenant: Kid, target: Kid) -> ErasureId {
        let id = self.request_as(ErasureId(target.0.map(|byte| !byte)), tenant, target);
        self.expand(id);
        id
    }

    fn request_as(&mut self, id: ErasureId, tenant: Kid, target: Kid) -> ErasureId {
        let request = Command::RequestErasure(RequestErasure {
            id,
            target,
            tenant,
            requester: RequesterMac([2; 8]),
            two_people: false,
            reason: 1,
            urgent: false,
            hold_s: 0,
            same_name_keys: Vec::new(),
            nonce: None,
            time: NOW,
        });
        assert_eq!(
            self.propose(&request.encode()),
            Reply::Erasure { id, created: true }
        );
        id
    }

    pub fn fenced(&self) -> Vec<Kid> {
        let fenced = control::fenced(&self.rows, None, usize::MAX).expect("reads");
        fenced.into_iter().map(|key| key.kid).collect()
    }

    /// Starts the next attempt.
    pub fn start_attempt(&mut self, plan: &EpochPlan) -> u32 {
        let row = control::epoch(&self.rows)
            .expect("decodes")
            .expect("genesis is applied");
        let attempt = row.last_attempt + 1;
        let start_attempt = Command::StartEpoch(StartEpoch {
            epoch: row.epoch + 1,
            attempt,
            keys: plan.keys.clone(),
            pages: plan.pages.clone(),
            recipients: holders().map(process).collect(),
            sharing: sharing(),
        });
        assert_eq!(self.propose(&start_attempt.encode()), Reply::Done);
        attempt
    }

    /// Records the current attempt's root in the control group. All holders have stored their shares.
    pub fn share(&mut self, attempt: u32, commitments: RootCommitments) {
        let share = Command::ShareEpoch(ShareEpoch {
            attempt,
            commitments,
            log_key: None,
        });
        assert_eq!(self.propose(&share.encode()), Reply::Done);
    }

    /// Switches to a fully staged attempt. The holders attest its verification without performing it.
    pub fn switch(&mut self, attempt: u32, digest: [u8; 32], commitments: RootCommitments) {
        let root_commit = commitments.root_commit;
        self.share(attempt, commitments);
        for node in holders().take(2) {
            let verify = Command::VerifyEpoch(signed(VerifyEpoch {
                attempt,
                node,
                digest,
                root_commit,
                signature: [0; 64],
            }));
            assert_eq!(self.propose(&verify.encode()), Reply::Done);
        }
        let switch = Command::SwitchEpoch(SwitchEpoch {
            attempt,
            digest,
            time: NOW,
        });
        assert_eq!(self.propose(&switch.encode()), Reply::Done);
    }

    /// Reconstructs the current attempt's root as a holder would, from the shares of `from`.
    pub fn rebuilt(&self, dealt: &DealtRoot, from: &[usize]) -> Option<RootKey> {
        let present = control::epoch(&self.rows)
            .expect("decodes")
            .expect("genesis is applied");
        let row = control::pending_root(&self.rows, &present).expect("decodes");
        let combiner =
            ShareCombiner::new(&row.expect("an attempt is in progress")).expect("valid sharing parameters");
        let mut combiner = combiner.expect("the root was generated");
        for position in from {
            let share = dealt.share(*position).expect("is a holder").encode();
            let holder = NodeId(*position as u64 + 1);
            combiner.add(holder, &share).expect("its own share");
        }
        combiner.root(&arena()).expect("memory")
    }

    pub fn sweep(&mut self) {
        while control::sweep_is_due(&self.rows).expect("reads") {
            assert_eq!(self.propose(&Command::Sweep.encode()), Reply::Done);
        }
    }
}

/// Starts and prepares an attempt, without staging anything.
pub fn prepared(
    cluster: &mut Cluster,
    keyring: &Keyring,
    erased: Vec<Kid>,
    entropy: &mut dyn Entropy,
) -> (u32, PreparedEpoch) {
    let keys = keyring.unsealed().expect("unsealed");
    let plan = keys.plan_epoch(&cluster.rows, erased).expect("plans");
    let attempt = cluster.start_attempt(&plan);
    let params = sharing_params(&sharing()).expect("valid sharing parameters");
    let next_epoch = keys.prepare_epoch(&cluster.rows, &plan, attempt, params, &arena(), entropy);
    (attempt, next_epoch.expect("prepares"))
}

/// Stores the current attempt's root in a keyring.
pub fn keep_next(cluster: &Cluster, keyring: &Keyring, root: &RootKey) {
    let present = control::epoch(&cluster.rows)
        .expect("decodes")
        .expect("genesis is applied");
    let held = keyring.expect_root(present.epoch).expect("the root is accepted");
    keyring.keep_next(copy(root), held).expect("has a lease");
}

/// Runs a whole re-key that drops `erased`, reconciles the keyring, and returns the new root.
pub fn epoch(
    cluster: &mut Cluster,
    keyring: &Keyring,
    erased: Vec<Kid>,
    entropy: &mut dyn Entropy,
) -> RootKey {
    let (attempt, next_epoch) = prepared(cluster, keyring, erased, entropy);
    for chunk in &next_epoch.chunks {
        assert_eq!(cluster.propose(chunk), Reply::Done);
    }
    keep_next(cluster, keyring, next_epoch.dealt.root());
    cluster.switch(attempt, next_epoch.digest, commitments(&next_epoch.dealt));
    assert_eq!(
        keyring.reconcile(&cluster.rows).expect("reads"),
        Reconciled::Switched
    );
    next_epoch.dealt.into_root()
}

pub fn copy(root: &RootKey) -> RootKey {
    RootKey::decode(&arena(), &root.encode()).expect("its own encoding")
}

/// The pages and rows that an attempt stages, unpacked so that tests can tamper with them.
pub struct Staged {
    pub attempt: u32,
    pub root: RootKey,
    commitments: RootCommitments,
    pub pages: Vec<(PageName, Vec<u8>)>,
    /// Tree, leaf page, tag and encrypted row.
    pub rows: Vec<(u8, u32, [u8; 16], Vec<u8>)>,
}

impl Staged {
    pub fn of(attempt: u32, prepared: PreparedEpoch) -> Self {
        let mut staged = Self {
            attempt,
            commitments: commitments(&prepared.dealt),
            root: prepared.dealt.into_root(),
            pages: Vec::new(),
            rows: Vec::new(),
        };
        for chunk in &prepared.chunks {
            let Ok(Command::EpochChunk(chunk)) = Command::decode(chunk) else {
                panic!("a chunk")
            };
            let pages = chunk.pages.iter().map(|page| (page.name, page.sealed.to_vec()));
            staged.pages.extend(pages);
            let rows = chunk.rows.iter();
            staged
                .rows
                .extend(rows.map(|row| (row.tree, row.page, row.tag, row.sealed.to_vec())));
        }
        staged
    }

    /// Stages it and returns its digest.
    pub fn stage(&self, cluster: &mut Cluster) -> [u8; 32] {
        self.stage_as(cluster, self.attempt)
    }

    /// Stages it under the given attempt number.
    pub fn stage_as(&self, cluster: &mut Cluster, attempt: u32) -> [u8; 32] {
        let pages = self.pages.iter();
        let rows = self.rows.iter();
        let chunk = Command::EpochChunk(EpochChunk {
            attempt,
            number: 0,
            pages: pages.map(|(name, sealed)| Page { name: *name, sealed }).collect(),
            rows: rows
                .map(|(tree, page, tag, sealed)| EpochLeafRow {
                    tree: *tree,
                    page: *page,
                    tag: *tag,
                    sealed,
                })
                .collect(),
        })
        .encode();
        assert_eq!(cluster.propose(&chunk), Reply::Done);
        control::chunk_digest(&[0; 32], &chunk)
    }

    /// Stages it and switches to it.
    pub fn commit(self, cluster: &mut Cluster) -> RootKey {
        let digest = self.stage(cluster);
        let commitments = RootCommitments {
            root_commit: self.root.commitment(),
            ..self.commitments
        };
        cluster.switch(self.attempt, digest, commitments);
        self.root
    }
}
