//! The transfer policy, which decides the countries that clients may call from, and read counts by country.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::{Arc, Mutex, MutexGuard, PoisonError, RwLock};
use std::time::Duration;

use eunoe_core::placement::{Country, is_covered};
use eunoe_types::{Day, ErrorCode, Role};
use futures::FutureExt as _;
use futures::future::BoxFuture;

use crate::api_error::{ApiError, ApiResult};
use crate::env;

/// How often the policy is rechecked for a caller with an open stream.
const LOOK_PAUSE: Duration = Duration::from_secs(5);
/// A day later than the expiry of any law or adequacy decision.
const LAST_DAY: Day = Day(u32::MAX);

/// A recipient of data: its role and its declared country. The recipients of a call are the caller and, if a
/// token is used, the holder of the connection's certificate.
pub type Recipient = (Role, Option<Country>);

/// Read counts by declared country. `None` counts clients that declared no country.
pub type Reads = BTreeMap<Option<Country>, u64>;

/// A node's transfer policy and read counts. Clones share the state.
#[derive(Clone, Debug, Default)]
pub struct Readers {
    inner: Arc<Inner>,
}

#[derive(Debug, Default)]
struct Inner {
    /// Countries for which an operator has recorded a transfer instrument.
    transfers: RwLock<Vec<Country>>,
    reads: Mutex<Reads>,
}

impl Readers {
    /// Replaces the list of countries with the one from the control group.
    pub fn follow(&self, transfers: Vec<Country>) {
        *self
            .inner
            .transfers
            .write()
            .unwrap_or_else(PoisonError::into_inner) = transfers;
    }

    /// Checks that data may be sent to all of these recipients. A recipient that declares no country is
    /// treated as allowed: the issuer of certificates and tokens is responsible for what they omit.
    ///
    /// # Errors
    ///
    /// `TRANSFER`, if there is no legal basis for a transfer to one of them.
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
            "the response would go to {country}, which neither EEA law nor an adequacy decision covers, \
             and no operator has recorded contractual clauses or corporate rules for transfers there"
        );
        Err(ApiError::new(ErrorCode::PermissionDenied, "TRANSFER", message))
    }

    /// Returns a future that completes when one of these recipients stops being allowed, or `None` if nothing
    /// currently known can cause that.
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

    /// Counts a read once for each country that it reaches, or under `None` if no recipient declares a
    /// country.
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

    /// Returns the counts since the last call and resets them.
    pub fn take(&self) -> Reads {
        std::mem::take(&mut *self.reads())
    }

    fn reads(&self) -> MutexGuard<'_, Reads> {
        self.inner.reads.lock().unwrap_or_else(PoisonError::into_inner)
    }
}

/// The recipient's country, if a transfer there needs an instrument on `day`. Data subjects reading their own
/// data need none, because nothing is disclosed to a third party.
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
        // Data subjects keep their rights in any country, but that does not extend to the intermediary that
        // they call through.
        let visitor = (Role::Subject, country("us"));
        assert!(readers.admit(&[visitor]).is_ok());
        assert!(
            readers
                .admit(&[visitor, (Role::Platform, country("us"))])
                .is_err()
        );
        // An adequacy decision that covers only some organisations in a country does not cover a caller that
        // has not shown that it is one of them.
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
        // A read counts in each country that it reaches, and only once if the recipients share a country.
        for (one, other) in [("de", country("us")), ("de", country("de")), ("de", None)] {
            readers.count(&[(Role::Subject, country(one)), (Role::Platform, other)]);
        }
        assert_eq!(
            readers.take(),
            Reads::from([(country("de"), 3), (country("us"), 1)])
        );
    }
}
