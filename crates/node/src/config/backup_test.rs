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
