//! Leaves out what a retention rule has already expired.

use eunoe_client::policy_types::Retention;
use eunoe_types::limits::RETENTION_DAYS_DEFAULT;

use crate::chat::{Chat, Millis};
use crate::place::{Malformed, malformed};

const DAY_MILLIS: Millis = 24 * 3_600 * 1_000;

/// The periods of a retention class.
#[derive(Clone, Copy)]
pub(super) struct Rule {
    message_days: u32,
    closed_days: Option<u32>,
    /// Whether someone has set it.
    is_chosen: bool,
}

/// What a rule removed from a conversation.
#[derive(Debug, PartialEq, Eq)]
pub(super) struct Expired {
    pub(super) messages: usize,
    /// Whether the conversation must not be created.
    pub(super) is_whole: bool,
}

impl Rule {
    /// What applies to a class without a rule.
    pub(super) const DEFAULT: Self = Self {
        message_days: RETENTION_DAYS_DEFAULT,
        closed_days: Some(RETENTION_DAYS_DEFAULT),
        is_chosen: false,
    };

    /// Finds the rule of a class. An empty name is the default class.
    pub(super) fn of(retentions: &[Retention], class: &str) -> Option<Self> {
        let class = if class.is_empty() { "default" } else { class };
        let Some(retention) = retentions.iter().find(|rule| rule.retention_class == class) else {
            return (class == "default").then_some(Self::DEFAULT);
        };
        Some(match retention.version {
            0 => Self::DEFAULT,
            _ => Self {
                message_days: retention.message_days,
                closed_days: retention.closed_days,
                is_chosen: true,
            },
        })
    }

    /// Refuses a conversation that would lose something to a period that nobody chose.
    pub(super) fn refuse_default_loss(self, mut chat: Chat, now: Millis) -> Result<(), Malformed> {
        if self.is_chosen
            || self.apply(&mut chat, now)
                == (Expired {
                    messages: 0,
                    is_whole: false,
                })
        {
            return Ok(());
        }
        let problem = format!(
            "is more than {RETENTION_DAYS_DEFAULT} days ago, and would be left out because its class has no retention \
             rule: let a dpo set one with `eunoe retention put`"
        );
        Err(malformed("time", problem))
    }

    /// Removes the expired turns.
    pub(super) fn apply(self, chat: &mut Chat, now: Millis) -> Expired {
        let is_over = |start: Millis, days: u32| start + Millis::from(days) * DAY_MILLIS <= now;
        let closing = chat.closed_at.zip(self.closed_days);
        let is_erased = closing.is_some_and(|(time, days)| is_over(time, days));
        let messages = chat.remove_turns(|turn| {
            let end_of_day = turn.time.map(|time| (time / DAY_MILLIS + 1) * DAY_MILLIS);
            is_erased || end_of_day.is_some_and(|end| is_over(end, self.message_days))
        });
        Expired {
            messages,
            is_whole: is_erased || (messages > 0 && chat.turns.is_empty()),
        }
    }
}

#[cfg(test)]
mod tests {
    use eunoe_client::types::ParticipantKind;

    use super::*;
    use crate::chat::Turn;
    use crate::place::Place;

    #[test]
    fn messages_expire_from_the_end_of_their_day_and_closed_conversations_from_closing() {
        let rule = Rule {
            message_days: 2,
            closed_days: Some(1),
            is_chosen: true,
        };
        for (is_closed, now, messages, is_whole) in [
            (false, 3 * DAY_MILLIS - 1, 0, false),
            (false, 3 * DAY_MILLIS, 1, false),
            (false, 4 * DAY_MILLIS, 2, true),
            (true, 2 * DAY_MILLIS - 1, 0, false),
            (true, 2 * DAY_MILLIS, 2, true),
        ] {
            let mut chat = Chat::new(Place::line(1), "t".to_owned());
            chat.is_closed = is_closed;
            for time in [1, DAY_MILLIS] {
                let mut turn = Turn::new(ParticipantKind::Agent, String::new());
                turn.time = Some(time);
                chat.turns.push(turn);
            }
            chat.complete().unwrap();
            assert_eq!(rule.apply(&mut chat, now), Expired { messages, is_whole });
        }
    }
}
