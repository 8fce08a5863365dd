//! Writes the files that `eunoe` needs to call an in-process node.

use std::fs;
use std::path::Path;

use eunoe_client::Pem;

use super::authority::Authority;

/// Writes a certificate to a directory, and contexts that use it to call the node at `address`. Each context
/// is given as a file name and its roles.
pub(crate) fn write(dir: &Path, authority: &Authority, address: &str, contexts: &[(&str, &[&str])]) {
    let context = authority.context(&[address.to_owned()]);
    let own = context.certificate.unwrap();
    for (name, pem) in [("ca", context.ca), ("cert", own.cert), ("key", own.key)] {
        let Pem::Bytes(bytes) = pem else {
            panic!("expected PEM bytes, not a file path")
        };
        fs::write(dir.join(name), bytes).unwrap();
    }
    for (file, roles) in contexts {
        let roles = roles
            .iter()
            .map(|role| format!("[roles.{role}]\ncert = \"cert\"\nkey = \"key\"\n"));
        let roles: String = roles.collect();
        let text = format!("endpoints = [\"{address}\"]\nca = \"ca\"\n{roles}");
        fs::write(dir.join(file), text).unwrap();
    }
}
