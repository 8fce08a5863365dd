//! The brake on mass erasure, compared with a group that gets the same requests without one.

use std::collections::BTreeSet;

use eunoe_core::control::{
    self, Brake, BrakeCommand, Command, ErasureState, Rejection, Releases, Reply, RequestErasure, Stage,
};
use eunoe_types::{Kid, RequesterMac, TimeMs};
use proptest::prelude::*;

use crate::control::group::{GENESIS_TIME, Group, TENANT, erasure_id, kid};

const PEOPLE: u32 = 12;
const HOUR_MS: u64 = 3_600_000;
const BRAKE: Brake = Brake {
    per_hour: 2,
    hold_s: 7_200,
};

#[derive(Clone, Copy, Debug)]
enum Step {
    Request { person: u32, requester: u8, hold_s: u32 },
    Release(u32),
    Cancel(u32),
    Rekey(u32),
    Wait { minutes: u64 },
}

fn step() -> impl Strategy<Value = Step> {
    let holds = prop::sample::select(vec![0, 60, 86_400]);
    prop_oneof![
        6 => (0..PEOPLE, 1..3_u8, holds)
            .prop_map(|(person, requester, hold_s)| Step::Request { person, requester, hold_s }),
        1 => (0..PEOPLE).prop_map(Step::Release),
        1 => (0..PEOPLE).prop_map(Step::Cancel),
        1 => (0..PEOPLE).prop_map(Step::Rekey),
        2 => (1..70_u64).prop_map(|minutes| Step::Wait { minutes }),
    ]
}

fn group() -> Group {
    let mut group = Group::with_subjects(PEOPLE);
    assert_eq!(group.propose(&Command::RaiseVersion(18)), Reply::Done);
    group
}

fn set(group: &mut Group, tenant: Option<Kid>, brake: Option<Brake>) -> Reply {
    group.propose(&Command::Brake(BrakeCommand::Set { tenant, brake }))
}

/// Two groups, and what the one with the brake must do.
struct Model {
    braked: Group,
    free: Group,
    now: TimeMs,
    requested: BTreeSet<u32>,
    /// The people whose erasure the brake holds.
    held: BTreeSet<u32>,
    /// When erasures started within the budget.
    passed: Vec<TimeMs>,
}

impl Model {
    fn new() -> Self {
        let mut braked = group();
        assert_eq!(set(&mut braked, None, Some(BRAKE)), Reply::Done);
        // Both get the same number of entries, so that their fences have the same index.
        let mut free = group();
        assert_eq!(set(&mut free, None, None), Reply::Done);
        Self {
            braked,
            free,
            now: GENESIS_TIME,
            requested: BTreeSet::new(),
            held: BTreeSet::new(),
            passed: Vec::new(),
        }
    }

    fn passed_within(&self, period_ms: u64) -> u32 {
        let recent = self.passed.iter().filter(|time| self.now.0 - time.0 <= period_ms);
        recent.map(|_| 1).sum()
    }

    fn request(&mut self, person: u32, requester: u8, hold_s: u32) {
        let request = RequestErasure {
            id: erasure_id(person),
            target: kid(person),
            tenant: TENANT,
            requester: RequesterMac([requester; 8]),
            two_people: false,
            reason: 1,
            urgent: true,
            hold_s,
            same_name_keys: Vec::new(),
            nonce: None,
            time: self.now,
        };
        let reply = self.free.propose(&Command::RequestErasure(request.clone()));
        assert_eq!(
            self.braked
                .propose(&Command::Brake(BrakeCommand::Request(request, 1))),
            reply
        );
        if !self.requested.insert(person) {
            return;
        }
        if self.is_held(person) {
            // The budget counts whole minutes.
            assert!(
                self.passed_within(HOUR_MS + 60_000) >= BRAKE.per_hour,
                "held within the budget"
            );
            self.held.insert(person);
        } else {
            self.passed.push(self.now);
            assert!(
                self.passed_within(HOUR_MS) <= BRAKE.per_hour,
                "passed beyond the budget"
            );
        }
    }

    fn is_held(&self, person: u32) -> bool {
        let row = self.braked.erasure(erasure_id(person));
        control::braked(&self.braked.rows, &row)
            .expect("decodes")
            .is_some()
    }

    fn take(&mut self, step: Step) {
        match step {
            Step::Request {
                person,
                requester,
                hold_s,
            } => self.request(person, requester, hold_s),
            Step::Release(person) => {
                let ids = vec![erasure_id(person)];
                let release = Command::Brake(BrakeCommand::Release(Releases { ids }));
                assert_eq!(self.braked.propose(&release), Reply::Done);
                assert_eq!(self.free.propose(&release), Reply::Done);
                self.held.remove(&person);
            }
            Step::Cancel(person) => {
                let reply = self.free.cancel(erasure_id(person));
                assert_eq!(self.braked.cancel(erasure_id(person)), reply);
            }
            Step::Rekey(person) => {
                for group in [&mut self.braked, &mut self.free] {
                    if group.start_rekey(vec![kid(person)], Vec::new()) == Reply::Done {
                        group.switch();
                    }
                }
            }
            Step::Wait { minutes } => self.now.0 += minutes * 59_000,
        }
        let free = &self.free;
        self.held
            .retain(|person| free.erasure(erasure_id(*person)).state == ErasureState::Fenced);
    }

    fn check(&self) {
        let on_hold =
            control::erasures_in_progress(&self.braked.rows, Stage::Held, None, 99).expect("decodes");
        for person in &self.requested {
            let id = erasure_id(*person);
            let braked = self.braked.erasure(id);
            let free = self.free.erasure(id);
            assert_eq!(self.braked.state(kid(*person)), self.free.state(kid(*person)));
            assert_eq!((braked.state, braked.fenced), (free.state, free.fenced));
            assert_eq!(self.is_held(*person), self.held.contains(person));
            if free.state == ErasureState::Fenced {
                let least_s = if self.held.contains(person) {
                    BRAKE.hold_s
                } else {
                    0
                };
                assert_eq!(braked.hold_s, free.hold_s.max(least_s));
                assert_eq!(on_hold.iter().any(|(_, held)| *held == id), braked.hold_s > 0);
            }
        }
        for tenant in [None, Some(&TENANT)] {
            let waiting = control::brake_use(&self.braked.rows, tenant)
                .expect("decodes")
                .waiting;
            assert_eq!(waiting, self.held.len() as u64);
        }
    }
}

proptest! {
    #[test]
    fn the_brake_never_delays_a_fence_and_delays_nothing_beyond_its_hold(
        steps in prop::collection::vec(step(), 1..40),
    ) {
        let mut model = Model::new();
        for step in steps {
            model.take(step);
            model.check();
        }
    }
}

#[test]
fn a_tenants_brake_replaces_the_default_and_a_removed_default_stays_removed() {
    let mut old = Group::with_subjects(0);
    assert_eq!(
        set(&mut old, None, Some(BRAKE)),
        Reply::Rejected(Rejection::WrongVersion)
    );

    let mut group = group();
    let of_tenant = |group: &Group| control::brake(&group.rows, Some(&TENANT)).unwrap();
    let recommend = Command::Brake(BrakeCommand::Recommend(Brake::RECOMMENDED));
    assert_eq!(of_tenant(&group), None);
    group.propose(&recommend);
    assert_eq!(of_tenant(&group), Some(Brake::RECOMMENDED));
    set(&mut group, Some(TENANT), Some(BRAKE));
    assert_eq!(of_tenant(&group), Some(BRAKE));
    set(&mut group, Some(TENANT), None);
    assert_eq!(of_tenant(&group), Some(Brake::RECOMMENDED));
    set(&mut group, None, None);
    group.propose(&recommend);
    assert_eq!(of_tenant(&group), None);
    assert_eq!(
        set(&mut group, Some(kid(PEOPLE)), Some(BRAKE)),
        Reply::Rejected(Rejection::NoSuchKey)
    );
}
