//! Leaders write and prune a series in any order of steps. They crash, lose their term unnoticed, and their requests
//! arrive late. The destination is full, absent or hung for some of the nodes, and its files get damaged.

use std::collections::{BTreeMap, BTreeSet};

use eunoe_core::control::BackupSetKind;
use eunoe_store::snapshot::{FileEntry, Manifest};
use eunoe_types::{GroupId, Incarnation, NodeId, Realm, TimeMs};
use proptest::prelude::*;

use super::names::{SetName, file_name};
use super::pruning::{ORPHAN_MS, unused_of};
use super::{Base, Removal, Reuse, SeriesContents};
use crate::{Damage, Header, Part, SetManifest, Shared, UploadId};

const KIND: BackupSetKind = BackupSetKind::Keys;
/// They lead in turn.
const NODES: usize = 3;
/// The choice that starts a set of three tables.
const THREE_TABLES: u8 = 0b1011;

/// How the destination fails a node.
#[derive(Clone, Copy, PartialEq)]
enum Outage {
    /// It takes one more file, and no manifest.
    Full,
    Absent,
    /// An upload times out, and is stored anyway.
    Hung,
}

/// The step that a leader takes next.
enum Step {
    Idle,
    Upload(Box<SetManifest>, BTreeSet<[u8; 32]>),
    Confirm(Box<SetManifest>),
    /// It has listed the objects.
    Plan(SeriesContents),
    /// It has listed them after a failure, at this time.
    MakeRoom(SeriesContents, TimeMs),
}

/// A request that was sent and has not arrived.
enum Request {
    Publish(Box<SetManifest>),
    /// It deletes one object at a time.
    Remove(Removal),
}

#[derive(Default)]
struct World {
    now: u64,
    files: BTreeMap<String, u64>,
    sets: BTreeMap<SetName, SetManifest>,
    /// By term. The last one leads.
    leaders: Vec<Step>,
    /// The last manifest that the process of each term has sent.
    sent: BTreeMap<usize, UploadId>,
    requests: Vec<Request>,
    /// The sets that arrived after a later one. Only the age of their files protects them.
    overdue: BTreeSet<SetName>,
    /// When a manifest last arrived more than `ORPHAN_MS` after the start of its set.
    last_late_arrival: u64,
    outages: [Option<Outage>; NODES],
    /// How many files fit, if that is limited.
    capacity: Option<usize>,
    damaged: BTreeSet<String>,
    /// What the last drill has found.
    damage: Damage,
}

fn id(term: usize, number: u64) -> UploadId {
    UploadId {
        term: term as u64,
        number,
        ..UploadId::default()
    }
}

impl World {
    /// Starts a set that has the tables in `tables`, one for each bit.
    fn start(&self, term: usize, tables: u8) -> Step {
        let base = Base::new(self.sets.values().next_back().cloned(), &self.files).reusing(Reuse {
            damage: self.damage,
            ..Reuse::default()
        });
        let files = (0..8).filter(|bit| tables >> bit & 1 == 1).map(|bit| FileEntry {
            name: format!("{bit}.sst"),
            bytes: 1,
            hash: [bit; 32],
        });
        let part = Part {
            group: GroupId::CONTROL,
            index: 0,
            snapshot: Manifest {
                meta: Vec::new(),
                files: files.collect(),
            },
        };
        let upload = id(term, self.now);
        let created = TimeMs(self.now);
        let node = NodeId(1);
        let set = SetManifest {
            header: Header {
                kind: KIND,
                realm: Realm::default(),
                incarnation: Incarnation(1),
                data_groups: 1,
                epoch: 0,
                epoch_start: None,
                control_index: 0,
                created,
                node,
            },
            shared: Some(Shared {
                upload,
                finished: created,
                parts: vec![base.describe(&part, upload, node, created)],
            }),
            parts: vec![part],
            splits: Vec::new(),
            stale: Vec::new(),
        };
        Step::Upload(Box::new(set), base.stored_by(node))
    }

    fn list(&self) -> SeriesContents {
        let mut contents = SeriesContents::new(KIND, self.files.keys().cloned());
        for (name, set) in &self.sets {
            contents.add(name.clone(), Some(set));
        }
        contents
    }

    /// Only this pruning assumes that no manifest arrives so long after the start of its set. So it loses the sets in
    /// flight that would, and those that started before one did.
    fn list_for_room(&mut self) -> Step {
        let now = self.now;
        let earliest_start = now.saturating_sub(ORPHAN_MS).max(self.last_late_arrival);
        self.requests.retain(|request| match request {
            Request::Publish(set) => set.header.created.0 >= earliest_start,
            Request::Remove(_) => true,
        });
        Step::MakeRoom(self.list(), TimeMs(now))
    }

    /// Uploads the new files of a set, and discards them if one does not fit.
    fn upload(&mut self, set: Box<SetManifest>, stored: &BTreeSet<[u8; 32]>, outage: Option<Outage>) -> Step {
        let upload = set.shared.as_ref().unwrap().upload;
        let added = set
            .shared_files()
            .filter(|(file, _)| !stored.contains(&file.hash));
        let added = Vec::from_iter(added.map(|(file, _)| (file_name(upload, &file.hash), 1)));
        let is_full = outage == Some(Outage::Full)
            || self
                .capacity
                .is_some_and(|capacity| self.files.len() + added.len() > capacity);
        if is_full {
            self.files.extend(added.into_iter().take(1));
            for file in unused_of(upload, None, self.files.keys().cloned()) {
                self.files.remove(&file);
            }
            return self.list_for_room();
        }
        self.files.extend(added);
        match outage {
            Some(_) => Step::Idle,
            None => Step::Confirm(set),
        }
    }

    /// Marks what a drill would, if the newest set has a damaged file.
    fn drill(&mut self) {
        let newest = self.sets.values().next_back();
        if newest.is_some_and(|set| self.is_damaged(set)) {
            self.damage.upload = Base::new(newest.cloned(), &self.files).latest;
        }
    }

    fn is_damaged(&self, set: &SetManifest) -> bool {
        let mut files = set.shared_files();
        files.any(|(file, upload)| self.damaged.contains(&file_name(upload, &file.hash)))
    }

    /// Runs the leader's work of one interval, without delays. It keeps only the newest set.
    fn round(&mut self) {
        self.now += 1;
        let leader = self.leaders.len() - 1;
        self.step(leader, THREE_TABLES);
        while !matches!(self.leaders[leader], Step::Idle) {
            self.step(leader, 1);
        }
        while !self.requests.is_empty() {
            self.deliver(0);
        }
    }

    fn step(&mut self, term: usize, choice: u8) {
        let leads = term + 1 == self.leaders.len();
        let outage = self.outages[term % NODES];
        let kept = |contents: &SeriesContents| {
            let mut kept = contents.headers();
            kept.retain(|it| choice & 1 == 0 && it.created.0 % 2 == 0);
            kept
        };
        self.leaders[term] = match std::mem::replace(&mut self.leaders[term], Step::Idle) {
            _ if outage == Some(Outage::Absent) => Step::Idle,
            Step::Confirm(_) if outage.is_some() => self.list_for_room(),
            // It does not wait for a manifest that it has sent.
            Step::Idle if choice.is_multiple_of(3) => Step::Plan(self.list()),
            Step::Idle => self.start(term, choice),
            Step::Upload(set, stored) => self.upload(set, &stored, outage),
            Step::Confirm(set) => {
                if leads {
                    self.sent.insert(term, set.shared.as_ref().unwrap().upload);
                    self.requests.push(Request::Publish(set));
                }
                Step::Idle
            }
            Step::Plan(contents) => {
                let kept = kept(&contents);
                let removal = self
                    .sent
                    .get(&term)
                    .and_then(|own| contents.removal(*own, &kept, TimeMs(self.now)));
                self.requests
                    .extend(removal.filter(|_| leads).map(Request::Remove));
                Step::Idle
            }
            Step::MakeRoom(contents, listed) => {
                let kept = kept(&contents);
                let removal = leads.then(|| contents.removal_without_own(&kept, listed));
                self.requests.extend(removal.map(Request::Remove));
                Step::Idle
            }
        };
    }

    fn deliver(&mut self, at: usize) {
        match self.requests.remove(at) {
            Request::Publish(set) => {
                let upload = set.shared.as_ref().unwrap().upload;
                let name = SetName {
                    upload,
                    name: set.header.name(),
                };
                if self.sets.keys().any(|other| other.upload > upload) {
                    self.overdue.insert(name.clone());
                }
                if upload.number + ORPHAN_MS < self.now {
                    self.last_late_arrival = self.now;
                }
                self.sets.insert(name, *set);
            }
            Request::Remove(mut removal) => {
                if let Some(set) = removal.sets.pop() {
                    self.sets.remove(&set);
                } else if let Some(file) = removal.files.pop() {
                    self.files.remove(&file);
                } else {
                    return;
                }
                self.requests.push(Request::Remove(removal));
            }
        }
    }

    fn is_complete(&self, set: &SetManifest) -> bool {
        let mut files = set.shared_files();
        files.all(|(file, upload)| self.files.contains_key(&file_name(upload, &file.hash)))
    }

    fn act(&mut self, action: u8, which: usize, choice: u8) {
        self.now += 1;
        let leader = self.leaders.len() - 1;
        let requests = self.requests.len();
        match action {
            0 => self.leaders.push(Step::Idle),
            // A process that restarts may go on leading.
            1 => {
                self.leaders[leader] = Step::Idle;
                self.sent.remove(&leader);
            }
            2 if requests > 0 => drop(self.requests.remove(which % requests)),
            3 => self.now += ORPHAN_MS,
            4..=6 => self.step(which % self.leaders.len(), choice),
            7..=17 => self.step(leader, choice),
            30 => {
                let outages = [None, Some(Outage::Full), Some(Outage::Absent), Some(Outage::Hung)];
                self.outages[which % NODES] = outages[usize::from(choice) % outages.len()];
            }
            31 => self.damaged.extend(self.files.keys().nth(which % 8).cloned()),
            32 => self.drill(),
            _ if requests > 0 => self.deliver(which % requests),
            _ => {}
        }
    }
}

proptest! {
    #![proptest_config(ProptestConfig::with_cases(2_000))]

    #[test]
    fn every_kept_set_is_complete_and_nothing_else_stays(
        actions in prop::collection::vec((0u8..33, 0usize..1_000, any::<u8>()), 0..300),
    ) {
        let mut world = World { leaders: vec![Step::Idle], ..World::default() };
        for (action, which, choice) in actions {
            world.act(action, which, choice);
            for (name, set) in world.sets.iter().filter(|(name, _)| !world.overdue.contains(name)) {
                prop_assert!(world.is_complete(set), "{name} lacks a file");
            }
            let newest = world.sets.keys().next_back();
            prop_assert!(newest.is_none_or(|newest| !world.overdue.contains(newest)));
        }
        // The outages end. The volume has room for one more set only once the expired ones are gone.
        world.requests.clear();
        world.outages = [None; NODES];
        world.act(0, 0, 0);
        world.now += 2 * ORPHAN_MS;
        let needed = world.sets.values().next_back().map_or(0, |set| set.shared_files().count());
        world.capacity = Some(world.files.len().max(needed + 3));
        world.drill();
        let ended = world.now;
        (0..3).for_each(|_| world.round());
        let newest = world.sets.values().next_back().unwrap();
        prop_assert!(newest.header.created.0 > ended && world.is_complete(newest) && !world.is_damaged(newest));

        // A last leader writes a set of three tables, and later keeps no other.
        world.capacity = None;
        world.act(0, 0, 0);
        for choices in [&[THREE_TABLES, 0, 0][..], &[0, 1]] {
            world.act(3, 0, 0);
            choices.iter().for_each(|choice| world.act(7, 0, *choice));
            while !world.requests.is_empty() {
                world.deliver(0);
            }
        }
        prop_assert_eq!((world.sets.len(), world.files.len()), (1, 3));
    }
}

#[test]
fn making_room_keeps_the_base_of_a_set_that_started_before_a_slow_manifest_arrived() {
    let mut world = World {
        leaders: vec![Step::Idle],
        ..World::default()
    };
    let send = |world: &mut World| (0..3).for_each(|_| world.act(7, 0, THREE_TABLES));
    world.round();
    // The second set shares no file with the first, and takes almost as long as it may.
    (0..3).for_each(|_| world.act(7, 0, 0b100));
    world.now += ORPHAN_MS - 100;
    send(&mut world);
    world.deliver(0);
    world.now += 200;
    world.leaders[0] = world.list_for_room();
    world.step(0, 1);
    while let Some(last) = world.requests.len().checked_sub(1) {
        world.deliver(last);
    }
    assert_eq!(world.sets.len(), 3);
    assert!(world.sets.values().all(|set| world.is_complete(set)));
}
