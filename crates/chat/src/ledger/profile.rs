//! Counts how many people's data each reader reads in an hour, and detects unusual hours. Each node keeps its
//! own profile of a reader.

use std::collections::{BTreeMap, BTreeSet};

use eunoe_cluster::api_error::ApiResult;
use eunoe_core::record::{Collection, Expected, RecordName, RecordWrite};
use eunoe_proto::accountability::UnusualReader;
use eunoe_proto::record::ReaderProfile;
use eunoe_types::{GroupId, Kid, Role, TimeMs, limits};

use super::AccessLedger;
use super::buffer::{HOUR_MS, Key, Object, ReaderId};
use crate::call::rows::Rows;
use crate::wire::{stored_time, timestamp};

/// The fewest people in an hour that can be unusual.
const PEOPLE_MIN: u64 = 100;
/// How many times the usual number is unusual.
const FACTOR: u64 = 5;
/// Number of days with reads whose peaks are kept.
const DAYS: usize = 14;
/// Hours for which a country stays in a profile.
pub const COUNTRY_HOURS: u64 = 30 * 24;
/// How long an unusual hour is reported.
const REPORTED_MS: u64 = 7 * 24 * HOUR_MS;

/// The new people whom a reader read in one hour, and from where.
#[derive(Default)]
struct Activity {
    people: u64,
    countries: BTreeSet<&'static str>,
}

/// Adds an hour's activity to a profile, and returns whether that hour has just become unusual.
fn advance(profile: &mut ReaderProfile, hour: u64, activity: &Activity, is_person: bool) -> bool {
    if hour > profile.hour {
        if profile.people > 0 {
            let peak = profile.peaks.entry(profile.hour / 24).or_default();
            *peak = profile.people.max(*peak);
        }
        if profile.peaks.len() > DAYS {
            profile.peaks.pop_first();
        }
        profile.hour = hour;
        profile.people = 0;
    }
    profile.people += activity.people;
    let countries = activity
        .countries
        .iter()
        .map(|code| ((*code).to_owned(), profile.hour));
    profile.countries.extend(countries);
    profile.countries.retain(|_, last| *last + COUNTRY_HOURS > hour);
    let mut peaks: Vec<u64> = profile.peaks.values().copied().collect();
    peaks.sort_unstable();
    // A platform serves everyone, so nothing is unusual for it before it has a history.
    let median = peaks.get(peaks.len().saturating_sub(1) / 2).copied();
    let Some(usual) = median.or(is_person.then_some(0)) else {
        return false;
    };
    if profile.people < PEOPLE_MIN || profile.people <= FACTOR * usual {
        return false;
    }
    let hour_time = Some(timestamp(TimeMs(profile.hour * HOUR_MS)));
    let earlier = profile.unusual.replace(UnusualReader {
        hour_time,
        people: profile.people,
        usual_people: usual,
        ..UnusualReader::default()
    });
    earlier.is_none_or(|earlier| earlier.hour_time != hour_time)
}

impl AccessLedger {
    /// Adds newly stored entries to their readers' profiles. Data subjects have none, and changes do not count.
    pub(super) async fn update_profiles(&self, entries: &[Key]) -> ApiResult<()> {
        let ledger = &self.buffer;
        let mut readers: BTreeMap<ReaderId, BTreeMap<u64, Activity>> = BTreeMap::new();
        for Key { visit, owner, hour } in entries.iter().filter(|key| {
            key.visit.reader.role != Role::Subject && !matches!(key.visit.object, Object::Change(_))
        }) {
            let activity = readers.entry(visit.reader).or_default().entry(*hour).or_default();
            // The record of processing lists a recipient with its own country and safeguards.
            if !matches!(visit.object, Object::Disclosure(_)) {
                activity
                    .countries
                    .insert(visit.country.map_or("", |country| country.code()));
            }
            // The tenant's own entry counts searches, and stands for no person.
            if *owner != visit.reader.tenant && ledger.counted.get(&(visit.reader, *owner, *hour)).is_none() {
                ledger.counted.insert((visit.reader, *owner, *hour), ());
                activity.people += 1;
            }
        }
        let records = self.context.records();
        let mut batches = BTreeMap::<GroupId, Vec<RecordWrite>>::new();
        let node = self.context.groups.control().node_id().0;
        for (reader, hours) in readers {
            let id = [&node.to_be_bytes(), reader.role.name().as_bytes()].concat();
            let name = RecordName::new(
                Collection::ReaderProfile,
                reader.person.unwrap_or(reader.tenant),
                id,
            );
            let group = self.context.groups.of_shard(name.shard());
            if !batches.contains_key(&group.id()) {
                self.context.barrier_of(group).await?;
            }
            if !self.context.groups.is_in_use(name.owner)? {
                continue;
            }
            let mut profile: ReaderProfile =
                records.fetch(&name).await?.map(|it| it.value).unwrap_or_default();
            reader.role.name().clone_into(&mut profile.role);
            for (hour, activity) in hours {
                if advance(&mut profile, hour, &activity, reader.person.is_some()) {
                    ledger.note_unusual(eunoe_cluster::env::now());
                }
            }
            profile
                .unusual
                .iter_mut()
                .for_each(|unusual| unusual.node_id = node);
            let write = records.put(name, &[reader.tenant], Expected::Any, &profile)?;
            batches.entry(group.id()).or_default().push(write);
        }
        for batch in batches.into_values() {
            for chunk in batch.chunks(limits::RECORD_WRITES_MAX) {
                records.write_data(chunk.to_vec()).await?;
            }
        }
        Ok(())
    }

    /// Passes each profile of a tenant to `each`, with the reader's key if it is a person's.
    pub async fn for_each_profile(
        &self,
        tenant: Kid,
        mut each: impl FnMut(Option<Kid>, ReaderProfile),
    ) -> ApiResult<()> {
        let mut rows = Rows::new(tenant, Collection::ReaderProfile);
        while let Some(batch) = rows.next(&self.context.groups).await? {
            for (name, row) in batch {
                if let Some(profile) = self.context.records().open(name, row)? {
                    each(
                        Some(profile.name.owner).filter(|kid| *kid != tenant),
                        profile.value,
                    );
                }
            }
        }
        Ok(())
    }

    /// Returns the recent unusual hours of a tenant's readers, newest first, each with the reader's key and role.
    pub async fn unusual_hours(&self, tenant: Kid) -> ApiResult<Vec<(Option<Kid>, String, UnusualReader)>> {
        let now = stored_time(self.context.now());
        let mut found = Vec::new();
        self.for_each_profile(tenant, |person, profile| {
            let recent = profile
                .unusual
                .filter(|it| stored_time(it.hour_time).0 + REPORTED_MS > now.0);
            found.extend(recent.map(|unusual| (person, profile.role, unusual)));
        })
        .await?;
        found.sort_by_key(|(_, _, unusual)| std::cmp::Reverse(stored_time(unusual.hour_time)));
        found.truncate(limits::PAGE_MAX);
        Ok(found)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn read(profile: &mut ReaderProfile, hour: u64, people: u64, is_person: bool) -> bool {
        let activity = Activity {
            people,
            ..Activity::default()
        };
        advance(profile, hour, &activity, is_person)
    }

    #[test]
    fn a_new_person_is_unusual_from_a_hundred_people_and_is_reported_once() {
        let mut profile = ReaderProfile::default();
        assert!(!read(&mut profile, 1, 99, true));
        assert!(read(&mut profile, 1, 1, true));
        assert!(!read(&mut profile, 1, 50, true));
        assert_eq!(profile.unusual.map(|it| it.people), Some(150));
    }

    #[test]
    fn a_platform_is_compared_with_its_median_day() {
        let mut profile = ReaderProfile::default();
        for (day, people) in [(1, 1_000), (2, 900), (3, 1_100)] {
            assert!(!read(&mut profile, day * 24, people, false));
        }
        assert!(!read(&mut profile, 4 * 24, 5_000, false));
        assert!(read(&mut profile, 4 * 24, 1, false));
        // The unusual hour does not become the norm.
        assert!(read(&mut profile, 4 * 24 + 1, 5_001, false));
        assert_eq!(profile.unusual.map(|it| it.usual_people), Some(1_000));
    }
}
