//! The files with which `eunoe` calls a node in the test's own process.

use std::fs;
use std::path::Path;

use eunoe_client::Pem;

use super::authority::Authority;

/// Writes a certificate into a folder, and contexts that call the node at `address` with it: a file and its roles for each.
pub(crate) fn write(folder: &Path, authority: &Authority, address: &str, contexts: &[(&str, &[&str])]) {
    let context = authority.context(&[address.to_owned()]);
    let own = context.certificate.unwrap();
    for (name, pem) in [("ca", context.ca), ("cert", own.cert), ("key", own.key)] {
        let Pem::Bytes(bytes) = pem else {
            panic!("the context names files")
        };
        fs::write(folder.join(name), bytes).unwrap();
    }
    for (file, roles) in contexts {
        let roles = roles
            .iter()
            .map(|role| format!("[roles.{role}]\ncert = \"cert\"\nkey = \"key\"\n"));
        let roles: String = roles.collect();
        let text = format!("endpoints = [\"{address}\"]\nca = \"ca\"\n{roles}");
        fs::write(folder.join(file), text).unwrap();
    }
}
