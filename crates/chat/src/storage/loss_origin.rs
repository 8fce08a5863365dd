//! Who caused a loss, and when. After a restore, a DPO can leave out the losses of one requester in one period.
//!
//! The default origin names nobody, so its loss is never left out.

use std::cmp::Ordering;

use eunoe_proto::record::{LossOrigin, Losses};

/// Maximum names in one entry. The oldest losses are forgotten first.
const NAMES_MAX: usize = 256;

fn is_same_requester(one: &LossOrigin, other: &LossOrigin) -> bool {
    one.role == other.role && one.person == other.person
}

/// Returns the origin of a loss that is requested again. With two requesters, it is not the mistake of one.
pub(super) fn repeated(stored: &LossOrigin, new: &LossOrigin) -> LossOrigin {
    match is_same_requester(stored, new) {
        true => LossOrigin {
            first_ms: stored.first_ms.min(new.first_ms),
            last_ms: stored.last_ms.max(new.last_ms),
            ..stored.clone()
        },
        false => LossOrigin::default(),
    }
}

/// Adds losses, each with the hash of its name and its version or time.
pub(super) fn with_losses(mut losses: Losses, lost: &[(u64, u64)], origin: &LossOrigin) -> Losses {
    for &(name, at) in lost {
        if origin.incarnation > 1 {
            losses.incarnations.insert(name, origin.incarnation);
        }
        let before = losses.last.get(&name).copied();
        let stored = losses.origins.remove(&name);
        let origin = match before.cmp(&Some(at)) {
            Ordering::Less => Some(LossOrigin {
                earlier: before,
                ..origin.clone()
            }),
            Ordering::Equal => stored.filter(|it| is_same_requester(it, origin)),
            Ordering::Greater => stored.map(|it| LossOrigin {
                earlier: it.earlier.max(Some(at)),
                ..it
            }),
        };
        losses.last.insert(name, at.max(before.unwrap_or_default()));
        let origin = origin.filter(|it| !it.role.is_empty());
        losses.origins.extend(origin.map(|it| (name, it)));
    }
    while losses.last.len() > NAMES_MAX
        && let Some((&oldest, _)) = losses.last.iter().min_by_key(|(_, at)| **at)
    {
        losses.last.remove(&oldest);
        losses.origins.remove(&oldest);
        losses.incarnations.remove(&oldest);
    }
    losses
}

/// Takes back each value's last loss if it is selected, and returns their number.
pub fn leave_out(losses: &mut Losses, is_selected: impl Fn(&LossOrigin) -> bool) -> u64 {
    let before = losses.origins.len();
    losses.origins.retain(|name, origin| {
        if !is_selected(origin) {
            return true;
        }
        losses.last.remove(name);
        if origin.earlier.is_none() {
            losses.incarnations.remove(name);
        }
        losses.last.extend(origin.earlier.map(|at| (*name, at)));
        false
    });
    (before - losses.origins.len()) as u64
}

#[cfg(test)]
mod tests {
    use super::*;

    fn by(role: &str) -> LossOrigin {
        LossOrigin {
            role: role.to_owned(),
            ..LossOrigin::default()
        }
    }

    #[test]
    fn a_late_entry_lowers_nothing_and_the_oldest_is_forgotten() {
        let lost = Vec::from_iter((0..=NAMES_MAX as u64).map(|name| (name, 1_000 - name)));
        let losses = with_losses(Losses::default(), &lost, &by("agent"));
        let losses = with_losses(losses, &[(0, 3)], &by("agent"));
        assert_eq!(losses.last, lost[..NAMES_MAX].iter().copied().collect());
        assert_eq!(losses.origins.len(), NAMES_MAX);
    }

    #[test]
    fn leaving_out_keeps_every_loss_of_another_requester() {
        for (steps, left) in [
            (&[("platform", 5)][..], None),
            (&[("platform", 5), ("platform", 5)], None),
            (&[("agent", 0), ("platform", 5)], Some(0)),
            (&[("platform", 5), ("agent", 3)], Some(3)),
            (&[("platform", 5), ("agent", 5)], Some(5)),
            (&[("", 5), ("platform", 5)], Some(5)),
            (&[("platform", 5), ("", 7)], Some(7)),
        ] {
            let add = |losses, (role, at): &(&str, u64)| with_losses(losses, &[(1, *at)], &by(role));
            let mut losses = steps.iter().fold(Losses::default(), add);
            leave_out(&mut losses, |it| it.role == "platform");
            assert_eq!(losses.last.get(&1).copied(), left, "{steps:?}");
        }
    }
}
