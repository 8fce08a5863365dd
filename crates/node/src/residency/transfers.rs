//! From which countries clients may call, and how often each reads.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::{Arc, Mutex, MutexGuard, PoisonError, RwLock};
use std::time::Duration;

use eunoe_core::placement::{Country, is_covered};
use eunoe_types::{Day, ErrorCode, Role};
use futures::FutureExt as _;
use futures::future::BoxFuture;

use crate::api_error::{ApiError, ApiResult};
use crate::env;

/// How often it is looked whether who has an open stream may still call.
const LOOK_PAUSE: Duration = Duration::from_secs(5);
/// After the end of every law and decision that has one.
const LAST_DAY: Day = Day(u32::MAX);

/// Somebody whom data is handed to: as what he calls, and the country that he names. That is the caller, and whoever holds the
/// certificate that a token comes with.
pub type Recipient = (Role, Option<Country>);

/// How often clients read, by the countries that they named; none if they named none.
pub type Reads = BTreeMap<Option<Country>, u64>;

/// The readers of one node. Clones share what is known.
#[derive(Clone, Debug, Default)]
pub struct Readers {
    inner: Arc<Inner>,
}

#[derive(Debug, Default)]
struct Inner {
    /// Countries for which an operator recorded on what data may go there.
    transfers: RwLock<Vec<Country>>,
    reads: Mutex<Reads>,
}

impl Readers {
    /// Takes over what the control group says.
    pub fn follow(&self, transfers: Vec<Country>) {
        *self
            .inner
            .transfers
            .write()
            .unwrap_or_else(PoisonError::into_inner) = transfers;
    }

    /// Whether data may be handed to all of these. One who says nothing of his country counts as one inside: who issues certificates
    /// and tokens answers for what they leave out.
    ///
    /// # Errors
    ///
    /// `TRANSFER`, if there is nothing on which data may go to one of them.
    pub fn admit(&self, recipients: &[Recipient]) -> ApiResult<()> {
        let today = env::now().day();
        let transfers = self
            .inner
            .transfers
            .read()
            .unwrap_or_else(PoisonError::into_inner);
        let mut outside = recipients.iter().filter_map(|one| abroad(*one, today));
        let Some(country) = outside.find(|country| !transfers.contains(country)) else {
            return Ok(());
        };
        let message = format!(
            "the answer would go to {country}, where neither the law of the EEA nor an adequacy decision covers it, and no operator \
             recorded clauses or rules on which data may go there"
        );
        Err(ApiError::new(ErrorCode::PermissionDenied, "TRANSFER", message))
    }

    /// Ends when one of these is not let in any more; none if nothing that is known now can end that.
    pub fn refusal(&self, recipients: Vec<Recipient>) -> Option<BoxFuture<'static, ApiError>> {
        recipients.iter().find_map(|one| abroad(*one, LAST_DAY))?;
        let readers = self.clone();
        let refused = async move {
            loop {
                if let Err(error) = readers.admit(&recipients) {
                    return error;
                }
                tokio::time::sleep(LOOK_PAUSE).await;
            }
        };
        Some(refused.boxed())
    }

    /// Counts a read, once in each country that it reaches; as one without a country if nobody names one.
    pub fn count(&self, recipients: &[Recipient]) {
        let named: BTreeSet<Country> = recipients.iter().filter_map(|(_, country)| *country).collect();
        let mut reads = self.reads();
        if named.is_empty() {
            *reads.entry(None).or_default() += 1;
        }
        for country in named {
            *reads.entry(Some(country)).or_default() += 1;
        }
    }

    /// What was counted since this was asked last.
    pub fn take(&self) -> Reads {
        std::mem::take(&mut *self.reads())
    }

    fn reads(&self) -> MutexGuard<'_, Reads> {
        self.inner.reads.lock().unwrap_or_else(PoisonError::into_inner)
    }
}

/// The country of somebody to whom data may only go on an instrument on that day. People who are shown what is their own need none:
/// nothing is handed on to anybody.
fn abroad((role, country): Recipient, day: Day) -> Option<Country> {
    country.filter(|country| role != Role::Subject && !is_covered(*country, day))
}

#[cfg(test)]
mod tests {
    use super::*;

    fn country(code: &str) -> Option<Country> {
        Some(Country::from_lower_case(code).unwrap())
    }

    #[test]
    fn r6_who_reads_from_outside_needs_an_instrument() {
        let readers = Readers::default();
        let refused = |code| {
            let admitted = readers.admit(&[(Role::Platform, country(code))]);
            admitted.err().map(|error| error.reason)
        };
        for inside in ["de", "gp", "no", "ch", "nz"] {
            assert_eq!(refused(inside), None, "{inside}");
        }
        assert!(readers.admit(&[(Role::Platform, None)]).is_ok());
        // Whoever has rights here has them from everywhere, but not whoever he asks by.
        let visitor = (Role::Subject, country("us"));
        assert!(readers.admit(&[visitor]).is_ok());
        assert!(
            readers
                .admit(&[visitor, (Role::Platform, country("us"))])
                .is_err()
        );
        // A decision that covers some there covers nobody who does not show that he is one of them.
        for outside in ["us", "in", "jp"] {
            assert_eq!(refused(outside), Some("TRANSFER"), "{outside}");
        }
        readers.clone().follow(country("in").into_iter().collect());
        assert_eq!((refused("in"), refused("us")), (None, Some("TRANSFER")));
        readers.follow(Vec::new());
        assert_eq!(refused("in"), Some("TRANSFER"));
    }

    #[test]
    fn who_reads_on_an_instrument_is_cut_off_when_that_ends() {
        let readers = Readers::default();
        readers.follow(country("in").into_iter().collect());
        let refusal = |code| readers.refusal(vec![(Role::Platform, country(code))]);
        assert!(refusal("de").is_none() && refusal("ch").is_none());
        readers.follow(Vec::new());
        let error = refusal("in").unwrap().now_or_never().unwrap();
        assert_eq!(error.reason, "TRANSFER");
    }

    #[test]
    fn who_reads_on_a_decision_that_ends_is_watched_until_then() {
        let british = (Role::Platform, country("gb"));
        // The decision's last day is 2031-12-27.
        assert_eq!(abroad(british, Day(22_640)), None);
        assert_eq!(abroad(british, Day(22_641)), country("gb"));
        assert!(Readers::default().refusal(vec![british]).is_some());
    }

    #[test]
    fn reads_are_counted_once() {
        let readers = Readers::default();
        for code in [country("de"), None, country("de")] {
            readers.count(&[(Role::Platform, code)]);
        }
        assert_eq!(readers.take(), Reads::from([(None, 1), (country("de"), 2)]));
        assert_eq!(readers.take(), Reads::new());
        // In each country that it reaches, and once where that is one.
        for (one, other) in [("de", country("us")), ("de", country("de")), ("de", None)] {
            readers.count(&[(Role::Subject, country(one)), (Role::Platform, other)]);
        }
        assert_eq!(
            readers.take(),
            Reads::from([(country("de"), 3), (country("us"), 1)])
        );
    }
}
