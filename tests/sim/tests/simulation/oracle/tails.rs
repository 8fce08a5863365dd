//! Each tail violation, paired with a nearly identical valid tail.

use eunoe_sim::history::{Chat, Outcome, Profile, Reply, Step, TailEnd, TailEvent, TailStart, Target, Tick};
use eunoe_sim::oracle::Kind;

use super::builder::{ANNA, BERT, CHAT, Log, TENANT, ack, erasure, row, text};

/// Three messages by tick 7.
fn three() -> Log {
    (1..=3).fold(Log::support(), |log, number| {
        let at = 2 * Tick::from(number);
        log.append((at, at + 1), number, ack(u64::from(number)))
    })
}

fn messages(at: Tick, numbers: &[u32]) -> Vec<(Tick, TailEvent)> {
    let event = |number: &u32| TailEvent::Message(row(u64::from(*number), text(*number)));
    (at..).zip(numbers.iter().map(event)).collect()
}

#[test]
fn a_tail_delivers_each_message_once_and_in_order() {
    let from = |start, numbers: &[u32]| three().tail(10, start, &messages(11, numbers), None);
    from(TailStart::After(0), &[1, 2, 3]).is_valid();
    from(TailStart::After(0), &[]).is_valid();
    from(TailStart::After(1), &[2, 3]).is_valid();
    from(TailStart::After(0), &[1, 3]).violates(Kind::TailOrder);
    from(TailStart::After(0), &[1, 1]).violates(Kind::TailOrder);
    from(TailStart::After(0), &[2, 1]).violates(Kind::TailOrder);
    from(TailStart::After(0), &[2, 3]).violates(Kind::TailOrder);
}

#[test]
fn a_tail_from_an_ack_position_starts_after_it() {
    let position = TailStart::Position { seq: 2, issued: 5 };
    let from = |numbers: &[u32]| three().tail(10, position, &messages(11, numbers), None);
    from(&[3]).is_valid();
    from(&[2, 3]).violates(Kind::TailOrder);
}

#[test]
fn a_tail_from_now_starts_after_acknowledged_messages() {
    let now = |at, numbers: &[u32]| three().tail(at, TailStart::Now, &messages(11, numbers), None);
    now(6, &[3]).is_valid();
    now(6, &[2, 3]).violates(Kind::TailOrder);
    // The third message was appended after the tail was accepted.
    let fourth = || three().append((20, 21), 4, ack(4));
    let at = |at, numbers: &[u32]| fourth().tail(at, TailStart::Now, &messages(22, numbers), None);
    at(5, &[3, 4]).is_valid();
    at(5, &[4]).violates(Kind::TailOrder);
    at(6, &[4]).is_valid();
}

#[test]
fn a_tail_shows_what_reads_show() {
    let differing = [(11, TailEvent::Message(row(1, text(2))))];
    three()
        .tail(10, TailStart::After(0), &differing, None)
        .violates(Kind::PositionConflict);
    // A message delivered by a tail counts as seen.
    let log = Log::support().append((2, 90), 1, ack(1));
    let delivered = log.tail(3, TailStart::After(0), &messages(10, &[1]), None);
    delivered.clone().read((10, 20), &[]).is_valid();
    delivered.read((11, 20), &[]).violates(Kind::AcknowledgedLost);
}

#[test]
fn a_tail_ends_with_a_reason() {
    let all = messages(11, &[1, 2, 3]);
    let closed: Vec<_> = all.iter().copied().chain([(20, TailEvent::Closed)]).collect();
    let completed = Some((21, TailEnd::Completed));
    let start = TailStart::After(0);
    let close = |span| three().close(span, Outcome::Ok(Reply::Closed));
    close((9, 10)).tail(10, start, &closed, completed).is_valid();
    three()
        .tail(10, start, &closed, completed)
        .violates(Kind::TailEnd);
    close((21, 22))
        .tail(10, start, &closed, completed)
        .violates(Kind::TailEnd);
    three().tail(10, start, &all, completed).violates(Kind::TailEnd);
    three()
        .tail(10, start, &all, Some((20, TailEnd::Broken)))
        .is_valid();
    // The close event must come after all messages.
    let early: Vec<_> = messages(11, &[1, 2])
        .into_iter()
        .chain([(20, TailEvent::Closed)])
        .collect();
    close((9, 10))
        .tail(10, start, &early, completed)
        .violates(Kind::TailOrder);
    let reopened: Vec<_> = [(11, TailEvent::Closed)]
        .into_iter()
        .chain(messages(12, &[1]))
        .collect();
    assert!(
        close((9, 10))
            .tail(10, start, &reopened, None)
            .found()
            .contains(&Kind::TailOrder)
    );
}

#[test]
fn only_an_erasure_resets_a_tail_and_missed_ones_are_reported() {
    let fenced = |span| three().erase(span, Target::Chat(CHAT), Step::Fenced);
    let reset = Some((20, TailEnd::Reset));
    let start = TailStart::After(3);
    fenced((15, 16)).tail(10, start, &[], reset).is_valid();
    fenced((21, 22))
        .tail(10, start, &[], reset)
        .violates(Kind::TailEnd);
    three().tail(10, start, &[], reset).violates(Kind::TailEnd);

    let delivered = [
        (41, TailEvent::Erased),
        (
            42,
            TailEvent::Message(row(3, super::builder::rows(&[0])[0].content)),
        ),
    ];
    let resumed = |issued, events: &[_]| {
        let start = TailStart::Position { seq: 2, issued };
        fenced((15, 16)).tail(40, start, events, None)
    };
    resumed(10, &delivered).is_valid();
    resumed(10, &delivered[1..]).violates(Kind::ErasureNotReported);
    resumed(15, &delivered[1..]).is_valid();
    resumed(10, &[]).is_valid();
    let without_erasure = TailStart::Position { seq: 2, issued: 8 };
    three()
        .tail(40, without_erasure, &delivered[..1], None)
        .violates(Kind::TailEnd);
}

#[test]
fn a_tail_need_not_report_the_erasure_of_a_later_person_of_that_name() {
    let anna = Target::Person(TENANT, ANNA);
    let again = || erasure(2, Step::Fenced);
    let read = [(
        41,
        TailEvent::Message(row(3, super::builder::rows(&[0])[0].content)),
    )];
    let resumed = |log: Log, issued| {
        let start = TailStart::Position { seq: 2, issued };
        log.tail(40, start, &read, None)
    };
    // The conversation was erased with the first Anna. The second erasure covers a later person with her
    // name.
    let twice = || {
        let log = three().erase((15, 16), anna, Step::Fenced);
        log.erase_as((30, 31), anna, again())
    };
    resumed(twice(), 10).violates(Kind::ErasureNotReported);
    resumed(twice(), 14).violates(Kind::ErasureNotReported);
    resumed(twice(), 20).is_valid();
    // The same applies if she was erased with her tenant.
    let log = three().erase((15, 16), Target::Tenant(TENANT), Step::Fenced);
    resumed(log.erase_as((30, 31), anna, again()), 20).is_valid();
    // The outcome of the first erasure is unknown.
    let mut perhaps = twice();
    let first = perhaps.0.calls().len() - 2;
    perhaps.0.calls_mut()[first].outcome = Outcome::Unknown;
    resumed(perhaps.clone(), 20).is_valid();
    resumed(perhaps, 10).violates(Kind::ErasureNotReported);
    // Erasing another conversation or another person does not affect this conversation.
    for other in [Target::Chat(Chat(2)), Target::Person(TENANT, BERT)] {
        let log = three().erase((15, 16), other, Step::Fenced);
        resumed(log.erase_as((30, 31), anna, again()), 20).violates(Kind::ErasureNotReported);
    }
    // This conversation belongs to the second Anna.
    let log = Log::default().erase((0, 1), anna, Step::Fenced);
    let log = log.create((2, 3), Profile::Support(ANNA));
    let log = (1..=3).fold(log, |log, number| {
        let at = 2 + 2 * Tick::from(number);
        log.append((at, at + 1), number, ack(u64::from(number)))
    });
    resumed(log.erase_as((30, 31), anna, again()), 20).violates(Kind::ErasureNotReported);
}
