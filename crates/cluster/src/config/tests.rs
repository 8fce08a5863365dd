use std::assert_matches;

use super::permits::CallLimits;
use super::*;

pub(super) const GOOD: &str = r#"
node_id = 2
realm = "000102030405060708090a0b0c0d0e0f"
site = "de/fra/fra1"
data_dir = "/var/lib/eunoe"
data_groups = 4
development = true

[listen]
client = "127.0.0.1:7001"
peer = "127.0.0.1:7002"
admin = "127.0.0.1:7003"

[tls]
ca = "/etc/eunoe/ca.pem"
cert = "/etc/eunoe/node.pem"
key = "/etc/eunoe/node.key"

[[members]]
node_id = 2
client = "127.0.0.1:7001"
peer = "127.0.0.1:7002"
spki_sha256 = "2222222222222222222222222222222222222222222222222222222222222222"
site = "de/fra/fra1"

[[members]]
node_id = 1
client = "one.example:7001"
peer = "[::1]:7002"
spki_sha256 = "1111111111111111111111111111111111111111111111111111111111111111"
site = "fr/par/par1"
"#;

/// Returns the error for the valid file with `from` replaced by `to`.
fn error(from: &str, to: &str) -> String {
    let text = GOOD.replacen(from, to, 1);
    assert_ne!(text, GOOD, "{from}");
    Config::parse(&text).unwrap_err().to_string()
}

#[test]
fn a_valid_file_is_parsed() {
    let config = Config::parse(GOOD).unwrap();
    assert_eq!((config.node_id, config.data_groups), (NodeId(2), 4));
    assert_eq!(config.realm.to_string(), "000102030405060708090a0b0c0d0e0f");
    assert!(config.development && !config.join);
    assert_eq!(config.placement, Policy::Eu27);
    assert_eq!(config.site.as_str(), "de/fra/fra1");
    assert_eq!(
        config
            .members
            .iter()
            .map(|member| member.node_id.0)
            .collect::<Vec<_>>(),
        [1, 2]
    );
    assert_eq!(config.member(NodeId(2)).unwrap().spki_sha256, [0x22; 32]);
    assert_eq!(config.limits, Limits::default());
    assert_eq!(config.tls.certificate_days_max, 31);
    assert_eq!(config.log.level, tracing::level_filters::LevelFilter::INFO);
    let peers: Vec<_> = config.peer_entries().collect();
    assert_eq!(
        peers[0].1,
        PeerEntry {
            address: "[::1]:7002".to_owned(),
            spki_sha256: [0x11; 32],
            other_keys: Vec::new(),
            site: Site::parse("fr/par/par1").unwrap(),
            suspended: false,
        }
    );
}

#[test]
fn settings_that_are_given_replace_the_defaults() {
    let text = format!(
        "{GOOD}\n[placement]\npolicy = \"EEA\"\n[log]\nlevel = \"debug\"\n[limits]\nsnapshot_log_bytes = 1048576\ntails_per_person = 3\n\
         client_connections_per_address = 5\nblock_cache_bytes = 1073741824\nmemtable_bytes = 536870912\ncached_conversations = 300\n\
         round_interval_ms = 12\ncompaction_bytes_per_second = 268435456\n"
    );
    let config = Config::parse(&text).unwrap();
    assert_eq!(config.log.level, tracing::level_filters::LevelFilter::DEBUG);
    assert_eq!(config.placement, Policy::Eea);
    assert_eq!(
        config.limits,
        Limits {
            snapshot_log_bytes: 1 << 20,
            block_cache_bytes: 1 << 30,
            memtable_bytes: 1 << 29,
            compaction_bytes_per_second: 1 << 28,
            cached_conversations: 300,
            client_connections_per_address: 5,
            tails: CallLimits {
                per_person: 3,
                ..Limits::default().tails
            },
            subscriptions: CallLimits {
                per_person: 3,
                ..Limits::default().subscriptions
            },
            ..Limits::default()
        }
    );
}

#[test]
fn subscriptions_follow_the_memory_unless_tails_are_set() {
    for (lines, expected) in [
        ("", (4_096, 32_768, 16_384)),
        ("memory_bytes = 8589934592", (32_768, 262_144, 131_072)),
        ("tails = 9\ntails_per_tenant = 5", (9, 9, 5)),
        (
            "tails = 9\nsubscriptions = 90\nsubscriptions_per_tenant = 50",
            (9, 90, 50),
        ),
    ] {
        let limits = Config::parse(&format!("{GOOD}\n[limits]\n{lines}\n"))
            .unwrap()
            .limits;
        let CallLimits { all, per_tenant, .. } = limits.subscriptions;
        assert_eq!((limits.tails.all, all, per_tenant), expected, "{lines}");
    }
}

/// The text to replace in the valid configuration, its replacement, and the expected error.
const BROKEN_FIELDS: &[(&str, &str, &str)] = &[
    ("node_id = 2", "node_id = 0", "node_id must not be 0"),
    ("node_id = 2", "node_id = 9", "members must include this node"),
    ("0e0f", "0e0", "realm must be 32 hex digits"),
    ("0e0f", "0e0g", "realm must be 32 hex digits"),
    (
        "data_groups = 4",
        "data_groups = 65",
        "data_groups must be 1 to 64",
    ),
    (
        "data_groups = 4",
        "data_groups = 4\nrecovery = true",
        "recovery requires `join = true`: a recovery holder cannot bootstrap a cluster",
    ),
    (
        "data_groups = 4",
        "data_groups = 4\ntrusted_voters = [1, 9]",
        "trusted_voters must list only nodes in `members`",
    ),
    (
        "data_dir = \"/var/lib/eunoe\"",
        "data_dir = \"\"",
        "data_dir must not be empty",
    ),
    (
        "127.0.0.1:7003",
        "127.0.0.1:7002",
        "listen.admin must differ from the others",
    ),
    (
        "site = \"de/fra/fra1\"",
        "site = \"eu-central-2\"",
        "site must be <country>/<place>/<facility>, for example de/fra/fra1",
    ),
    (
        "site = \"de/fra/fra1\"",
        "site = \"de/fra/fra3\"",
        "site must be this node's site in `members`",
    ),
    (
        "fr/par/par1",
        "eu/par/par1",
        "members[1].site must start with a country code (ISO 3166-1, lower case), not a region name",
    ),
    (
        "[tls]",
        "[limits]\ntails = 0\n[tls]",
        "limits.tails is out of range",
    ),
    (
        "[tls]",
        "[placement]\npolicy = \"EU28\"\n[tls]",
        "placement.policy must be EU27, EEA or EEA+ADEQUATE(<number of a registered adequacy decision>), or list \
         countries of the EEA, as in ONLY(DE,AT)",
    ),
    ("2222\"", "22\"", "members[0].spki_sha256 must be 64 hex digits"),
    (
        "one.example:7001",
        "one.example",
        "members[1].client must be host:port",
    ),
    (
        "[::1]:7002",
        "127.0.0.1:7002",
        "members[1].peer is a duplicate address",
    ),
    ("node_id = 1", "node_id = 2", "members[1].node_id is listed twice"),
    (
        "[tls]",
        "[log]\nlevel = \"loud\"\n[tls]",
        "log.level must be error, warn, info, debug or trace",
    ),
    (
        "[tls]",
        "[limits]\nproposals_in_flight = 0\n[tls]",
        "limits.proposals_in_flight is out of range",
    ),
    (
        "[tls]",
        "[tls]\ncertificate_days_max = 0",
        "tls.certificate_days_max must be 1 to 1000000",
    ),
    (
        "[tls]",
        "[tls]\ncertificate_days_max = 1000001",
        "tls.certificate_days_max must be 1 to 1000000",
    ),
];

#[test]
fn an_error_names_the_field() {
    for (from, to, expected) in BROKEN_FIELDS {
        assert_eq!(error(from, to), *expected);
    }
}

#[test]
fn unknown_missing_and_mistyped_fields_are_refused_with_their_line() {
    assert!(
        error("development = true", "developement = true")
            .starts_with("line 7: unknown field `developement`")
    );
    assert!(error("admin = ", "admni = ").contains("unknown field `admni`"));
    assert!(error("admin = \"127.0.0.1:7003\"", "").contains("missing field `admin`"));
    assert!(error("data_groups = 4", "data_groups = \"four\"").starts_with("line 6: invalid type"));
    assert_matches!(
        Config::parse("node_id = "),
        Err(ConfigError::Syntax { line: 1, .. })
    );
}

#[test]
fn keys_of_two_members_differ() {
    let text = GOOD.replace('1', "2").replace("node_id = 2", "node_id = 7");
    assert!(Config::parse(&text).is_err());
    assert_eq!(
        error(&"1".repeat(64), &"2".repeat(64)),
        "members[1].spki_sha256 is a duplicate key"
    );
}

#[test]
fn more_members_than_voters_are_for_joining_only() {
    let mut text = GOOD.to_owned();
    for id in 3..=8 {
        text += &format!(
            "[[members]]\nnode_id = {id}\nclient = \"n{id}:1\"\npeer = \"n{id}:2\"\nspki_sha256 = \"{}\"\nsite = \"de/a/a\"\n",
            id.to_string().repeat(64)
        );
    }
    assert!(
        Config::parse(&text)
            .unwrap_err()
            .to_string()
            .starts_with("members must be")
    );
    assert!(Config::parse(&text.replace("development = true", "development = true\njoin = true")).is_ok());
}

#[test]
fn the_error_for_a_missing_file_names_it() {
    let error = Config::load(Path::new("/nowhere/eunoe.toml")).unwrap_err();
    let expected = "/nowhere/eunoe.toml cannot be read: No such file";
    assert!(error.to_string().starts_with(expected), "{error}");
}

#[test]
fn a_file_in_utf16_is_read() {
    let dir = tempfile::tempdir().unwrap();
    let path = dir.path().join("eunoe.toml");
    let text = format!("\u{feff}{}", GOOD.replace('\n', "\r\n"));
    let saved: Vec<u8> = format!("\u{feff}{text}")
        .encode_utf16()
        .flat_map(u16::to_le_bytes)
        .collect();
    std::fs::write(&path, saved).unwrap();
    assert_eq!(Config::load(&path).unwrap().data_dir, Path::new("/var/lib/eunoe"));
}

#[test]
fn a_backup_goes_to_a_directory_or_to_a_bucket() {
    let with = |table: &str| Config::parse(&GOOD.replacen("[tls]", &format!("{table}\n[tls]"), 1));
    let site = "[backup]\nsite = \"fr/par/par9\"\n";
    let bucket = "[backup.s3]\nbucket = \"eunoe\"\nregion = \"eu-west-3\"\n";
    let directory = with(&format!("{site}directory = \"/mnt/backup\""))
        .unwrap()
        .backup
        .unwrap();
    assert_eq!(directory.target, BackupTarget::Directory("/mnt/backup".into()));
    let s3 = with(&format!("{site}{bucket}")).unwrap().backup.unwrap();
    assert_matches!(s3.target, BackupTarget::S3(S3Config { access_key: None, .. }));
    for (table, expected) in [
        (site.to_owned(), "backup must have either directory or s3"),
        (
            format!("{site}directory = \"/a\"\n{bucket}"),
            "backup must have either directory or s3",
        ),
        (
            format!("{site}directory = \"backup\""),
            "backup.directory must be absolute",
        ),
        (
            format!("{site}directory = \"/a/../b\""),
            "backup.directory must contain neither `..` nor a control character",
        ),
        (
            format!("{site}directory = \"/a\\r\""),
            "backup.directory must contain neither `..` nor a control character",
        ),
        (
            "[backup]\nsite = \"eu-west-3\"\ndirectory = \"/a\"".to_owned(),
            "backup.site must be <country>/<place>/<facility>, for example de/fra/fra1",
        ),
        (
            format!("{site}{bucket}endpoint = \"s3.example.eu\""),
            "backup.s3.endpoint must be an http or https URL",
        ),
        (
            format!("{site}{bucket}access_key_id = \"id\""),
            "backup.s3 must have both access_key_id and secret_key_file, or neither",
        ),
    ] {
        assert_eq!(with(&table).unwrap_err().to_string(), expected, "{table}");
    }
}

#[test]
fn external_sinks_must_satisfy_the_placement_policy() {
    let vault = "kind = \"transit\"\naddress = \"https://bao\"\nca_file = \"/ca\"\ntoken_file = \"/t\"";
    for (table, field) in [
        ("[backup]\ndirectory = \"/backups\"".to_owned(), "backup.site"),
        (format!("[vault]\n{vault}"), "vault.site"),
        (
            "[telemetry]\notlp_endpoint = \"https://otel.example\"".to_owned(),
            "telemetry.otlp_site",
        ),
    ] {
        let (_, name) = field.split_once('.').unwrap();
        let check = |site: &str| {
            let config = Config::parse(&format!("{GOOD}\n{table}\n{name} = \"{site}\"\n")).unwrap();
            placement::check_config(&config).map_err(|refusal| refusal.to_string())
        };
        assert_eq!(check("fr/par/par1"), Ok(()));
        let refused = check("us/iad/iad1").unwrap_err();
        let prefix = format!("{field}: site us/iad/iad1");
        let is_named = refused.starts_with(&prefix) && refused.contains("COUNTRY_OUTSIDE");
        assert!(is_named, "{refused}");
    }
}

/// EU law applied in the United Kingdom until a date that has passed. The same can happen to any site that is
/// in use.
#[test]
fn an_expired_site_disables_optional_sinks_but_not_the_node() {
    let vault = "kind = \"transit\"\naddress = \"https://bao\"\nca_file = \"/ca\"\ntoken_file = \"/t\"";
    for (table, field, starts) in [
        (
            "[backup]\ndirectory = \"/backups\"".to_owned(),
            "backup.site",
            true,
        ),
        (
            "[telemetry]\notlp_endpoint = \"https://otel.example\"".to_owned(),
            "telemetry.otlp_site",
            true,
        ),
        (format!("[vault]\n{vault}"), "vault.site", false),
    ] {
        let (_, name) = field.split_once('.').unwrap();
        let config = Config::parse(&format!("{GOOD}\n{table}\n{name} = \"gb/lon/lon1\"\n")).unwrap();
        let policy = config.placement;
        assert_eq!(placement::check_config(&config).is_ok(), starts, "{field}");
        assert_eq!(
            placement::expired_sinks(policy, &config).count(),
            usize::from(starts)
        );
        let left: Vec<_> = placement::seconds_left(policy, &config).collect();
        assert_eq!(left, [(field, 0)]);
    }
}

#[test]
fn web_origins_must_be_in_browser_form() {
    let parse = |origin: &str| {
        let issuer = "[identity.oidc]\nroles = ['subject']\ntenants = ['*']\nissuer = \"i\"\naudience = \"a\"\njwks_file = \"/k\"\n";
        Config::parse(&GOOD.replace(
            "[tls]",
            &format!("[web]\norigins = [\"{origin}\"]\n{issuer}[tls]"),
        ))
    };
    for origin in [
        "https://chat.example",
        "https://chat.example:8443",
        "http://localhost:3000",
    ] {
        assert_eq!(parse(origin).unwrap().web.origins, [origin]);
    }
    for wrong in [
        "*",
        "chat.example",
        "https://chat.example/",
        "https://Chat.example",
        "https://chat.example:443",
        "ftp://a",
    ] {
        assert!(
            parse(wrong)
                .unwrap_err()
                .to_string()
                .starts_with("web.origins[0] must be an origin"),
            "{wrong}"
        );
    }
    assert!(!Config::parse(GOOD).unwrap().web.is_open());
    assert_eq!(
        error("[tls]", "[web]\norigins = [\"https://chat.example\"]\n[tls]"),
        "web.origins requires identity.oidc or identity.issuers: browser clients authenticate with a token"
    );
}

#[test]
fn every_protection_is_on_unless_the_file_says_otherwise() {
    let production = GOOD.replace("development = true", "");
    let error = Config::parse(&production).unwrap_err().to_string();
    assert!(error.starts_with("backup is missing"), "{error}");
    assert!(Config::parse(&format!("no_backup = true\n{production}")).is_ok());

    let text = format!("{production}\n[backup]\nsite = \"de/fra/fra9\"\ndirectory = \"/mnt/backup\"\n");
    let config = Config::parse(&text).unwrap();
    assert!(config.limits.require_policy && config.erasure.default_brake);
    assert_eq!(
        config.backup.unwrap().interval,
        Some(std::time::Duration::from_mins(1))
    );

    let exemptions = "interval_s = 0\n[limits]\nrequire_policy = false\n[erasure]\ndefault_brake = false";
    let config = Config::parse(&format!("{text}{exemptions}")).unwrap();
    assert!(!config.limits.require_policy && !config.erasure.default_brake && !config.schedules_backups());
}
