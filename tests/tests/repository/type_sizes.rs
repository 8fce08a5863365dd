//! No type grows into the whole crate. The limits on files and directories alone would only spread it out.

use std::collections::{BTreeMap, BTreeSet};

use eunoe_tests::sources::{Source, of_this_workspace};

const FILES_MAX: usize = 30;

/// Counts, for each crate and type, the files that give the type methods of its own.
fn count_files(sources: &[Source]) -> BTreeMap<(String, String), usize> {
    let mut counts = BTreeMap::new();
    for source in sources.iter().filter(|source| source.path.ends_with(".rs")) {
        let package: Vec<_> = source.path.split('/').take(2).collect();
        let file = syn::parse_file(&source.text).expect("the source is valid Rust");
        let types = file.items.iter().filter_map(|item| {
            let syn::Item::Impl(block) = item else { return None };
            let syn::Type::Path(own) = &*block.self_ty else {
                return None;
            };
            let name = own.path.segments.last().filter(|_| block.trait_.is_none())?;
            Some(name.ident.to_string())
        });
        for name in BTreeSet::from_iter(types) {
            *counts.entry((package.join("/"), name)).or_default() += 1;
        }
    }
    counts
}

#[test]
fn no_type_has_methods_in_too_many_files() {
    let counts = count_files(&of_this_workspace());
    assert!(counts[&("crates/chat".to_owned(), "ChatService".to_owned())] > 1);
    let found = Vec::from_iter(counts.iter().filter(|(_, files)| **files > FILES_MAX));
    assert!(found.is_empty(), "the limit is {FILES_MAX} files: {found:?}");
}
