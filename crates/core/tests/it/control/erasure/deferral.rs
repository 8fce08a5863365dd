//! Deferred erasures, for two people who share a chat.

use eunoe_core::control::{
    self, Brake, BrakeCommand, Command, Deferral, DeferralStep, ErasureState, KeyState, Rejection, Reply,
    RequestErasure, RightsAction, WriteRecords,
};
use eunoe_types::{ErasureId, Kid, RequesterMac, TimeMs};

use crate::control::group::{Group, TENANT, erasure_created, erasure_exists, erasure_id, kid};
use crate::control::rights::{HOLD, adopt, assert_valid, command, place};

const ANNA: u32 = 0;
const BERT: u32 = 1;
const CHAT: u32 = 9;
const BRAKE: Brake = Brake {
    per_hour: 0,
    hold_s: 7_200,
};

/// A request whose hold is shorter for a later requester.
pub(crate) fn request(id: ErasureId, target: Kid, requester: u8) -> RequestErasure {
    RequestErasure {
        id,
        target,
        tenant: TENANT,
        requester: RequesterMac([requester; 8]),
        two_people: false,
        reason: 1,
        urgent: false,
        hold_s: 600 / u32::from(requester),
        same_name_keys: Vec::new(),
        nonce: None,
        time: TimeMs(4),
    }
}

pub(crate) fn step(step: DeferralStep) -> Command<'static> {
    command(RightsAction::Write(WriteRecords {
        deferral: Some(Box::new(step)),
        ..WriteRecords::default()
    }))
}

fn defer(request: RequestErasure) -> Command<'static> {
    step(DeferralStep::Defer(Deferral::new(request)))
}

fn group() -> Group {
    let mut group = Group::with_subjects(2);
    assert_eq!(group.propose(&Command::RaiseVersion(19)), Reply::Done);
    group.create(kid(CHAT), Some(kid(ANNA)), Vec::new());
    assert_eq!(group.propose(&adopt(kid(BERT), kid(CHAT))), Reply::Done);
    group
}

fn deferral(group: &Group, number: u32) -> Option<Deferral> {
    control::deferral(&group.rows, &kid(number)).expect("reads")
}

#[derive(Clone, Copy, Debug)]
enum Event {
    Request { person: u32, requester: u8 },
    Hold,
    Release,
    Brake,
    CancelAnnas,
}

/// What was promised for a person.
#[derive(Clone, Copy)]
struct Promise {
    id: ErasureId,
    hold_s: u32,
    is_joined: bool,
    is_deferred: bool,
    is_braked: bool,
}

/// A group, the proposals that a node makes for each event, and what they must lead to.
#[derive(Clone)]
struct Run {
    group: Group,
    promises: [Option<Promise>; 2],
    is_held: bool,
    has_brake: bool,
    ids: u32,
}

impl Run {
    fn start(&mut self, request: RequestErasure) -> Reply {
        self.group
            .propose(&Command::Brake(BrakeCommand::Request(request, 1)))
    }

    fn request(&mut self, person: u32, requester: u8) {
        self.ids += 1;
        let earlier = self.promises[person as usize];
        let id = earlier.map_or(erasure_id(self.ids), |it| it.id);
        let request = request(id, kid(person), requester);
        let reply = self.start(request.clone());
        if self.is_held {
            assert_eq!(reply, Reply::Rejected(Rejection::Held));
            assert_eq!(self.group.propose(&defer(request.clone())), Reply::Done);
        } else {
            assert_eq!(reply, earlier.map_or(erasure_created(id), |_| erasure_exists(id)));
        }
        self.promises[person as usize] = Some(Promise {
            id,
            hold_s: earlier.map_or(request.hold_s, |it| it.hold_s.min(request.hold_s)),
            is_joined: earlier.is_some(),
            is_deferred: self.is_held,
            is_braked: earlier.map_or(self.has_brake && !self.is_held, |it| it.is_braked),
        });
    }

    fn release(&mut self) {
        self.group.propose(&command(RightsAction::ReleaseHold(HOLD)));
        self.is_held = false;
        for person in [ANNA, BERT] {
            if let Some(Deferral { request, .. }) = deferral(&self.group, person) {
                let promise = self.promises[person as usize].as_mut().expect("it was requested");
                promise.is_deferred = false;
                promise.is_braked = self.has_brake;
                let created = erasure_created(promise.id);
                assert_eq!(self.start(request), created);
            }
        }
    }

    fn cancel(&mut self) {
        let [Some(annas), berts] = self.promises else {
            return;
        };
        let has_chat =
            matches!(self.group.state(kid(CHAT)), KeyState::Fenced { erasure, .. } if erasure == annas.id);
        let stale = deferral(&self.group, ANNA);
        if annas.is_joined || (has_chat && berts.is_some()) {
            return assert_eq!(
                self.group.cancel(annas.id),
                Reply::Rejected(Rejection::Superseded)
            );
        }
        assert_eq!(self.group.cancel(annas.id), Reply::Done);
        self.promises[0] = None;
        // A leader that has not seen the cancellation starts nothing.
        if let Some(Deferral { request, .. }) = stale {
            assert_eq!(self.start(request), erasure_exists(annas.id));
        }
    }

    fn apply(&mut self, event: Event) {
        match event {
            Event::Request { person, requester } => self.request(person, requester),
            Event::Hold => {
                // Only data that is in use can be held.
                if self.group.state(kid(CHAT)) == KeyState::Active {
                    assert_eq!(self.group.propose(&place(HOLD, kid(CHAT))), Reply::Done);
                    self.is_held = true;
                }
            }
            Event::Release => self.release(),
            Event::Brake => {
                self.group
                    .propose(&Command::Brake(BrakeCommand::Recommend(BRAKE)));
                self.has_brake = true;
            }
            Event::CancelAnnas => self.cancel(),
        }
    }

    fn assert_promises(&self, events: &[Event]) {
        assert_valid(&self.group);
        for (person, promise) in [ANNA, BERT].into_iter().zip(self.promises) {
            let is_fenced = self.group.state(kid(person)) != KeyState::Active;
            assert_eq!(is_fenced, promise.is_some_and(|it| !it.is_deferred), "{events:?}");
            let is_deferred = deferral(&self.group, person).is_some();
            assert_eq!(
                is_deferred,
                promise.is_some_and(|it| it.is_deferred),
                "{events:?}"
            );
            if let Some(promise) = promise {
                let row = self.group.erasure(promise.id);
                let state = if is_deferred {
                    ErasureState::Deferred
                } else {
                    ErasureState::Fenced
                };
                let hold_s = if promise.is_braked {
                    BRAKE.hold_s
                } else {
                    promise.hold_s
                };
                assert_eq!((row.state, row.hold_s), (state, hold_s), "{events:?}");
            }
        }
        let is_erased = self.promises.iter().flatten().any(|it| !it.is_deferred);
        assert_eq!(
            self.group.state(kid(CHAT)) != KeyState::Active,
            is_erased,
            "{events:?}"
        );
    }

    /// Continues with every order of the events from `done` on, and returns the number of orders.
    fn explore(&self, events: &mut [Event], done: usize) -> usize {
        if done == events.len() {
            let mut released = self.clone();
            released.release();
            released.assert_promises(events);
            return 1;
        }
        let mut orders = 0;
        for next in done..events.len() {
            events.swap(done, next);
            let mut run = self.clone();
            run.apply(events[done]);
            run.assert_promises(&events[..=done]);
            orders += run.explore(events, done + 1);
            events.swap(done, next);
        }
        orders
    }
}

#[test]
fn every_order_of_requests_holds_and_cancellations_keeps_its_promises() {
    let run = Run {
        group: group(),
        promises: [None; 2],
        is_held: false,
        has_brake: false,
        ids: 0,
    };
    let request = |person, requester| Event::Request { person, requester };
    let mut events = [
        request(ANNA, 1),
        request(ANNA, 2),
        request(BERT, 1),
        Event::Hold,
        Event::Release,
        Event::Brake,
        Event::CancelAnnas,
    ];
    assert_eq!(run.explore(&mut events, 0), 5_040);
}

#[test]
fn a_step_for_an_erasure_that_has_started_conflicts() {
    let mut group = group();
    let id = erasure_id(0);
    let annas = request(id, kid(ANNA), 1);
    group.propose(&defer(annas.clone()));
    let reused = defer(request(id, kid(BERT), 1));
    assert_eq!(
        group.propose(&reused),
        Reply::Rejected(Rejection::RequestIdReused)
    );
    let later = RequestErasure {
        time: TimeMs(9),
        ..annas.clone()
    };
    assert_eq!(
        group.propose(&Command::RequestErasure(later)),
        erasure_created(id)
    );
    let row = group.erasure(id);
    assert_eq!((row.requested, row.fenced.0), (TimeMs(4), TimeMs(9)));
    let despite_join = true;
    for late in [defer(annas), step(DeferralStep::Cancel { id, despite_join })] {
        assert_eq!(group.propose(&late), Reply::Rejected(Rejection::RecordConflict));
    }
}

#[test]
fn a_waiting_erasure_is_replaced_in_one_command_that_keeps_a_second_request() {
    for is_joined in [false, true] {
        let mut group = group();
        let waiting = erasure_id(0);
        for requester in [1, 1 + u8::from(is_joined)] {
            group.propose(&Command::RequestErasure(request(waiting, kid(ANNA), requester)));
        }
        let request = request(erasure_id(1), kid(ANNA), 1);
        let reply = group.propose(&step(DeferralStep::Replace { waiting, request }));
        assert_eq!((reply, group.state(kid(ANNA))), (Reply::Done, KeyState::Active));
        let fence_leaf = control::fence_event(&group.rows, &waiting).expect("reads");
        let replacement = deferral(&group, ANNA).map(|it| (it.fence_leaf, it.is_joined));
        assert_eq!(replacement, Some((fence_leaf, is_joined)));
        assert_valid(&group);
    }
}

#[test]
fn a_deferred_erasure_ends_when_another_destroys_its_target() {
    let mut group = group();
    let of_chat = erasure_id(0);
    group.propose(&defer(request(of_chat, kid(CHAT), 1)));
    let annas = RequestErasure {
        hold_s: 0,
        ..request(erasure_id(1), kid(ANNA), 1)
    };
    group.propose(&Command::RequestErasure(annas));
    assert_eq!(group.erasure(of_chat).state, ErasureState::Deferred);
    assert_eq!(
        group.start_rekey(vec![kid(ANNA), kid(CHAT)], Vec::new()),
        Reply::Done
    );
    group.switch();
    assert!(group.erasure(of_chat).state.cancelled().is_some());
    assert_eq!(deferral(&group, CHAT), None);
    assert_valid(&group);
}
