//! Sequences that hundreds of seeds may not contain, each with what makes it hard.

use super::ops::By::{Dpo, Person, Platform};
use super::ops::Op::*;
use super::ops::Outcome::Withdrawn;
use super::ops::Purpose::{Offers, Scoring, Support};
use super::ops::Wait::Month;
use super::ops::{Chat, Op, Purpose, Step, Who};

fn chat(who: Who, purpose: Purpose) -> Op {
    Write(Chat::of(who, purpose, true))
}

/// Returns each sequence twice, because random ids order some of the work.
pub(super) fn sequences() -> Vec<Vec<Step>> {
    let all: &[&[Step]] = &[
        // A restriction is lifted under the fence, and a hold then restricts the person again.
        &[
            (Platform, chat(0, Support)),
            (Dpo, Hold(0)),
            (Person, Restrict(0)),
            (Person, Erase(0, Month)),
            (Dpo, Release(0)),
            (Platform, chat(0, Support)),
            (Dpo, Lift(0)),
            (Platform, Hold(0)),
        ],
        // Two keys of a visitor's reference come back together, and one has missed the person's consent.
        &[
            (Platform, chat(1, Support)),
            (Person, Object(1, Offers)),
            (
                Platform,
                Link {
                    visitor: 1,
                    person: 0,
                },
            ),
            (Person, Erase(0, Month)),
            (Person, Consent(0)),
            (Platform, chat(0, Offers)),
            (Platform, chat(1, Support)),
            (Platform, Erase(1, Month)),
        ],
        // A hold defers two erasures of one reference. The later one still covers the earlier key.
        &[
            (Platform, chat(1, Support)),
            (Dpo, Erase(1, Month)),
            (Dpo, Consent(1)),
            (Platform, Erase(1, Month)),
            (Person, Hold(1)),
            (Platform, Cancel(1)),
        ],
        // Likewise, after a third key.
        &[
            (Platform, chat(1, Support)),
            (Dpo, Erase(1, Month)),
            (Dpo, Consent(1)),
            (Platform, Erase(1, Month)),
            (Dpo, Start(1, false)),
            (Person, Hold(1)),
            (Platform, Cancel(1)),
        ],
        // Both start after the release, although the earlier one needed a decision.
        &[
            (Platform, chat(2, Support)),
            (Platform, Erase(2, Month)),
            (Platform, Consent(2)),
            (Person, Erase(2, Month)),
            (Platform, Hold(2)),
            (Platform, Release(0)),
        ],
        // A later erasure, which has not fenced the hold's target, keeps the earlier one from being cancelled.
        &[
            (Platform, chat(2, Support)),
            (
                Dpo,
                Link {
                    visitor: 2,
                    person: 1,
                },
            ),
            (Dpo, Erase(1, Month)),
            (Person, Consent(1)),
            (Person, Erase(1, Month)),
            (Platform, Hold(2)),
        ],
        // A withdrawn objection does not undo a completion under the reused reference.
        &[
            (Platform, chat(2, Support)),
            (Dpo, Complete(2, Scoring)),
            (Dpo, Resume(2, Scoring)),
            (Person, Erase(2, Month)),
            (Person, Object(2, Scoring)),
            (Person, Consent(2)),
            (Dpo, Complete(2, Scoring)),
            (Dpo, Close(0, Withdrawn)),
            (Person, Cancel(0)),
        ],
        // A visitor's two keys come back, and only they follow the person's completion.
        &[
            (Platform, chat(1, Support)),
            (Person, Erase(1, Month)),
            (Platform, chat(1, Support)),
            (
                Person,
                Link {
                    visitor: 1,
                    person: 0,
                },
            ),
            (Platform, Cancel(0)),
            (Dpo, Erase(1, Month)),
            (Dpo, Complete(0, Support)),
            (Dpo, chat(1, Support)),
        ],
        // A withdrawal that is repeated under the fence is later than the consent in between.
        &[
            (Platform, chat(3, Support)),
            (
                Platform,
                Link {
                    visitor: 3,
                    person: 0,
                },
            ),
            (Platform, Erase(0, Month)),
            (Platform, Withdraw(3)),
            (Person, Consent(0)),
            (Dpo, Withdraw(3)),
            (Dpo, Cancel(0)),
        ],
        // A visitor whose erasure a second caller has joined comes back only with their person.
        &[
            (Platform, chat(2, Support)),
            (
                Platform,
                Link {
                    visitor: 2,
                    person: 0,
                },
            ),
            (Dpo, Erase(2, Month)),
            (Person, Erase(2, Month)),
            (Person, chat(2, Support)),
            (Person, Erase(0, Month)),
            (Dpo, Hold(2)),
        ],
        // A person's two keys come back and join a visitor, as after a link, which shares no completion.
        &[
            (Platform, chat(2, Support)),
            (Platform, Erase(2, Month)),
            (Dpo, chat(2, Support)),
            (Dpo, Cancel(0)),
            (Dpo, Erase(2, Month)),
            (Dpo, Consent(2)),
            (
                Dpo,
                Link {
                    visitor: 2,
                    person: 0,
                },
            ),
            (Person, Complete(2, Support)),
        ],
        // A reconciliation that is repeated after its join does not apply a withdrawal again.
        &[
            (Platform, Consent(0)),
            (Platform, Consent(1)),
            (Person, Erase(0, Month)),
            (Person, Erase(1, Month)),
            (Person, Withdraw(0)),
            (Person, Withdraw(1)),
            (Person, Consent(0)),
            (Person, Consent(1)),
            (Platform, chat(0, Offers)),
            (Platform, chat(1, Offers)),
        ],
    ];
    all.iter().flat_map(|it| [it.to_vec(), it.to_vec()]).collect()
}
