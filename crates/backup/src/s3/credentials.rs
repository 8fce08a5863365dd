//! Selects the source of a bucket's credentials.

use std::fmt;
use std::path::PathBuf;

use super::issuer::Issuer;
use super::key_files::KeyFiles;

/// The address of the ECS agent.
const TASK_URL: &str = "http://169.254.170.2";
/// The address of the instance metadata service.
const INSTANCE_URL: &str = "http://169.254.169.254";

/// The source of a bucket's credentials. Its `Debug` output shows only the kind of source.
#[derive(Clone, PartialEq, Eq)]
pub struct S3Credentials(pub(super) Origin);

#[derive(Clone, PartialEq, Eq)]
pub(super) enum Origin {
    Files(KeyFiles),
    Variables {
        id: String,
        secret: String,
        token: Option<String>,
    },
    Issuer(Issuer),
    /// There is no source, for this reason. Every request fails.
    Missing(&'static str),
}

impl S3Credentials {
    /// Uses an access key in files.
    pub fn from_files(files: KeyFiles) -> Self {
        Self(Origin::Files(files))
    }

    /// Uses the first source that the `AWS_*` variables name, in the order of Amazon's SDKs, or else the
    /// instance's role. An incomplete source is never replaced by a later one. No variable changes the
    /// bucket's endpoint or region. `region` is the bucket's, and selects STS unless `AWS_REGION` is set.
    pub fn from_variables(region: &str, lookup: impl Fn(&str) -> Option<String>) -> Self {
        let variable = |name: &str| {
            let value = lookup(name).map(|value| value.trim().to_owned());
            value.filter(|value| !value.is_empty())
        };
        let origin = access_key(&variable)
            .or_else(|| web_identity(&variable, region))
            .or_else(|| container(&variable))
            .unwrap_or_else(|| instance(&variable));
        Self(origin)
    }
}

type Variables<'a> = &'a dyn Fn(&str) -> Option<String>;

fn access_key(variable: Variables<'_>) -> Option<Origin> {
    match (variable("AWS_ACCESS_KEY_ID"), variable("AWS_SECRET_ACCESS_KEY")) {
        (Some(id), Some(secret)) => Some(Origin::Variables {
            id,
            secret,
            token: variable("AWS_SESSION_TOKEN"),
        }),
        (None, None) => None,
        (Some(_), None) | (None, Some(_)) => Some(Origin::Missing(
            "set both AWS_ACCESS_KEY_ID and AWS_SECRET_ACCESS_KEY, or neither",
        )),
    }
}

fn web_identity(variable: Variables<'_>, region: &str) -> Option<Origin> {
    match (variable("AWS_ROLE_ARN"), variable("AWS_WEB_IDENTITY_TOKEN_FILE")) {
        (Some(role), Some(token_file)) => {
            let region = variable("AWS_REGION").unwrap_or_else(|| region.to_owned());
            Some(Origin::Issuer(Issuer::WebIdentity {
                url: variable("AWS_ENDPOINT_URL_STS").unwrap_or_else(|| sts_url(&region)),
                role,
                session: variable("AWS_ROLE_SESSION_NAME").unwrap_or_else(|| "eunoe".to_owned()),
                token_file: token_file.into(),
            }))
        }
        (None, None) => None,
        (Some(_), None) | (None, Some(_)) => Some(Origin::Missing(
            "set both AWS_ROLE_ARN and AWS_WEB_IDENTITY_TOKEN_FILE, or neither",
        )),
    }
}

fn sts_url(region: &str) -> String {
    let domain = match region.split('-').next() {
        Some("eusc") => "amazonaws.eu",
        Some("cn") => "amazonaws.com.cn",
        _ => "amazonaws.com",
    };
    format!("https://sts.{region}.{domain}")
}

fn container(variable: Variables<'_>) -> Option<Origin> {
    let task = variable("AWS_CONTAINER_CREDENTIALS_RELATIVE_URI");
    let task = task.map(|path| format!("{TASK_URL}/{}", path.trim_start_matches('/')));
    Some(Origin::Issuer(Issuer::Container {
        url: task.or_else(|| variable("AWS_CONTAINER_CREDENTIALS_FULL_URI"))?,
        token_file: variable("AWS_CONTAINER_AUTHORIZATION_TOKEN_FILE").map(PathBuf::from),
        token: variable("AWS_CONTAINER_AUTHORIZATION_TOKEN"),
    }))
}

fn instance(variable: Variables<'_>) -> Origin {
    if variable("AWS_EC2_METADATA_DISABLED").is_some_and(|value| value.eq_ignore_ascii_case("true")) {
        return Origin::Missing("none are configured, and AWS_EC2_METADATA_DISABLED is set");
    }
    let url = variable("AWS_EC2_METADATA_SERVICE_ENDPOINT").unwrap_or_else(|| INSTANCE_URL.to_owned());
    Origin::Issuer(Issuer::Instance { url })
}

impl fmt::Debug for S3Credentials {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let kind = match &self.0 {
            Origin::Files(_) => "files",
            Origin::Variables { .. } => "variables",
            Origin::Issuer(issuer) => issuer.name(),
            Origin::Missing(_) => "missing",
        };
        write!(f, "S3Credentials({kind})")
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    /// Returns the issuer's URL. Sends nothing.
    fn url(region: &str, variables: &[(&str, &str)]) -> String {
        let lookup = |name: &str| Some(variables.iter().find(|(key, _)| *key == name)?.1.to_owned());
        let Origin::Issuer(issuer) = S3Credentials::from_variables(region, lookup).0 else {
            panic!("no issuer is selected");
        };
        match issuer {
            Issuer::WebIdentity { url, .. } | Issuer::Container { url, .. } | Issuer::Instance { url } => url,
        }
    }

    #[test]
    fn issuers_have_amazons_addresses_by_default() {
        let role = [
            ("AWS_ROLE_ARN", "role"),
            ("AWS_WEB_IDENTITY_TOKEN_FILE", "/token"),
            ("AWS_ENDPOINT_URL", "https://elsewhere.example"),
        ];
        assert_eq!(url("eu-west-3", &role), "https://sts.eu-west-3.amazonaws.com");
        assert_eq!(
            url("eusc-de-east-1", &role),
            "https://sts.eusc-de-east-1.amazonaws.eu"
        );
        let task = [("AWS_CONTAINER_CREDENTIALS_RELATIVE_URI", "/v2/credentials/1")];
        assert_eq!(url("eu-west-3", &task), format!("{TASK_URL}/v2/credentials/1"));
        assert_eq!(url("eu-west-3", &[("AWS_ACCESS_KEY_ID", "")]), INSTANCE_URL);
    }
}
