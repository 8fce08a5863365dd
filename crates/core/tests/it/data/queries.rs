//! Paginated queries return what the history stored.

use eunoe_core::data::{self, DataMachine};
use eunoe_core::{ScanRange, StateView as _};
use eunoe_types::{ConversationId, Kid, Seq, TimeMs};
use proptest::prelude::*;

use super::generate::{commands, history};
use crate::support::{Rows, run};

/// The table of messages.
const MESSAGES: u8 = 0x14;

proptest! {
    #[test]
    fn usage_counts_each_message_with_content_once_in_steps_of_any_size(operations in history(), step in 1usize..7) {
        let mut rows = Rows::default();
        run(&DataMachine, &mut rows, &commands(&operations), 5);
        let total = |rows_max| {
            let mut total = data::Usage::default();
            let mut next = Some(Vec::new());
            while let Some(from) = next {
                let step = data::usage(&rows, &from, rows_max).expect("decodes");
                step.tenants.into_values().for_each(|usage| total += usage);
                next = step.next;
            }
            total
        };
        let mut expected = 0;
        for (id, last) in data::conversation_heads(&rows, None, usize::MAX).expect("decodes") {
            let all = data::messages(&rows, &id, Seq(1), last, false, usize::MAX, usize::MAX).expect("decodes");
            expected += all.iter().filter(|(_, it)| it.sections.iter().any(|it| !it.envelope.is_empty())).count();
        }
        prop_assert_eq!(total(step), total(usize::MAX));
        prop_assert_eq!(total(step).messages, expected as u64);
    }

    #[test]
    fn a_search_by_time_finds_the_first_message_of_that_time(operations in history(), time in 0u64..6_000) {
        let mut rows = Rows::default();
        run(&DataMachine, &mut rows, &commands(&operations), 5);
        for id in (1u8..=3).map(|byte| ConversationId([byte; 16])) {
            let Some(head) = data::head(&rows, &id).expect("decodes") else { continue };
            let all = data::messages(&rows, &id, Seq(1), head.last_seq, false, usize::MAX, usize::MAX)
                .expect("messages decode");
            let first = all.iter().find(|(_, message)| message.time >= TimeMs(time)).map(|(seq, _)| *seq);
            let found = data::seq_at_time(&rows, &id, TimeMs(time), head.last_seq).expect("no gap");
            prop_assert_eq!(found, first.unwrap_or(Seq(head.last_seq.0 + 1)));
        }
    }

    #[test]
    fn pages_in_both_directions_give_every_message_once(operations in history(), rows_max in 1usize..7) {
        let mut rows = Rows::default();
        run(&DataMachine, &mut rows, &commands(&operations), 5);
        for id in (1u8..=3).map(|byte| ConversationId([byte; 16])) {
            let Some(head) = data::head(&rows, &id).expect("decodes") else { continue };
            let last = head.last_seq.0;
            let mut forward = Vec::new();
            let mut backward = Vec::new();
            while (forward.len() as u64) < last {
                let from = Seq(forward.len() as u64 + 1);
                let page = data::messages(&rows, &id, from, Seq(last), false, rows_max, 1).expect("decodes");
                prop_assert!(!page.is_empty() && page.len() <= rows_max);
                forward.extend(page.into_iter().map(|(seq, _)| seq.0));
            }
            while (backward.len() as u64) < last {
                let to = Seq(last - backward.len() as u64);
                let page = data::messages(&rows, &id, Seq(1), to, true, rows_max, usize::MAX).expect("decodes");
                prop_assert!(!page.is_empty() && page.len() <= rows_max);
                backward.extend(page.into_iter().map(|(seq, _)| seq.0));
            }
            let expected: Vec<u64> = (1..=last).collect();
            prop_assert_eq!(&forward, &expected);
            backward.reverse();
            prop_assert_eq!(&backward, &expected);
        }
    }

    #[test]
    fn backward_page_matches_a_backward_scan(
        operations in history(),
        beyond in 0u64..3,
        rows_max in 1usize..7,
        bytes_max in 1usize..1_000,
    ) {
        let mut rows = Rows::default();
        run(&DataMachine, &mut rows, &commands(&operations), 5);
        for id in (1u8..=3).map(|byte| ConversationId([byte; 16])) {
            let Some(head) = data::head(&rows, &id).expect("decodes") else { continue };
            let to = head.last_seq.0 + beyond;
            let key = |seq: u64| [&[MESSAGES][..], &id.as_bytes()[..], &seq.to_be_bytes()[..]].concat();
            let from = key(1);
            let after = key(to + 1);
            let range = ScanRange { from: &from, to: &after, backward: true, rows_max, bytes_max };
            let expected = rows.scan(&range).expect("reads").into_iter().map(|(key, _)| key);
            let page = data::messages(&rows, &id, Seq(1), Seq(to), true, rows_max, bytes_max).expect("decodes");
            let found = page.iter().map(|(seq, _)| key(seq.0));
            prop_assert_eq!(found.collect::<Vec<_>>(), expected.collect::<Vec<_>>());
        }
    }

    #[test]
    fn pages_of_a_subjects_conversations_list_each_once(operations in history()) {
        let mut rows = Rows::default();
        run(&DataMachine, &mut rows, &commands(&operations), 5);
        for kid in (0x41u8..=0x44).map(|byte| Kid([byte; 16])) {
            let all = data::conversations_of(&rows, &kid, None, usize::MAX).expect("decodes");
            let mut paged = Vec::new();
            loop {
                let page = data::conversations_of(&rows, &kid, paged.last(), 1).expect("decodes");
                let Some(next) = page.first() else { break };
                paged.push(*next);
                prop_assert!(paged.len() <= all.len(), "a page repeats");
            }
            for id in (1u8..=3).map(|byte| ConversationId([byte; 16])) {
                let is_involved = data::involves(&rows, &id, &kid).expect("reads");
                prop_assert_eq!(is_involved, all.contains(&id));
            }
            prop_assert_eq!(paged, all);
        }
    }
}
