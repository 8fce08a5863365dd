//! The functions that the console's `verifier.js` calls. The module imports nothing, so it can reach neither
//! the network nor the page. The script copies each file into the buffer that `reserve` returns, calls
//! `check`, and reads the JSON at `statement`. It uses an instance only once.
// Exporting a function by name counts as unsafe. There is no unsafe block.
#![allow(unsafe_code)]

use std::cell::RefCell;
use std::ptr;

use crate::submission::{FILE_BYTES_MAX, Submission};

thread_local! {
    static SUBMISSION: RefCell<Submission> = RefCell::default();
    static STATEMENT: RefCell<String> = RefCell::default();
}

/// Returns a buffer of `length` bytes for a file, or null if the slot or the length is invalid.
#[unsafe(no_mangle)]
extern "C" fn reserve(slot: u32, length: usize) -> *mut u8 {
    if length > FILE_BYTES_MAX {
        return ptr::null_mut();
    }
    SUBMISSION.with_borrow_mut(|submission| {
        let buffer = match slot {
            0 => &mut submission.evidence,
            1 => &mut submission.policy,
            2 => submission.ticket.get_or_insert_default(),
            3 => submission.nonce.get_or_insert_default(),
            4 => submission.annex.get_or_insert_default(),
            _ => return ptr::null_mut(),
        };
        buffer.resize(length, 0);
        buffer.as_mut_ptr()
    })
}

/// Verifies the files, and returns the length of the statement. A negative distance requires none.
#[unsafe(no_mangle)]
extern "C" fn check(require_purged: u32, require_complete: u32, within_km: i32) -> usize {
    let submission = Submission {
        require_purged: require_purged != 0,
        require_complete: require_complete != 0,
        within_km: u64::try_from(within_km).ok(),
        ..SUBMISSION.take()
    };
    STATEMENT.set(submission.check().to_string());
    STATEMENT.with_borrow(String::len)
}

/// Returns the address of the last statement.
#[unsafe(no_mangle)]
extern "C" fn statement() -> *const u8 {
    STATEMENT.with_borrow(|statement| statement.as_ptr())
}
