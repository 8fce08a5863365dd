use std::assert_matches;

use super::*;

/// Reads a `[backup]` table whose `[backup.s3]` has these lines.
fn read(site: &str, lines: &str) -> Result<BackupConfig, String> {
    let text = format!("site = '{site}'\n[s3]\nbucket = 'eunoe'\n{lines}");
    let file: BackupFile = toml::from_str(&text).unwrap();
    file.read().map_err(|error| error.to_string())
}

#[test]
fn an_aws_region_must_be_in_the_country_of_the_site() {
    for lines in [
        "region = 'eu-west-2'",
        "region = 'eu-central-1'",
        "region = 'ap-south-1'",
        "region = 'eu-west-2'\nendpoint = 'https://s3.eu-west-2.amazonaws.com:443/'",
    ] {
        let refused = read("fr/par/par9", lines).unwrap_err();
        assert!(
            refused.starts_with("backup.s3.region is an AWS region outside"),
            "{refused}"
        );
    }
    for lines in [
        "region = 'eu-west-3'",
        "region = 'eu-west-2'\nendpoint = 'https://s3.example.eu'",
        "region = 'eu-future-9'",
    ] {
        assert_eq!(read("fr/par/par9", lines).err(), None, "{lines}");
    }
}

#[test]
fn the_secret_of_a_bucket_is_checked_on_request_and_never_shown() {
    let temp_dir = tempfile::tempdir().unwrap();
    let file = temp_dir.path().join("secret");
    let lines = format!(
        "region = 'eu-west-3'\naccess_key_id = 'id'\nsecret_key_file = '{}'",
        file.display()
    );
    let config = read("fr/par/par9", &lines).unwrap();
    let refusal = || config.check_key_files().unwrap_err().to_string();
    assert!(refusal().contains("secret cannot be read: No such file"));
    std::fs::write(&file, "two words").unwrap();
    assert_eq!(
        refusal(),
        "backup.s3.secret_key_file must name a file with one secret"
    );
    std::fs::write(&file, "hidden\n").unwrap();
    config.check_key_files().unwrap();
    let shown = format!("{:?}", config.location());
    assert!(shown.contains("eunoe") && !shown.contains("hidden"), "{shown}");
}

#[test]
fn uploads_have_checksums_by_default() {
    for (line, expected) in [("", true), ("upload_checksums = false", false)] {
        let config = read("fr/par/par9", &format!("region = 'eu-west-3'\n{line}")).unwrap();
        assert_matches!(config.location(), DestinationLocation::S3(s3) if s3.upload_checksums == expected);
    }
}

#[test]
fn settings_that_cannot_form_a_request_are_refused() {
    for (lines, expected) in [
        ("endpoint = 'https://s3.example.eu '", "form a valid URL"),
        ("endpoint = 'https://s3.example.eu:99999'", "form a valid URL"),
        ("session_token_file = '/token'", "if it has session_token_file"),
        (
            "access_key_id = 'id'\naccess_key_id_file = '/id'",
            "and access_key_id_file",
        ),
        ("access_key_id_file = '/id'", "or neither"),
    ] {
        let refused = read("fr/par/par9", &format!("region = 'eu-west-3'\n{lines}")).unwrap_err();
        assert!(refused.ends_with(expected), "{refused}");
    }
}
