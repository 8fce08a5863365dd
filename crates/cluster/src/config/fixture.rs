//! A configuration for unit tests. The server's restore tests include this file too.

use std::path::Path;

use super::Config;

pub(crate) fn config(data_dir: &Path, vault: &str) -> Config {
    let text = format!(
        r#"
node_id = 1
realm = "000102030405060708090a0b0c0d0e0f"
site = "de/fra/fra1"
data_dir = "{}"
development = true
[listen]
client = "127.0.0.1:7001"
peer = "127.0.0.1:7002"
admin = "127.0.0.1:7003"
[tls]
ca = "/ca"
cert = "/cert"
key = "/key"
[[members]]
node_id = 1
client = "127.0.0.1:7001"
peer = "127.0.0.1:7002"
spki_sha256 = "1111111111111111111111111111111111111111111111111111111111111111"
site = "de/fra/fra1"
[vault]
{vault}
"#,
        data_dir.display()
    );
    Config::parse(&text).expect("a configuration")
}
