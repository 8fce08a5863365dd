//! Each violation of FENCED and of the erasure states, paired with a nearly identical valid history.

use eunoe_sim::history::{Erasure, Outcome, Page, Refusal, Step, TailEvent, TailStart, Target};
use eunoe_sim::oracle::Kind;

use super::builder::{ANNA, BERT, CHAT, Log, TENANT, ack, erasure, row, rows, text};

const ANNA_OF_TENANT: Target = Target::Person(TENANT, ANNA);

fn one() -> Log {
    Log::support().append((2, 5), 1, ack(1))
}

#[test]
fn a_later_read_shows_nothing_of_a_person_a_conversation_or_a_tenant() {
    for target in [ANNA_OF_TENANT, Target::Chat(CHAT), Target::Tenant(TENANT)] {
        let fenced = || one().erase((10, 20), target, Step::Fenced);
        fenced().read((21, 25), &[1]).violates(Kind::ShownAfterFence);
        fenced().read((20, 25), &[1]).is_valid();
        fenced().read((21, 25), &[0]).is_valid();
        fenced().read((11, 12), &[0]).is_valid();
        fenced().read((8, 9), &[0]).violates(Kind::ErasedWithoutReason);
    }
    let requested = || one().erase((10, 20), Target::Tenant(TENANT), Step::Requested);
    requested().read((21, 25), &[1]).is_valid();
    requested()
        .get_erasure((30, 31), erasure(1, Step::Fenced))
        .read((32, 33), &[1])
        .violates(Kind::ShownAfterFence);
}

#[test]
fn other_peoples_content_stays_readable() {
    let peers = || {
        let log = Log::peers().body((2, 3), ANNA, 1, 1, ack(1));
        let log = log.body((4, 5), BERT, 2, 2, ack(2));
        log.erase((10, 20), ANNA_OF_TENANT, Step::Fenced)
    };
    peers().read((21, 25), &[0, 2]).is_valid();
    peers().read((21, 25), &[1, 2]).violates(Kind::ShownAfterFence);
    peers()
        .read((21, 25), &[0, 0])
        .violates(Kind::ErasedWithoutReason);
    // Anna returns as a new person under the same name.
    let returned = || peers().body((21, 22), ANNA, 3, 3, ack(3));
    returned().read((23, 25), &[0, 2, 3]).is_valid();
    returned()
        .read((23, 25), &[0, 2, 0])
        .violates(Kind::ErasedWithoutReason);
    // A message written during her erasure may belong to either person.
    let between = || peers().body((15, 22), ANNA, 3, 3, ack(3));
    between().read((23, 25), &[0, 2, 3]).is_valid();
    between().read((23, 25), &[0, 2, 0]).is_valid();
}

#[test]
fn a_second_visitor_owns_their_messages_in_a_support_conversation() {
    let erased = || {
        let log = one().body((6, 7), BERT, 2, 2, ack(2));
        log.erase((10, 20), Target::Person(TENANT, BERT), Step::Fenced)
    };
    erased().read((21, 25), &[1, 0]).is_valid();
    erased().read((21, 25), &[1, 2]).violates(Kind::ShownAfterFence);
    erased()
        .read((21, 25), &[0, 0])
        .violates(Kind::ErasedWithoutReason);
}

#[test]
fn a_fenced_author_is_not_named() {
    let named = |started| {
        let mut rows = rows(&[0]);
        rows[0].author = Some(ANNA);
        let page = Page {
            from: 1,
            rows,
            end: true,
        };
        let log = Log::peers().append((2, 5), 1, ack(1));
        log.erase((10, 20), ANNA_OF_TENANT, Step::Fenced)
            .page((started, 30), page)
    };
    named(21).violates(Kind::ShownAfterFence);
    named(20).is_valid();
}

#[test]
fn a_tail_started_after_a_fence_shows_no_fenced_content() {
    let delivered = |at, tail| {
        let fenced = one().erase((10, 20), Target::Chat(CHAT), Step::Fenced);
        fenced.tail(
            tail,
            TailStart::After(0),
            &[(at, TailEvent::Message(row(1, text(1))))],
            None,
        )
    };
    delivered(30, 21).violates(Kind::ShownAfterFence);
    // The message may have been in flight since before the fence.
    delivered(30, 19).is_valid();
}

#[test]
fn an_erased_conversation_accepts_no_messages() {
    for target in [ANNA_OF_TENANT, Target::Chat(CHAT)] {
        let fenced = || one().erase((10, 20), target, Step::Fenced);
        fenced()
            .append((21, 22), 2, ack(2))
            .violates(Kind::AcceptedAfterFence);
        fenced().append((20, 22), 2, ack(2)).is_valid();
        fenced()
            .append((21, 22), 2, Outcome::Refused(Refusal::Erased))
            .is_valid();
    }
    one()
        .append((21, 22), 2, Outcome::Refused(Refusal::Erased))
        .violates(Kind::RefusedWithoutReason);
    let refused_early = one().append((8, 9), 2, Outcome::Refused(Refusal::Erased));
    refused_early
        .erase((10, 20), ANNA_OF_TENANT, Step::Fenced)
        .violates(Kind::RefusedWithoutReason);
}

#[test]
fn erased_content_does_not_reappear() {
    // No client has received FENCED yet.
    let requested = || {
        let log = one();
        let mut log = log.erase((10, 90), Target::Chat(CHAT), Step::Fenced);
        let erase = log.0.calls().len() - 1;
        log.0.calls_mut()[erase].outcome = Outcome::Unknown;
        log
    };
    requested()
        .read((11, 12), &[0])
        .read((13, 14), &[1])
        .violates(Kind::Restored);
    requested().read((11, 13), &[0]).read((13, 14), &[1]).is_valid();
    requested()
        .append((11, 12), 2, Outcome::Refused(Refusal::Erased))
        .read((13, 14), &[1])
        .violates(Kind::Restored);
}

#[test]
fn erasure_states_only_advance() {
    let log = |first: Erasure, second: Erasure| {
        let requested = one().erase((10, 20), Target::Chat(CHAT), Step::Fenced);
        requested
            .get_erasure((21, 22), first)
            .get_erasure((23, 24), second)
    };
    let at = |step| erasure(1, step);
    log(at(Step::Rekeyed), at(Step::Destroyed)).is_valid();
    log(at(Step::Rekeyed), at(Step::Rekeyed)).is_valid();
    log(at(Step::Rekeyed), at(Step::Fenced)).violates(Kind::ErasureState);
    log(at(Step::Destroyed), at(Step::DestroyedByThreshold)).violates(Kind::ErasureState);
    let later = Erasure {
        rekeyed: Some(7),
        ..at(Step::Destroyed)
    };
    log(at(Step::Rekeyed), later).violates(Kind::ErasureState);
    let never_rekeyed = Erasure {
        rekeyed: None,
        ..at(Step::Destroyed)
    };
    log(at(Step::Fenced), never_rekeyed).violates(Kind::ErasureState);
    let awaited = Erasure {
        missing: 1,
        ..at(Step::Destroyed)
    };
    log(at(Step::Fenced), awaited).violates(Kind::ErasureState);
    // On the same tick either may be the earlier.
    let requested = one().erase((10, 20), Target::Chat(CHAT), Step::Fenced);
    requested
        .get_erasure((21, 23), at(Step::Rekeyed))
        .get_erasure((23, 24), at(Step::Fenced))
        .is_valid();
    one()
        .erase((10, 20), Target::Chat(CHAT), Step::Requested)
        .violates(Kind::ErasureState);
}
