//! The transfer policy, which decides the countries that clients may call from, and read counts by country.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::{Arc, Mutex, MutexGuard, PoisonError, RwLock};
use std::time::Duration;

use eunoe_cluster::api_error::{ApiError, ApiResult};
use eunoe_cluster::env;
use eunoe_core::placement::{Country, is_covered};
use eunoe_core::{StateView, control};
use eunoe_types::{Day, ErrorCode, Fault, Role};
use futures::FutureExt as _;
use futures::future::BoxFuture;

/// How often the policy is rechecked for a caller whose stream is idle.
const RECHECK_INTERVAL: Duration = Duration::from_secs(5);
/// A day later than the expiry of any law or adequacy decision.
const LAST_DAY: Day = Day(u32::MAX);

/// A recipient of data: its role and its declared country. The recipients of a call are the caller and, if a
/// token is used, the holder of the connection's certificate.
pub type Recipient = (Role, Option<Country>);

/// Read counts by declared country. `None` counts clients that declared no country.
pub type ReadCounts = BTreeMap<Option<Country>, u64>;

/// A node's transfer policy and read counts. Clones share the state.
#[derive(Clone, Debug, Default)]
pub struct TransferPolicy {
    inner: Arc<Inner>,
}

#[derive(Debug, Default)]
struct Inner {
    /// Countries for which an operator has recorded a transfer instrument.
    transfers: RwLock<Vec<Country>>,
    reads: Mutex<ReadCounts>,
}

impl TransferPolicy {
    /// Reads the countries from the control group's state. Call this before a change is published as applied,
    /// so that whatever is decrypted after a barrier is checked against it.
    pub(crate) fn reconcile(&self, view: &dyn StateView) -> Result<(), Fault> {
        self.set_transfers(control::transfers(view)?);
        Ok(())
    }

    /// Replaces the list of countries.
    pub fn set_transfers(&self, transfers: Vec<Country>) {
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
        let mut outside = recipients.iter().filter_map(|one| third_country(*one, today));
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
    pub fn revocation(&self, recipients: Vec<Recipient>) -> Option<BoxFuture<'static, ApiError>> {
        recipients.iter().find_map(|one| third_country(*one, LAST_DAY))?;
        let policy = self.clone();
        let refused = async move {
            loop {
                if let Err(error) = policy.admit(&recipients) {
                    return error;
                }
                tokio::time::sleep(RECHECK_INTERVAL).await;
            }
        };
        Some(refused.boxed())
    }

    /// Counts a read once for each country that it reaches, or under `None` if no recipient declares a
    /// country.
    pub fn count(&self, recipients: &[Recipient]) {
        let declared: BTreeSet<Country> = recipients.iter().filter_map(|(_, country)| *country).collect();
        let mut reads = self.reads();
        if declared.is_empty() {
            *reads.entry(None).or_default() += 1;
        }
        for country in declared {
            *reads.entry(Some(country)).or_default() += 1;
        }
    }

    /// Returns the counts since the last call and resets them.
    pub fn take(&self) -> ReadCounts {
        std::mem::take(&mut *self.reads())
    }

    fn reads(&self) -> MutexGuard<'_, ReadCounts> {
        self.inner.reads.lock().unwrap_or_else(PoisonError::into_inner)
    }
}

/// The recipient's country, if a transfer there needs an instrument on `day`. Data subjects reading their own
/// data need none, because nothing is disclosed to a third party.
fn third_country((role, country): Recipient, day: Day) -> Option<Country> {
    country.filter(|country| role != Role::Subject && !is_covered(*country, day))
}

#[cfg(test)]
mod tests {
    use super::*;

    fn country(code: &str) -> Option<Country> {
        Some(Country::from_lower_case(code).unwrap())
    }

    #[test]
    fn r6_a_third_country_read_needs_an_instrument() {
        let policy = TransferPolicy::default();
        let refused = |code| {
            let admitted = policy.admit(&[(Role::Platform, country(code))]);
            admitted.err().map(|error| error.reason)
        };
        for inside in ["de", "gp", "no", "ch", "nz"] {
            assert_eq!(refused(inside), None, "{inside}");
        }
        assert!(policy.admit(&[(Role::Platform, None)]).is_ok());
        // Data subjects keep their rights in any country, but that does not extend to the intermediary that
        // they call through.
        let visitor = (Role::Subject, country("us"));
        assert!(policy.admit(&[visitor]).is_ok());
        assert!(policy.admit(&[visitor, (Role::Platform, country("us"))]).is_err());
        // An adequacy decision that covers only some organisations in a country does not cover a caller that
        // has not shown that it is one of them.
        for outside in ["us", "in", "jp"] {
            assert_eq!(refused(outside), Some("TRANSFER"), "{outside}");
        }
        policy.clone().set_transfers(country("in").into_iter().collect());
        assert_eq!((refused("in"), refused("us")), (None, Some("TRANSFER")));
        policy.set_transfers(Vec::new());
        assert_eq!(refused("in"), Some("TRANSFER"));
    }

    #[test]
    fn a_reader_is_cut_off_when_its_instrument_is_withdrawn() {
        let policy = TransferPolicy::default();
        policy.set_transfers(country("in").into_iter().collect());
        let refusal = |code| policy.revocation(vec![(Role::Platform, country(code))]);
        assert!(refusal("de").is_none() && refusal("ch").is_none());
        policy.set_transfers(Vec::new());
        let error = refusal("in").unwrap().now_or_never().unwrap();
        assert_eq!(error.reason, "TRANSFER");
    }

    #[test]
    fn a_reader_under_an_expiring_adequacy_decision_is_watched() {
        let british = (Role::Platform, country("gb"));
        // The decision's last day is 2031-12-27.
        assert_eq!(third_country(british, Day(22_640)), None);
        assert_eq!(third_country(british, Day(22_641)), country("gb"));
        assert!(TransferPolicy::default().revocation(vec![british]).is_some());
    }

    #[test]
    fn reads_are_counted_once() {
        let policy = TransferPolicy::default();
        for code in [country("de"), None, country("de")] {
            policy.count(&[(Role::Platform, code)]);
        }
        assert_eq!(policy.take(), ReadCounts::from([(None, 1), (country("de"), 2)]));
        assert_eq!(policy.take(), ReadCounts::new());
        // A read counts in each country that it reaches, and only once if the recipients share a country.
        for (one, other) in [("de", country("us")), ("de", country("de")), ("de", None)] {
            policy.count(&[(Role::Subject, country(one)), (Role::Platform, other)]);
        }
        assert_eq!(
            policy.take(),
            ReadCounts::from([(country("de"), 3), (country("us"), 1)])
        );
    }
}
