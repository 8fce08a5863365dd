//! Whether content of a conversation has appeared or disappeared since a position, without a change of its messages.
//! Tails and copies both ask here.

use eunoe_cluster::api_error::ApiResult;
use eunoe_core::control::{self, KeyState, VisibilityChange};
use eunoe_types::{Fault, Kid};

use super::guard::Watched;
use crate::messaging::Position;

impl Watched {
    /// Returns whether content is withheld or fenced now. Ask this before what has changed, so that an end between the
    /// two counts as a change.
    pub(super) fn hides_any(&self) -> ApiResult<bool> {
        Ok(self.withheld_after(0)? || !self.fenced_keys().is_empty())
    }

    /// Returns whether what the holder of a position could not read may be readable now.
    pub(super) fn restored_after(&self, at: Position) -> ApiResult<bool> {
        Ok(at.has_placeholders
            && (self.rules_changed_after(at.control_index)?
                || self.key_changed_after(at.control_index, |state| state == KeyState::Active)?))
    }

    /// Returns whether what the holder of a position could read may be erased or withheld now. The position must be
    /// younger than the journal.
    pub(super) fn hidden_after(&self, at: Position) -> ApiResult<bool> {
        let people = self.kids().into_iter().chain([self.conversation().tenant()]);
        Ok(self.any_withholds(people, at.control_index)?
            || self.key_changed_after(at.control_index, |state| state != KeyState::Active)?)
    }

    /// Returns whether the tenant's settings, or the status of a person of the conversation, were written after a
    /// control group index.
    pub(super) fn rules_changed_after(&self, control_index: u64) -> ApiResult<bool> {
        let gate = &self.chat.gate;
        let rules = gate.rules(self.conversation().tenant())?;
        for kid in self.kids() {
            if gate
                .status(&rules, kid)?
                .is_some_and(|it| it.written.index > control_index)
            {
                return Ok(true);
            }
        }
        Ok(rules.settings_index > control_index)
    }

    /// Returns whether the journal lists a key of the conversation after a control group index, and its state matches.
    fn key_changed_after(&self, index: u64, matches: impl Fn(KeyState) -> bool) -> ApiResult<bool> {
        let control = self.chat.context.groups.control();
        Ok(control.with_view(|view| {
            if self.keys.is_incomplete() {
                let after = VisibilityChange {
                    index,
                    kid: Kid([u8::MAX; 16]),
                };
                return Ok(
                    !control::visibility_changes(view, &self.conversation().tenant(), after, 1)?.is_empty(),
                );
            }
            for kid in self.kids().into_iter().chain(self.common_keys()) {
                if control::last_visibility_change(view, &kid)? > index
                    && control::key_state(view, &kid)?.is_some_and(|key| matches(key.state))
                {
                    return Ok(true);
                }
            }
            Ok::<_, Fault>(false)
        })??)
    }
}
