//! The model test of a tenant's move. A sequence moves its tenant at a random point, and continues on both sides, which
//! must both agree with the model. The target is a tenant of the same cluster, so all its keys get new ids.

use std::collections::BTreeMap;

use eunoe_chat::messaging::Caller;
use eunoe_cluster::api_error::ApiResult;
use eunoe_crypto::KidMask;
use eunoe_proto::rights::{self, ExportMoveResponse, MoveHeader, MoveItem};
use eunoe_types::TenantId;
use rand::RngExt as _;

use super::super::World;
use super::super::run::{BOOTSTRAP_MAX, Options, on_own_thread};
use super::calls::{Calls, DPO, PLATFORM, erasure_id, request};
use super::erasures::Stage;
use super::ops::{self, Op, Step};
use super::sequence::{Sequence, Violation, ensure, verdict_of};
use super::{LENGTH, SEQUENCES};

/// Runs the sequences of a seed.
///
/// # Errors
///
/// A violation, and a sequence that leads to one and from which no single operation can be deleted.
pub fn check(seed: u64, options: Options) -> Result<(), String> {
    let options = Options {
        wide: false,
        ..options
    };
    on_own_thread(seed, move || World::new(seed, options).check_moved())
}

impl World {
    fn check_moved(mut self) -> Result<(), String> {
        self.bootstrap();
        self.await_step("the realm is bootstrapped", BOOTSTRAP_MAX, World::all_serve)?;
        let mut sequences = Vec::new();
        for _ in 0..SEQUENCES / 2 {
            let mut steps = ops::sequence(&mut self.random, LENGTH);
            // An erasure with a hold prevents a move, so each sequence has several attempts.
            for _ in 0..3 {
                let at = self.random.random_range(steps.len() / 4..=steps.len());
                steps.insert(at, (ops::By::Dpo, Op::Move));
            }
            sequences.push(steps);
        }
        self.check_sequences(sequences)
    }
}

/// All pages of one part.
#[derive(Default)]
struct Part {
    header: Option<MoveHeader>,
    items: Vec<MoveItem>,
    counts: BTreeMap<String, u64>,
}

impl Calls {
    async fn export_part(&self, caller: &Caller, counts_only: bool) -> ApiResult<Part> {
        let mut part = Part::default();
        let mut page_token = String::new();
        loop {
            let request = request!(rights::ExportMoveRequest {
                page_token,
                counts_only
            });
            let page: ExportMoveResponse = self
                .services
                .moves
                .export_move(&self.tenant, request, caller)
                .await?;
            part.header = page.header;
            part.items.extend(page.items);
            for (kind, count) in page.counts {
                *part.counts.entry(kind).or_default() += count;
            }
            page_token = page.next_page_token;
            if page_token.is_empty() {
                return Ok(part);
            }
        }
    }

    /// Stores items, and returns what turns the source's ids into the target's.
    async fn import_items(
        &self,
        caller: &Caller,
        header: Option<MoveHeader>,
        items: Vec<MoveItem>,
    ) -> ApiResult<KidMask> {
        let request = request!(rights::ImportMoveRequest { header, items });
        let response = self
            .services
            .moves
            .import_move(&self.tenant, request, caller)
            .await?;
        Ok(KidMask(erasure_id(&response.id_mask).0))
    }
}

/// Returns an id in hex as the target has it.
pub(super) fn renamed(mask: KidMask, id: &str) -> String {
    format!("{:032x}", u128::from_be_bytes(mask.apply(erasure_id(id).0)))
}

impl Sequence {
    /// Copies the tenant to a new one with a move that the source then cancels. Returns the new tenant and the mask of
    /// its ids, or the reason for which the move was refused.
    pub(super) async fn copy_by_move(
        &mut self,
    ) -> Result<Result<(TenantId, KidMask), &'static str>, Violation> {
        let started = self.call(|calls| async move {
            let request = request!(rights::StartMoveRequest {
                writers_stopped: true
            });
            verdict_of(Box::pin(calls.services.moves.start_move(&calls.tenant, request)).await)
        });
        if let Err(reason) = started.await? {
            return Ok(Err(reason));
        }
        let source = self.tenant.clone();
        let target = TenantId::new(&format!("{source}-m")).expect("a valid tenant name");
        let mut parts = Vec::new();
        for caller in [DPO, PLATFORM] {
            let exported = self.call(move |calls| async move { calls.export_part(caller, false).await });
            parts.push((caller, exported.await?));
        }
        self.tenant = target.clone();
        let mut mask = KidMask::default();
        for (caller, part) in parts {
            mask = self.import_part(caller, part).await?;
        }
        self.tenant = source;
        self.call(|calls| async move {
            let request = rights::CancelMoveRequest::default();
            calls.services.moves.cancel_move(&calls.tenant, request).await
        })
        .await?;
        Ok(Ok((target, mask)))
    }

    /// Imports a part after an attempt that ends at some item, and compares the counts.
    async fn import_part(&mut self, caller: &'static Caller, part: Part) -> Result<KidMask, Violation> {
        let interrupted = self.count * 31 % (part.items.len() + 1);
        let mut mask = KidMask::default();
        for attempt in [&part.items[..interrupted], &part.items] {
            // The first call of an attempt has no items.
            for items in [&[][..]].into_iter().chain(attempt.chunks(1 + self.count % 40)) {
                let header = part.header.clone();
                let items = items.to_vec();
                mask = self
                    .call(move |calls| async move { calls.import_items(caller, header, items).await })
                    .await?;
            }
            let served = self.call(|calls| async move { verdict_of(calls.consents(0).await.map(drop)) });
            ensure!(
                served.await? == Err("TENANT_MOVING"),
                "the target serves an incomplete tenant"
            );
        }
        let counted = self.call(move |calls| async move { calls.export_part(caller, true).await });
        let counts = counted.await?.counts;
        ensure!(
            counts == part.counts,
            "the target has {counts:?}, and not {:?}",
            part.counts
        );
        self.call(move |calls| async move {
            let request = request!(rights::FinishMoveRequest { header: part.header });
            calls
                .services
                .moves
                .finish_move(&calls.tenant, request, caller)
                .await
        })
        .await?;
        Ok(mask)
    }

    /// Moves the tenant, and returns the sequence that continues in the target. An erasure that can still be cancelled
    /// prevents that.
    pub(super) async fn fork_by_move(&mut self) -> Result<Option<Self>, Violation> {
        let is_waiting = self.model.erasures.iter().any(|it| it.stage == Stage::Fenced);
        let moved = self.copy_by_move().await?;
        let expected = is_waiting.then_some("ERASURE_WAITS");
        ensure!(
            moved.as_ref().err() == expected.as_ref(),
            "a move returned {moved:?}, and not {expected:?}"
        );
        let Ok((tenant, mask)) = moved else {
            return Ok(None);
        };
        let mut target = Self {
            tenant,
            ..self.clone()
        };
        target.model.rename(|id| renamed(mask, id));
        target.left_behind.extend(
            target
                .model
                .erasures
                .iter()
                .filter(|it| !it.is_deferred())
                .map(|it| it.id.clone()),
        );
        Ok(Some(target))
    }

    /// Continues on both sides of a move. Only the target moves again.
    pub(super) async fn run_both(
        self,
        target: Self,
        steps: &[Step],
        next: usize,
    ) -> Result<(), (usize, Violation)> {
        let source = Self {
            may_move: false,
            ..self
        };
        let (in_source, in_target) =
            futures::join!(source.run_from(steps, next), target.run_from(steps, next));
        in_source.map_err(|(at, it)| (at, format!("in the source, {it}")))?;
        in_target.map_err(|(at, it)| (at, format!("in the target, {it}")))
    }
}
