//! Keeps a changed message about the people whom it was about, so that their erasure still reaches it.

use eunoe_cluster::api_error::{ApiError, ApiResult};
use eunoe_types::limits;

use crate::cipher::decrypt::{MaybeErased, PartView};
use crate::storage::content::{PartContent, PartInput};

fn is_unchanged(old: &PartView, new: &PartInput) -> bool {
    match (&old.content, &new.content) {
        (MaybeErased::Ok(PartContent::Attachment { id, .. }), PartContent::Attachment { id: new_id, .. }) => {
            id == new_id
        }
        (MaybeErased::Ok(content), new) => content.is_same(new),
        (MaybeErased::Erased, _) => false,
    }
}

/// Adds the people of the old parts to the new ones. An unchanged part keeps its own. It is unknown which new part
/// replaces a changed one, so each of the others gets the people whom the caller has placed nowhere. A new
/// attachment gets none, because its upload fixed its owners.
pub(super) fn inherit(old: &[PartView], new: &mut [PartInput]) {
    let is_placed = |person: &&String| new.iter().any(|part| part.about.contains(person));
    let changed = old
        .iter()
        .filter(|old| !new.iter().any(|part| is_unchanged(old, part)));
    let unplaced: Vec<&String> = changed
        .flat_map(|old| &old.about)
        .filter(|person| !is_placed(person))
        .collect();
    for (at, part) in new.iter_mut().enumerate() {
        let people = match old
            .get(at)
            .into_iter()
            .chain(old)
            .find(|old| is_unchanged(old, part))
        {
            Some(same) => same.about.iter().collect(),
            None if matches!(part.content, PartContent::Attachment { .. }) => Vec::new(),
            None => unplaced.clone(),
        };
        for person in people {
            if !part.about.contains(person) {
                part.about.push(person.clone());
            }
        }
    }
}

/// Fails if a part has inherited more people than it can have.
pub(super) fn check_count(parts: &[PartInput]) -> ApiResult<()> {
    let Some(at) = parts.iter().position(|part| part.about.len() > limits::ABOUT_MAX) else {
        return Ok(());
    };
    let rule = format!(
        "must not exceed {} people, including those whom the old content was about; name them in other parts, or set \
         drop_about",
        limits::ABOUT_MAX
    );
    Err(ApiError::invalid(format!("parts[{at}].about"), rule))
}

#[cfg(test)]
mod tests {
    use super::*;

    /// Each part is its text, followed by its people.
    fn inherited(old: &[&str], new: &[&str]) -> Vec<String> {
        let parse = |part: &&str| {
            let mut words = part.split(' ').map(str::to_owned);
            PartInput {
                content: PartContent::Text(words.next().unwrap()),
                about: words.collect(),
            }
        };
        let view = |part: PartInput| PartView {
            content: MaybeErased::Ok(part.content),
            about: part.about,
            withheld: false,
        };
        let old: Vec<_> = old.iter().map(parse).map(view).collect();
        let mut new: Vec<_> = new.iter().map(parse).collect();
        inherit(&old, &mut new);
        new.iter().map(|part| part.about.join(" ")).collect()
    }

    #[test]
    fn every_changed_part_gets_the_people_that_no_part_names() {
        assert_eq!(inherited(&["x anna", "y"], &["y2", "x2"]), ["anna", "anna"]);
        assert_eq!(inherited(&["x anna", "y"], &["y", "x2"]), ["", "anna"]);
        assert_eq!(
            inherited(&["x anna", "y bert"], &["y2", "x2 anna"]),
            ["bert", "anna bert"]
        );
    }

    #[test]
    fn an_unchanged_part_keeps_its_people_and_passes_on_none() {
        assert_eq!(inherited(&["x anna"], &["new", "x"]), ["", "anna"]);
        assert_eq!(inherited(&["x anna", "x bert"], &["x", "x"]), ["anna", "bert"]);
    }
}
