//! What may and what must be readable when an erasure is cancelled.

use eunoe_sim::history::{Outcome, Refusal, Step, TailEnd, TailEvent, TailStart, Target};
use eunoe_sim::oracle::Kind;

use super::builder::{ANNA, BERT, CHAT, Log, TENANT, ack, cancelled, erasure, row, text};

const ANNA_OF_TENANT: Target = Target::Person(TENANT, ANNA);

/// A message, and an erasure that is in effect from tick 20.
fn erased(target: Target) -> Log {
    let log = Log::support().append((2, 5), 1, ack(1));
    log.erase((10, 20), target, Step::Fenced)
}

#[test]
fn data_is_readable_after_a_cancellation_but_not_before() {
    for target in [ANNA_OF_TENANT, Target::Chat(CHAT), Target::Tenant(TENANT)] {
        let log = || erased(target).cancel((30, 40), cancelled());
        log().read((21, 29), &[1]).violates(Kind::ShownAfterFence);
        log().read((21, 29), &[0]).read((41, 42), &[1]).is_valid();
        // During the cancellation, either result is valid.
        log().read((21, 30), &[1]).is_valid();
        log().read((31, 32), &[0]).read((33, 34), &[1]).is_valid();
        log().read((41, 42), &[0]).violates(Kind::ErasedWithoutReason);
        log().read((40, 42), &[0]).is_valid();
        // After the cancellation, the conversation stays available.
        log().read((41, 42), &[1]).append((43, 44), 2, ack(2)).is_valid();
        log()
            .append((41, 42), 2, Outcome::Refused(Refusal::Erased))
            .violates(Kind::RefusedWithoutReason);
        log()
            .append((21, 22), 2, ack(2))
            .violates(Kind::AcceptedAfterFence);
    }
}

#[test]
fn a_lost_response_leaves_a_cancellation_undetermined() {
    let log = || erased(Target::Chat(CHAT)).cancel((30, 40), Outcome::Unknown);
    log().read((41, 42), &[1]).is_valid();
    log().read((41, 42), &[0]).is_valid();
    log().read((41, 42), &[1]).read((43, 44), &[0]).is_valid();
    log().read((21, 29), &[1]).violates(Kind::ShownAfterFence);
    let seen = log().get_erasure((50, 51), erasure(1, Step::Cancelled));
    seen.read((52, 53), &[0]).violates(Kind::ErasedWithoutReason);
    let refused = erased(Target::Chat(CHAT)).cancel((30, 40), Outcome::Refused(Refusal::TooLate));
    refused.read((41, 42), &[1]).violates(Kind::ShownAfterFence);
    let some = erased(Target::Tenant(TENANT)).cancel((30, 40), Outcome::Unknown);
    let some = some.get_erasure((41, 42), erasure(1, Step::Cancelling));
    some.read((43, 44), &[0]).is_valid();
}

#[test]
fn cancelling_one_erasure_does_not_affect_the_others() {
    // The person's erasure covers a separate key, whatever happens to the conversation's erasure.
    let both = |first, second| {
        let log = erased(first).erase_as((22, 24), second, erasure(2, Step::Fenced));
        log.cancel((30, 40), cancelled())
    };
    both(Target::Chat(CHAT), ANNA_OF_TENANT)
        .read((41, 42), &[1])
        .violates(Kind::ShownAfterFence);
    // The first erasure keeps its key. The second covers a later person with the same name, so the first
    // Anna's data is reinstated.
    both(ANNA_OF_TENANT, ANNA_OF_TENANT)
        .read((41, 42), &[1])
        .is_valid();
    both(ANNA_OF_TENANT, ANNA_OF_TENANT)
        .read((25, 29), &[1])
        .violates(Kind::ShownAfterFence);
    // An erasure after the cancellation covers every person with that name.
    let later = erased(ANNA_OF_TENANT).cancel((30, 40), cancelled());
    let later = later.erase_as((41, 44), ANNA_OF_TENANT, erasure(2, Step::Fenced));
    later.clone().read((45, 46), &[1]).violates(Kind::ShownAfterFence);
    later.read((45, 46), &[0]).is_valid();
    let other = erased(ANNA_OF_TENANT).cancel((30, 40), cancelled());
    let other = other.erase_as((41, 44), Target::Person(TENANT, BERT), erasure(2, Step::Fenced));
    other.read((45, 46), &[1]).is_valid();
}

#[test]
fn a_cancellation_must_be_requested_and_is_final() {
    let log = || erased(Target::Chat(CHAT)).cancel((30, 40), cancelled());
    log()
        .get_erasure((22, 23), erasure(1, Step::Fenced))
        .get_erasure((41, 42), erasure(1, Step::Cancelled))
        .is_valid();
    erased(Target::Chat(CHAT))
        .get_erasure((41, 42), erasure(1, Step::Cancelled))
        .violates(Kind::ErasureState);
    for step in [Step::Cancelling, Step::Fenced, Step::Rekeyed, Step::Destroyed] {
        log()
            .get_erasure((41, 42), erasure(1, step))
            .violates(Kind::ErasureState);
    }
    // An erasure is either cancelled or re-keyed, never both.
    log()
        .get_erasure((22, 23), erasure(1, Step::Rekeyed))
        .violates(Kind::ErasureState);
    log()
        .cancel((41, 42), Outcome::Refused(Refusal::TooLate))
        .violates(Kind::ErasureState);
    log().cancel((41, 42), cancelled()).is_valid();
    erased(Target::Chat(CHAT))
        .cancel(
            (30, 40),
            Outcome::Ok(eunoe_sim::history::Reply::Erasure(erasure(1, Step::Fenced))),
        )
        .violates(Kind::ErasureState);
}

#[test]
fn a_tail_does_not_report_a_cancelled_erasure() {
    let log = || erased(Target::Chat(CHAT)).cancel((30, 40), cancelled());
    let start = TailStart::Position { seq: 0, issued: 6 };
    let events = [(52, TailEvent::Message(row(1, text(1))))];
    log().tail(50, start, &events, None).is_valid();
    log()
        .tail(50, start, &[(51, TailEvent::Erased)], None)
        .violates(Kind::TailEnd);
    log()
        .tail(50, start, &events, Some((60, TailEnd::Reset)))
        .violates(Kind::TailEnd);
    log()
        .tail(25, start, &events, None)
        .violates(Kind::ErasureNotReported);
}
