//! Stack wiping. Moving a key copies it, and does not wipe the old location.

use std::cell::Cell;

use zeroize::zeroize_stack;

/// More stack than any function in this crate that moves keys uses.
const DEPTH_BYTES: usize = 16 * 1024;

thread_local! {
    /// Whether a caller further up the stack will do the wiping.
    static CALLER_WIPES: Cell<bool> = const { Cell::new(false) };
}

/// Runs `work` and then wipes the stack that it used. The return value must store its keys off the stack.
///
/// Nested calls within `work` do not wipe. To open hundreds of small values in a row, wrap them all in one
/// call.
pub fn wiped_after<T>(work: impl FnOnce() -> T) -> T {
    if CALLER_WIPES.get() {
        return work();
    }
    let _wiper = Wiper::new();
    in_own_frame(work)
}

/// Wipes the stack on drop, including during a panic.
struct Wiper;

impl Wiper {
    fn new() -> Self {
        CALLER_WIPES.set(true);
        Self
    }
}

impl Drop for Wiper {
    fn drop(&mut self) {
        CALLER_WIPES.set(false);
        zeroize_stack::<DEPTH_BYTES>();
    }
}

/// Runs `work` in its own frame below the caller's, which is where the wipe will have its frame.
#[inline(never)]
fn in_own_frame<T>(work: impl FnOnce() -> T) -> T {
    work()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn work_runs_once_and_returns_its_result() {
        let mut times = 0;
        let done = wiped_after(|| {
            times += 1;
            vec![7; 3]
        });
        assert_eq!((times, done), (1, vec![7; 3]));
    }

    #[test]
    fn outermost_call_wipes_even_after_a_panic() {
        let caller_wipes = wiped_after(|| wiped_after(|| CALLER_WIPES.get()));
        assert!(caller_wipes && !CALLER_WIPES.get());
        let panicked = std::panic::catch_unwind(|| wiped_after(|| panic!("deliberate panic")));
        assert!(panicked.is_err() && !CALLER_WIPES.get());
    }
}
