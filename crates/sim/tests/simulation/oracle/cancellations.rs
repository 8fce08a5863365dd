//! What may and what must be readable when an erasure is cancelled.

use eunoe_sim::history::{Outcome, Refusal, Step, TailEnd, TailEvent, TailStart, Target};
use eunoe_sim::oracle::Kind;

use super::builder::{ANNA, BERT, CHAT, Log, TENANT, ack, back, erasure, row, text};

const ANNA_OF_TENANT: Target = Target::Person(TENANT, ANNA);

/// A message, and an erasure that is in effect from tick 20.
fn erased(target: Target) -> Log {
    let log = Log::support().append((2, 5), 1, ack(1));
    log.erase((10, 20), target, Step::Fenced)
}

#[test]
fn what_was_taken_back_is_readable_and_was_not_before() {
    for target in [ANNA_OF_TENANT, Target::Chat(CHAT), Target::Tenant(TENANT)] {
        let log = || erased(target).take_back((30, 40), back());
        log().read((21, 29), &[1]).violates(Kind::ShownAfterFence);
        log().read((21, 29), &[0]).read((41, 42), &[1]).is_right();
        // During the cancellation, either result is valid.
        log().read((21, 30), &[1]).is_right();
        log().read((31, 32), &[0]).read((33, 34), &[1]).is_right();
        log().read((41, 42), &[0]).violates(Kind::ErasedWithoutReason);
        log().read((40, 42), &[0]).is_right();
        // After the cancellation, the conversation stays available.
        log().read((41, 42), &[1]).append((43, 44), 2, ack(2)).is_right();
        log()
            .append((41, 42), 2, Outcome::Refused(Refusal::Erased))
            .violates(Kind::RefusedWithoutReason);
        log()
            .append((21, 22), 2, ack(2))
            .violates(Kind::AcceptedAfterFence);
    }
}

#[test]
fn an_answer_that_got_lost_leaves_open_whether_it_was_taken_back() {
    let log = || erased(Target::Chat(CHAT)).take_back((30, 40), Outcome::Unknown);
    log().read((41, 42), &[1]).is_right();
    log().read((41, 42), &[0]).is_right();
    log().read((41, 42), &[1]).read((43, 44), &[0]).is_right();
    log().read((21, 29), &[1]).violates(Kind::ShownAfterFence);
    let seen = log().look((50, 51), erasure(1, Step::TakenBack));
    seen.read((52, 53), &[0]).violates(Kind::ErasedWithoutReason);
    let refused = erased(Target::Chat(CHAT)).take_back((30, 40), Outcome::Refused(Refusal::TooLate));
    refused.read((41, 42), &[1]).violates(Kind::ShownAfterFence);
    let some = erased(Target::Tenant(TENANT)).take_back((30, 40), Outcome::Unknown);
    let some = some.look((41, 42), erasure(1, Step::Returning));
    some.read((43, 44), &[0]).is_right();
}

#[test]
fn one_erasure_that_is_taken_back_leaves_the_others() {
    // The person's erasure covers a separate key, whatever happens to the conversation's erasure.
    let both = |first, second| {
        let log = erased(first).erase_as((22, 24), second, erasure(2, Step::Fenced));
        log.take_back((30, 40), back())
    };
    both(Target::Chat(CHAT), ANNA_OF_TENANT)
        .read((41, 42), &[1])
        .violates(Kind::ShownAfterFence);
    // The first erasure keeps its key. The second covers a later person with the same name, so the first
    // Anna's data is reinstated.
    both(ANNA_OF_TENANT, ANNA_OF_TENANT)
        .read((41, 42), &[1])
        .is_right();
    both(ANNA_OF_TENANT, ANNA_OF_TENANT)
        .read((25, 29), &[1])
        .violates(Kind::ShownAfterFence);
    // An erasure after the cancellation covers every person with that name.
    let later = erased(ANNA_OF_TENANT).take_back((30, 40), back());
    let later = later.erase_as((41, 44), ANNA_OF_TENANT, erasure(2, Step::Fenced));
    later.clone().read((45, 46), &[1]).violates(Kind::ShownAfterFence);
    later.read((45, 46), &[0]).is_right();
    let other = erased(ANNA_OF_TENANT).take_back((30, 40), back());
    let other = other.erase_as((41, 44), Target::Person(TENANT, BERT), erasure(2, Step::Fenced));
    other.read((45, 46), &[1]).is_right();
}

#[test]
fn nothing_comes_back_that_nobody_took_back() {
    let log = || erased(Target::Chat(CHAT)).take_back((30, 40), back());
    log()
        .look((22, 23), erasure(1, Step::Fenced))
        .look((41, 42), erasure(1, Step::TakenBack))
        .is_right();
    erased(Target::Chat(CHAT))
        .look((41, 42), erasure(1, Step::TakenBack))
        .violates(Kind::Ladder);
    for step in [Step::Returning, Step::Fenced, Step::Rekeyed, Step::Destroyed] {
        log().look((41, 42), erasure(1, step)).violates(Kind::Ladder);
    }
    // An erasure is either cancelled or re-keyed, never both.
    log()
        .look((22, 23), erasure(1, Step::Rekeyed))
        .violates(Kind::Ladder);
    log()
        .take_back((41, 42), Outcome::Refused(Refusal::TooLate))
        .violates(Kind::Ladder);
    log().take_back((41, 42), back()).is_right();
    erased(Target::Chat(CHAT))
        .take_back(
            (30, 40),
            Outcome::Ok(eunoe_sim::history::Reply::Erasure(erasure(1, Step::Fenced))),
        )
        .violates(Kind::Ladder);
}

#[test]
fn a_tail_is_not_told_of_what_was_taken_back() {
    let log = || erased(Target::Chat(CHAT)).take_back((30, 40), back());
    let start = TailStart::Position { seq: 0, given: 6 };
    let told = [(52, TailEvent::Message(row(1, text(1))))];
    log().tail(50, start, &told, None).is_right();
    log()
        .tail(50, start, &[(51, TailEvent::Erased)], None)
        .violates(Kind::TailEnd);
    log()
        .tail(50, start, &told, Some((60, TailEnd::Reset)))
        .violates(Kind::TailEnd);
    log().tail(25, start, &told, None).violates(Kind::ErasureUntold);
}
