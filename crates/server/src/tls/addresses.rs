//! Limits connections per source address, so that one client cannot use up all connection slots.

use std::collections::HashMap;
use std::net::{IpAddr, Ipv6Addr};
use std::sync::{Arc, Mutex, MutexGuard, PoisonError};

/// The mask for the smallest IPv6 block that one user typically controls: the upper 64 bits.
const NETWORK: Ipv6Addr = Ipv6Addr::new(0xffff, 0xffff, 0xffff, 0xffff, 0, 0, 0, 0);

/// A listener's connection counts by source address.
pub(super) struct AddressLimiter {
    each_max: usize,
    open: Mutex<HashMap<IpAddr, usize>>,
}

/// Counts one connection against its address until dropped.
pub(super) struct AddressPermit {
    addresses: Arc<AddressLimiter>,
    from: IpAddr,
}

impl AddressLimiter {
    pub(super) fn new(each_max: usize) -> Self {
        Self {
            each_max,
            open: Mutex::default(),
        }
    }

    /// Counts a connection. Returns `None` if its address has reached the limit.
    pub(super) fn count(self: &Arc<Self>, from: IpAddr) -> Option<AddressPermit> {
        let from = match from.to_canonical() {
            IpAddr::V6(address) => IpAddr::V6(address & NETWORK),
            address @ IpAddr::V4(_) => address,
        };
        let mut open = self.lock();
        let count = open.entry(from).or_default();
        if *count >= self.each_max {
            return None;
        }
        *count += 1;
        Some(AddressPermit {
            addresses: Arc::clone(self),
            from,
        })
    }

    fn lock(&self) -> MutexGuard<'_, HashMap<IpAddr, usize>> {
        self.open.lock().unwrap_or_else(PoisonError::into_inner)
    }
}

impl Drop for AddressPermit {
    fn drop(&mut self) {
        let mut open = self.addresses.lock();
        if let Some(count) = open.get_mut(&self.from) {
            *count -= 1;
            if *count == 0 {
                open.remove(&self.from);
            }
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn an_address_is_limited_and_permits_are_released_on_drop() {
        let addresses = Arc::new(AddressLimiter::new(2));
        let count = |from: &str| addresses.count(from.parse().unwrap());
        let one = count("10.0.0.1").unwrap();
        let _two = count("::ffff:10.0.0.1").unwrap();
        assert!(count("10.0.0.1").is_none());
        let other = count("10.0.0.2");
        assert!(other.is_some());
        drop(one);
        assert!(count("10.0.0.1").is_some());
        drop(other);
        assert_eq!(
            addresses.lock().len(),
            1,
            "an address without connections is still tracked"
        );
    }

    #[test]
    fn addresses_in_one_ipv6_network_share_a_limit() {
        let addresses = Arc::new(AddressLimiter::new(1));
        let _first = addresses.count("2001:db8::1".parse().unwrap()).unwrap();
        assert!(addresses.count("2001:db8::ffff:2".parse().unwrap()).is_none());
        assert!(addresses.count("2001:db8:0:1::1".parse().unwrap()).is_some());
    }
}
