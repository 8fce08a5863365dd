//! Reads a tenant's rounds once for all inbox watches of this node that have caught up (ADR 0066).

use std::collections::{BTreeMap, VecDeque};
use std::sync::{Arc, Mutex, MutexGuard, PoisonError, Weak};
use std::time::Duration;

use eunoe_cluster::api_error::ApiResult;
use eunoe_types::Kid;
use tokio::sync::watch;
use tokio::time::{Instant, sleep};

use super::DeskService;
use super::position::{JournalPlace, Position};
use super::rounds::{NewestMessages, Round, Rounds};

/// The pause between two rounds. The watches handle a round together, and appends wait meanwhile.
const PAUSE: Duration = Duration::from_millis(50);
/// How long a round and its decrypted messages are kept. A slower watch reads for itself.
const KEPT: Duration = Duration::from_millis(500);

struct Recent {
    position: Position,
    /// They are consecutive, and end at that position.
    rounds: VecDeque<(Instant, Arc<Round>)>,
}

/// The follower of each tenant that has one.
#[derive(Default)]
pub(crate) struct Followers(Mutex<BTreeMap<Kid, Weak<watch::Receiver<Recent>>>>);

/// One watch's access to a follower, which runs for as long as any watch has this.
pub(crate) struct Following {
    recent: watch::Receiver<Recent>,
    _follower: Arc<watch::Receiver<Recent>>,
}

/// What a follower has for a position.
pub(crate) enum Next {
    Round(Arc<Round>),
    Nothing,
    /// The watch must read for itself, because it is behind or the follower has failed.
    Unknown,
}

impl Followers {
    fn lock(&self) -> MutexGuard<'_, BTreeMap<Kid, Weak<watch::Receiver<Recent>>>> {
        self.0.lock().unwrap_or_else(PoisonError::into_inner)
    }

    /// Joins a tenant's follower, or starts it at a position that has no changes after it.
    pub(crate) fn join(&self, desk: &Arc<DeskService>, tenant: Kid, position: &Position) -> Following {
        let mut followers = self.lock();
        let running = followers.get(&tenant).and_then(Weak::upgrade);
        let follower = running.filter(|it| it.has_changed().is_ok()).unwrap_or_else(|| {
            let (publish, recent) = watch::channel(Recent {
                position: position.clone(),
                rounds: VecDeque::new(),
            });
            let rounds = Rounds::of_entries(tenant, position.clone());
            tokio::spawn(run(Arc::clone(desk), rounds, publish));
            let follower = Arc::new(recent);
            followers.retain(|_, it| it.strong_count() > 0);
            followers.insert(tenant, Arc::downgrade(&follower));
            follower
        });
        Following {
            recent: watch::Receiver::clone(&follower),
            _follower: follower,
        }
    }
}

impl Following {
    pub(crate) fn has_failed(&self) -> bool {
        self.recent.has_changed().is_err()
    }

    /// How far the follower has read the control group's journal.
    pub(crate) fn journal_place(&self) -> Option<JournalPlace> {
        self.recent.borrow().position.journal
    }

    /// Returns the round that continues a position, and may repeat some of what precedes it.
    pub(crate) fn next(&mut self, position: &Position) -> Next {
        if self.has_failed() {
            return Next::Unknown;
        }
        let recent = self.recent.borrow_and_update();
        if position.covers(&recent.position) {
            return Next::Nothing;
        }
        match recent
            .rounds
            .iter()
            .find(|(_, round)| !position.covers(&round.to))
        {
            Some((_, round)) if position.covers(&round.from) => Next::Round(Arc::clone(round)),
            Some(_) | None => Next::Unknown,
        }
    }

    /// Waits for another round, or for the follower's failure.
    pub(crate) async fn changed(&mut self) {
        let _or_failed = self.recent.changed().await;
    }
}

/// After a failure each watch reads for itself, and reports the error if it gets one too.
async fn run(desk: Arc<DeskService>, rounds: Rounds, publish: watch::Sender<Recent>) {
    tokio::select! {
        biased;
        () = desk.context.stopping.cancelled() => {}
        () = publish.closed() => {}
        _failed = follow(&desk, rounds, &publish) => {}
    }
}

async fn follow(desk: &DeskService, mut rounds: Rounds, publish: &watch::Sender<Recent>) -> ApiResult<()> {
    loop {
        let mut round = rounds.next(desk, false).await?;
        let is_at_end = round.is_at_end;
        if !round.is_empty() {
            tokio::spawn(keep(round.share_messages()));
        }
        publish.send_if_modified(|recent| {
            recent.rounds.retain(|(read, _)| read.elapsed() < KEPT);
            let has_moved = round.to != round.from;
            if has_moved {
                recent.position.clone_from(&round.to);
                recent.rounds.push_back((Instant::now(), Arc::new(round)));
            }
            has_moved
        });
        match is_at_end {
            true => sleep(PAUSE).await,
            false => tokio::task::yield_now().await,
        }
    }
}

/// A task of its own drops the plaintext in time, also while the follower waits for another node.
async fn keep(messages: Arc<NewestMessages>) {
    sleep(KEPT).await;
    drop(messages);
}
