//! Stack wiping. Moving a key copies it, and does not wipe the old location.

use std::cell::Cell;
use std::hint::black_box;

use zeroize::Zeroize as _;

/// More stack than any function in this crate that moves keys uses.
const DEPTH_BYTES: usize = 16 * 1024;

thread_local! {
    /// Whether a caller further up the stack will do the wiping.
    static IS_LEFT_TO_CALLER: Cell<bool> = const { Cell::new(false) };
}

/// Runs `work` and then wipes the stack that it used. The return value must store its keys off the stack.
///
/// Nested calls within `work` do not wipe. To open hundreds of small values in a row, wrap them all in one
/// call.
pub fn wiped_after<T>(work: impl FnOnce() -> T) -> T {
    if IS_LEFT_TO_CALLER.get() {
        return work();
    }
    let _wiper = Wiper::new();
    apart(work)
}

/// Wipes the stack on drop, including during a panic.
struct Wiper;

impl Wiper {
    fn new() -> Self {
        IS_LEFT_TO_CALLER.set(true);
        Self
    }
}

impl Drop for Wiper {
    fn drop(&mut self) {
        IS_LEFT_TO_CALLER.set(false);
        wipe();
    }
}

/// Runs `work` in its own frame below the caller's, which is where [`wipe`] will have its frame.
#[inline(never)]
fn apart<T>(work: impl FnOnce() -> T) -> T {
    work()
}

#[inline(never)]
fn wipe() {
    // Use `u64` instead of bytes, because each element is a separate write that the compiler must not merge.
    let mut room = [0u64; DEPTH_BYTES / size_of::<u64>()];
    room.zeroize();
    black_box(&room);
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_work_is_done_once_and_its_result_is_given() {
        let mut times = 0;
        let done = wiped_after(|| {
            times += 1;
            vec![7; 3]
        });
        assert_eq!((times, done), (1, vec![7; 3]));
    }

    #[test]
    fn the_outermost_wipes_also_after_a_panic() {
        let left = wiped_after(|| wiped_after(|| IS_LEFT_TO_CALLER.get()));
        assert!(left && !IS_LEFT_TO_CALLER.get());
        let broken = std::panic::catch_unwind(|| wiped_after(|| panic!("deliberate panic")));
        assert!(broken.is_err() && !IS_LEFT_TO_CALLER.get());
    }
}
