//! Leaders write and prune a series in any order of steps. They crash, lose their term unnoticed, and their requests
//! arrive late.

use std::collections::{BTreeMap, BTreeSet};

use eunoe_core::control::BackupSetKind;
use eunoe_store::snapshot::{FileEntry, Manifest};
use eunoe_types::{GroupId, Incarnation, NodeId, Realm, TimeMs};
use proptest::prelude::*;

use super::names::{SetName, file_name};
use super::pruning::ORPHAN_MS;
use super::{Base, Removal, SeriesContents};
use crate::{Header, Part, SetManifest, Shared, UploadId};

const KIND: BackupSetKind = BackupSetKind::Keys;

/// The step that a leader takes next.
enum Step {
    Idle,
    Upload(Box<SetManifest>, BTreeSet<[u8; 32]>),
    Confirm(Box<SetManifest>),
    /// It has listed the objects.
    Plan(SeriesContents),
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
        let base = Base::new(self.sets.values().next_back().cloned(), &self.files);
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

    fn list(&self) -> Step {
        let mut contents = SeriesContents::new(KIND, self.files.keys().cloned());
        for (name, set) in &self.sets {
            contents.add(name.clone(), Some(set));
        }
        Step::Plan(contents)
    }

    fn step(&mut self, term: usize, choice: u8) {
        let leads = term + 1 == self.leaders.len();
        self.leaders[term] = match std::mem::replace(&mut self.leaders[term], Step::Idle) {
            // It does not wait for a manifest that it has sent.
            Step::Idle if choice.is_multiple_of(3) => self.list(),
            Step::Idle => self.start(term, choice),
            Step::Upload(set, stored) => {
                let upload = set.shared.as_ref().unwrap().upload;
                let added = set
                    .shared_files()
                    .filter(|(file, _)| !stored.contains(&file.hash));
                self.files
                    .extend(added.map(|(file, _)| (file_name(upload, &file.hash), 1)));
                Step::Confirm(set)
            }
            Step::Confirm(set) => {
                if leads {
                    self.sent.insert(term, set.shared.as_ref().unwrap().upload);
                    self.requests.push(Request::Publish(set));
                }
                Step::Idle
            }
            Step::Plan(contents) => {
                let mut kept = contents.headers();
                kept.retain(|it| choice & 1 == 0 && it.created.0 % 2 == 0);
                let removal = self
                    .sent
                    .get(&term)
                    .and_then(|own| contents.removal(*own, &kept, TimeMs(self.now)));
                self.requests
                    .extend(removal.filter(|_| leads).map(Request::Remove));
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
            _ if requests > 0 => self.deliver(which % requests),
            _ => {}
        }
    }
}

proptest! {
    #![proptest_config(ProptestConfig::with_cases(2_000))]

    #[test]
    fn every_kept_set_is_complete_and_nothing_else_stays(
        actions in prop::collection::vec((0u8..30, 0usize..1_000, any::<u8>()), 0..300),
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
        // A last leader writes a set of three tables, and later keeps no other.
        world.requests.clear();
        world.act(0, 0, 0);
        for choices in [&[0b1011, 0, 0][..], &[0, 1]] {
            world.act(3, 0, 0);
            choices.iter().for_each(|choice| world.act(7, 0, *choice));
            while !world.requests.is_empty() {
                world.deliver(0);
            }
        }
        prop_assert_eq!((world.sets.len(), world.files.len()), (1, 3));
    }
}
