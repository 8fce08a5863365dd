//! Finds a tenant's changes once for all inbox watches of this node that have caught up (ADR 0066).

use std::collections::BTreeMap;
use std::sync::{Arc, Mutex, MutexGuard, PoisonError, Weak};
use std::time::Duration;

use eunoe_cluster::api_error::ApiResult;
use eunoe_types::Kid;
use tokio::sync::watch;
use tokio::time::sleep;

use super::DeskService;
use super::position::{JournalPlace, Position};
use super::round::{Round, SharedNewest};
use super::rounds::Rounds;

/// The pause between two rounds. The watches handle a round together, and appends wait meanwhile.
const PAUSE: Duration = Duration::from_millis(50);
/// How long a round's messages are kept. A slower watch reads each conversation's newest one.
const KEPT: Duration = Duration::from_millis(500);

/// The rounds that one watch has not taken, merged into one.
type Untaken = Mutex<Option<Arc<Round>>>;

struct Published {
    /// The end of the last round.
    position: Position,
    watches: Mutex<Vec<Weak<Untaken>>>,
}

/// The follower of each tenant that has one.
#[derive(Default)]
pub(crate) struct Followers(Mutex<BTreeMap<Kid, Weak<watch::Receiver<Published>>>>);

/// One watch's access to a follower, which runs for as long as any watch has this.
pub(crate) struct Following {
    published: watch::Receiver<Published>,
    untaken: Arc<Untaken>,
    _follower: Arc<watch::Receiver<Published>>,
}

/// What a follower has for a position.
pub(crate) enum Next {
    Round(Arc<Round>),
    Nothing,
    /// The watch must read for itself, because it has not reached the follower's rounds or the follower has failed.
    Unknown,
}

fn lock<T>(mutex: &Mutex<T>) -> MutexGuard<'_, T> {
    mutex.lock().unwrap_or_else(PoisonError::into_inner)
}

impl Followers {
    /// Joins a tenant's follower, or starts it at a position that has no changes after it.
    pub(crate) fn join(&self, desk: &Arc<DeskService>, tenant: Kid, position: &Position) -> Following {
        let mut followers = lock(&self.0);
        let running = followers.get(&tenant).and_then(Weak::upgrade);
        let follower = running.filter(|it| it.has_changed().is_ok()).unwrap_or_else(|| {
            let (publish, published) = watch::channel(Published {
                position: position.clone(),
                watches: Mutex::default(),
            });
            let rounds = Rounds::of_entries(tenant, position.clone());
            tokio::spawn(run(Arc::clone(desk), rounds, publish));
            let follower = Arc::new(published);
            followers.retain(|_, it| it.strong_count() > 0);
            followers.insert(tenant, Arc::downgrade(&follower));
            follower
        });
        let untaken = Arc::default();
        let published = follower.borrow();
        let mut watches = lock(&published.watches);
        watches.retain(|it| it.strong_count() > 0);
        watches.push(Arc::downgrade(&untaken));
        Following {
            published: watch::Receiver::clone(&follower),
            untaken,
            _follower: Arc::clone(&follower),
        }
    }
}

impl Following {
    pub(crate) fn has_failed(&self) -> bool {
        self.published.has_changed().is_err()
    }

    /// How far the follower has read the control group's journal.
    pub(crate) fn journal_place(&self) -> Option<JournalPlace> {
        self.published.borrow().position.journal
    }

    /// Returns the round that continues a position, and may repeat some of what precedes it.
    pub(crate) fn next(&mut self, position: &Position) -> Next {
        if self.has_failed() {
            return Next::Unknown;
        }
        let published = self.published.borrow_and_update();
        let untaken = lock(&self.untaken).take();
        match untaken.filter(|round| position.covers(&round.from)) {
            _ if position.covers(&published.position) => Next::Nothing,
            Some(round) => Next::Round(round),
            None => Next::Unknown,
        }
    }

    /// Waits for another round, or for the follower's failure.
    pub(crate) async fn changed(&mut self) {
        let _or_failed = self.published.changed().await;
    }
}

/// After a failure each watch reads for itself, and reports the error if it gets one too.
async fn run(desk: Arc<DeskService>, rounds: Rounds, publish: watch::Sender<Published>) {
    tokio::select! {
        biased;
        () = desk.context.stopping.cancelled() => {}
        () = publish.closed() => {}
        _failed = follow(&desk, rounds, &publish) => {}
    }
}

async fn follow(desk: &DeskService, mut rounds: Rounds, publish: &watch::Sender<Published>) -> ApiResult<()> {
    let listener = desk.chat.hub.listen_to_tenant(rounds.feed.tenant);
    loop {
        let applied = listener.take();
        let mut round = rounds.next(desk, false, &applied).await?;
        let is_at_end = round.is_at_end;
        let messages = round.share_messages(applied, KEPT);
        if round.to != round.from {
            tokio::spawn(keep(messages));
            publish.send_modify(|published| published.add(Arc::new(round)));
        }
        match is_at_end {
            true => sleep(PAUSE).await,
            false => tokio::task::yield_now().await,
        }
    }
}

impl Published {
    fn add(&mut self, round: Arc<Round>) {
        self.position.clone_from(&round.to);
        for untaken in lock(&self.watches).iter().filter_map(Weak::upgrade) {
            match &mut *lock(&untaken) {
                Some(earlier) => Arc::make_mut(earlier).extend(&round),
                none => *none = Some(Arc::clone(&round)),
            }
        }
    }
}

/// A task of its own drops the plaintext in time, also while the follower waits for another node.
async fn keep(messages: Vec<Arc<SharedNewest>>) {
    sleep(KEPT).await;
    drop(messages);
}
