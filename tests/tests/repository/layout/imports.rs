//! The file-to-file imports of a crate's non-test code, with re-exports resolved to the defining file.
//!
//! The analysis reads syntax only, so it sees no method calls, macro expansions or `#[path]` attributes.

use std::collections::{BTreeMap, BTreeSet};
use std::fs;
use std::path::{Path, PathBuf};

use syn::buffer::{Cursor, TokenBuffer};
use syn::visit::{self, Visit};
use syn::{Attribute, UseTree, Visibility};

/// Maps (importing file, defining file) to the imported names.
pub(super) type Imports = BTreeMap<(PathBuf, PathBuf), BTreeSet<String>>;

/// Reads the crate whose root module is the file `root`.
pub(super) fn of_crate(root: &Path) -> Imports {
    let mut tree = Tree::default();
    tree.modules.push(Module::new(root, root.with_file_name(""), 0));
    tree.visit_file(&parse(root));
    let mut imports = Imports::new();
    for (index, module) in tree.modules.iter().enumerate() {
        for path in &module.references {
            for (owner, item) in tree.resolve(index, path, &mut Vec::new()) {
                let files = (module.file.clone(), tree.modules[owner].file.clone());
                if files.0 != files.1 && item.is_some() {
                    imports.entry(files).or_default().extend(item);
                }
            }
        }
    }
    imports
}

fn parse(file: &Path) -> syn::File {
    let text = fs::read_to_string(file).unwrap_or_else(|error| panic!("{}: {error}", file.display()));
    syn::parse_file(&text).unwrap_or_else(|error| panic!("{}: {error}", file.display()))
}

#[derive(Default)]
struct Module {
    file: PathBuf,
    /// Holds the files of the child modules.
    directory: PathBuf,
    parent: usize,
    children: BTreeMap<String, usize>,
    items: BTreeSet<String>,
    /// Each name that a `use` binds (`*` for a glob), with its path.
    bindings: Vec<(String, Vec<String>)>,
    /// The paths that the module's code depends on.
    references: BTreeSet<Vec<String>>,
}

impl Module {
    fn new(file: &Path, directory: PathBuf, parent: usize) -> Self {
        Self {
            file: file.to_owned(),
            directory,
            parent,
            ..Self::default()
        }
    }

    fn bind(&mut self, tree: &UseTree, prefix: &[String], private: bool) {
        let with = |name: &syn::Ident| [prefix, &[name.to_string()]].concat();
        let (name, path) = match tree {
            UseTree::Path(path) => return self.bind(&path.tree, &with(&path.ident), private),
            UseTree::Group(group) => return group.items.iter().for_each(|t| self.bind(t, prefix, private)),
            UseTree::Name(leaf) if leaf.ident == "self" => (prefix[prefix.len() - 1].clone(), prefix.into()),
            UseTree::Name(leaf) => (leaf.ident.to_string(), with(&leaf.ident)),
            UseTree::Rename(leaf) => (leaf.rename.to_string(), with(&leaf.ident)),
            UseTree::Glob(_) => ("*".to_owned(), prefix.to_vec()),
        };
        self.references.extend(private.then(|| path.clone()));
        self.bindings.push((name, path));
    }

    /// Skips a single lower-case name, which is usually a local variable.
    fn refer(&mut self, path: Vec<String>) {
        if path.len() > 1 || path.iter().any(|name| name.starts_with(char::is_uppercase)) {
            self.references.insert(path);
        }
    }

    /// Finds the paths in tokens that `syn` does not parse: macro bodies and arguments.
    fn scan(&mut self, mut cursor: Cursor<'_>) {
        while let Some((_, next)) = cursor.token_tree() {
            if let Some((inside, ..)) = cursor.any_group() {
                self.scan(inside);
            }
            let mut path = Vec::new();
            let mut segment = cursor.ident();
            cursor = next;
            while let Some((name, after)) = segment {
                path.push(name.to_string());
                cursor = after;
                segment = colon(after).and_then(colon).and_then(Cursor::ident);
            }
            self.refer(path);
        }
    }
}

fn colon(cursor: Cursor<'_>) -> Option<Cursor<'_>> {
    let (punct, next) = cursor.punct()?;
    (punct.as_char() == ':').then_some(next)
}

/// A module's index, and the name of an item in it unless the module itself is meant.
type Target = (usize, Option<String>);

#[derive(Default)]
struct Tree {
    /// The root is first.
    modules: Vec<Module>,
    current: usize,
}

impl Tree {
    /// Returns nothing for a path into another crate. `active` holds the lookups in progress, because globs
    /// can refer to each other.
    fn resolve(&self, mut module: usize, path: &[String], active: &mut Vec<(usize, String)>) -> Vec<Target> {
        for (position, name) in path.iter().enumerate() {
            let found = match name.as_str() {
                "crate" => vec![(0, None)],
                "self" => vec![(module, None)],
                "super" => vec![(self.modules[module].parent, None)],
                _ => self.look_up(module, name, active),
            };
            match found.iter().find(|(_, item)| item.is_none()) {
                Some((next, _)) if position + 1 < path.len() => module = *next,
                // A macro defines the item, or the module re-exports it from another crate.
                None if found.is_empty() && position > 0 => return vec![(module, Some(name.clone()))],
                Some(_) | None => return found,
            }
        }
        Vec::new()
    }

    /// A name can have several targets, such as a module and a function.
    fn look_up(&self, index: usize, name: &str, active: &mut Vec<(usize, String)>) -> Vec<Target> {
        let module = &self.modules[index];
        let lookup = (index, name.to_owned());
        let mut found = Vec::from_iter(module.children.get(name).map(|child| (*child, None)));
        found.extend(module.items.get(name).map(|item| (index, Some(item.clone()))));
        if active.contains(&lookup) {
            return found;
        }
        active.push(lookup);
        for (_, path) in module.bindings.iter().filter(|(bound, _)| bound == name) {
            found.extend(self.resolve(index, path, active));
        }
        if found.is_empty() && module.bindings.iter().all(|(bound, _)| bound != name) {
            for (_, path) in module.bindings.iter().filter(|(bound, _)| bound == "*") {
                for (source, item) in self.resolve(index, path, active) {
                    if item.is_none() {
                        found.extend(self.look_up(source, name, active));
                    }
                }
            }
        }
        active.pop();
        found
    }

    fn module(&mut self) -> &mut Module {
        &mut self.modules[self.current]
    }
}

fn test_only(attributes: &[Attribute]) -> bool {
    let mut lists = attributes
        .iter()
        .filter_map(|attribute| attribute.meta.require_list().ok());
    lists.any(|list| list.path.is_ident("cfg") && list.tokens.to_string() == "test")
}

/// Visitor methods that skip a `#[cfg(test)]` node, and record the name that any other node defines.
macro_rules! outside_tests {
    ($($method:ident($node:ident $(, $($name:ident).+)?);)*) => {$(
        fn $method(&mut self, node: &syn::$node) {
            if !test_only(&node.attrs) {
                $(self.module().items.insert(node.$($name).+.to_string());)?
                visit::$method(self, node);
            }
        }
    )*};
}

impl Visit<'_> for Tree {
    outside_tests! {
        visit_item_const(ItemConst, ident); visit_item_static(ItemStatic, ident);
        visit_item_enum(ItemEnum, ident); visit_item_struct(ItemStruct, ident); visit_field(Field);
        visit_item_trait(ItemTrait, ident); visit_item_type(ItemType, ident); visit_item_impl(ItemImpl);
        visit_item_fn(ItemFn, sig.ident); visit_impl_item_fn(ImplItemFn); visit_item_macro(ItemMacro);
    }

    fn visit_item_mod(&mut self, node: &syn::ItemMod) {
        if test_only(&node.attrs) {
            return;
        }
        let parent = self.current;
        let child = self.modules.len();
        let name = node.ident.to_string();
        let directory = self.module().directory.join(&name);
        let file = match (&node.content, directory.with_extension("rs")) {
            (Some(_), _) => self.module().file.clone(),
            (None, file) if file.exists() => file,
            (None, _) => directory.join("mod.rs"),
        };
        self.module().children.insert(name, child);
        self.modules.push(Module::new(&file, directory, parent));
        self.current = child;
        match node.content {
            Some(_) => visit::visit_item_mod(self, node),
            None => self.visit_file(&parse(&file)),
        }
        self.current = parent;
    }

    fn visit_item_use(&mut self, node: &syn::ItemUse) {
        if !test_only(&node.attrs) {
            let private = matches!(node.vis, Visibility::Inherited);
            self.module().bind(&node.tree, &[], private);
        }
    }

    fn visit_path(&mut self, path: &syn::Path) {
        let names = path.segments.iter().map(|segment| segment.ident.to_string());
        self.module().refer(names.collect());
        visit::visit_path(self, path);
    }

    fn visit_macro(&mut self, node: &syn::Macro) {
        self.visit_path(&node.path);
        self.module().scan(TokenBuffer::new2(node.tokens.clone()).begin());
    }
}
