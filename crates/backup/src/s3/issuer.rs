//! Services that issue temporary credentials for a role.

use std::path::{Path, PathBuf};
use std::time::{Duration, SystemTime};

use jiff::Timestamp;
use object_store::aws::AwsCredential;
use object_store::client::HttpClient;
use object_store::signer::{Method, Url};
use serde_json::Value;

use super::key_files::read_named;
use super::request::{get, send, set_header};

/// The lifetime assumed for credentials without a readable expiry time. It is the shortest that STS grants.
const LIFETIME_DEFAULT: Duration = Duration::from_mins(15);
/// The longest time for which credentials are used.
const LIFETIME_MAX: Duration = Duration::from_hours(12);

/// An issuer, and what to present to it.
#[derive(Clone, PartialEq, Eq)]
pub(super) enum Issuer {
    /// STS, which exchanges a service account's token (IRSA).
    WebIdentity {
        url: String,
        role: String,
        session: String,
        token_file: PathBuf,
    },
    /// The agent of EKS Pod Identity or of an ECS task. A token file takes precedence over a token.
    Container {
        url: String,
        token_file: Option<PathBuf>,
        token: Option<String>,
    },
    /// The instance metadata service, version 2.
    Instance { url: String },
}

impl Issuer {
    pub(super) fn name(&self) -> &'static str {
        match self {
            Self::WebIdentity { .. } => "STS",
            Self::Container { .. } => "the container's credentials endpoint",
            Self::Instance { .. } => "the instance metadata service",
        }
    }

    /// Whether a proxy from the environment may carry the requests. It would read a token that is sent without
    /// TLS, and an agent or a metadata service belongs to this machine.
    pub(super) fn may_use_proxy(&self) -> bool {
        matches!(self, Self::WebIdentity { url, .. } if url.starts_with("https://"))
    }

    /// Requests credentials, and returns them with their remaining lifetime.
    pub(super) async fn issue(&self, client: &HttpClient) -> Result<(AwsCredential, Duration), String> {
        match self {
            Self::WebIdentity {
                url,
                role,
                session,
                token_file,
            } => {
                let token = read_token(token_file).await?;
                let query = [
                    ("Action", "AssumeRoleWithWebIdentity"),
                    ("Version", "2011-06-15"),
                    ("RoleArn", role.as_str()),
                    ("RoleSessionName", session.as_str()),
                    ("WebIdentityToken", token.as_str()),
                ];
                let url = Url::parse_with_params(url, query).map_err(|_| "the URL is invalid".to_owned())?;
                let mut request = get(url.as_str())?;
                *request.method_mut() = Method::POST;
                let xml = send(client, request).await?;
                from_fields("SessionToken", |name| element(&xml, name))
            }
            Self::Container {
                url,
                token_file,
                token,
            } => {
                let token = match token_file {
                    Some(path) => Some(read_token(path).await?),
                    None => token.clone(),
                };
                let mut request = get(url)?;
                if let Some(token) = token {
                    set_header(&mut request, "authorization", &token)?;
                }
                from_json(&send(client, request).await?)
            }
            Self::Instance { url } => from_json(&ask_instance(client, url).await?),
        }
    }
}

/// Returns the JSON document with the credentials of the instance's role.
async fn ask_instance(client: &HttpClient, url: &str) -> Result<String, String> {
    let url = url.trim_end_matches('/');
    let mut request = get(&format!("{url}/latest/api/token"))?;
    *request.method_mut() = Method::PUT;
    set_header(&mut request, "x-aws-ec2-metadata-token-ttl-seconds", "600")?;
    set_header(&mut request, "content-length", "0")?;
    let token = send(client, request).await?;
    let about = |role: &str| {
        let mut request = get(&format!("{url}/latest/meta-data/iam/security-credentials/{role}"))?;
        set_header(&mut request, "x-aws-ec2-metadata-token", token.trim())?;
        Ok::<_, String>(request)
    };
    let role = send(client, about("")?).await?;
    send(client, about(role.trim())?).await
}

async fn read_token(path: &Path) -> Result<String, String> {
    let path = path.to_owned();
    let read = tokio::task::spawn_blocking(move || read_named(&path)).await;
    read.map_err(|error| error.to_string())?
}

/// Returns the text of an XML element. Keys, tokens and times contain no character that XML escapes.
fn element(xml: &str, name: &str) -> Option<String> {
    let (_, rest) = xml.split_once(format!("<{name}>").as_str())?;
    Some(rest.split_once('<')?.0.trim().to_owned())
}

fn from_json(text: &str) -> Result<(AwsCredential, Duration), String> {
    let json: Value = serde_json::from_str(text).map_err(|_| "the response is not JSON".to_owned())?;
    from_fields("Token", |name| json.get(name)?.as_str().map(str::to_owned))
}

fn from_fields(
    token_field: &str,
    field: impl Fn(&str) -> Option<String>,
) -> Result<(AwsCredential, Duration), String> {
    let required = |name: &str| field(name).ok_or_else(|| format!("the response has no {name}"));
    let credential = AwsCredential {
        key_id: required("AccessKeyId")?,
        secret_key: required("SecretAccessKey")?,
        token: field(token_field).filter(|token| !token.is_empty()),
    };
    let expiry = field("Expiration").and_then(|time| time.parse::<Timestamp>().ok());
    let lifetime = expiry.map_or(LIFETIME_DEFAULT, |expiry| {
        let expiry = Duration::from_secs(u64::try_from(expiry.as_second()).unwrap_or(0));
        expiry.saturating_sub(SystemTime::UNIX_EPOCH.elapsed().unwrap_or_default())
    });
    Ok((credential, lifetime.min(LIFETIME_MAX)))
}
