//! How S3 requests are signed: with static keys, with those of a role, or not at all.

use std::sync::Arc;

use ipfs_kit_core::remote::RemoteError;
use object_store::StaticCredentialProvider;
use object_store::aws::{
    AmazonS3Builder, AmazonS3ConfigKey as Key, AwsCredential, AwsCredentialProvider,
};

use super::connector::Connector;
use super::environment::{Environment, Variables};
use super::keys::{Keys, invalid};
use crate::credentials::Credentials;
use crate::http::{self, is_valid_url};

const WEB_IDENTITY: [&str; 2] = ["AWS_WEB_IDENTITY_TOKEN_FILE", "AWS_ROLE_ARN"];
const POD_IDENTITY: [&str; 2] =
    ["AWS_CONTAINER_CREDENTIALS_FULL_URI", "AWS_CONTAINER_AUTHORIZATION_TOKEN_FILE"];
const TASK_PATH: &str = "AWS_CONTAINER_CREDENTIALS_RELATIVE_URI";
const ROLE_VARIABLES: [(&str, Key); 8] = [
    (WEB_IDENTITY[0], Key::WebIdentityTokenFile),
    (WEB_IDENTITY[1], Key::RoleArn),
    ("AWS_ROLE_SESSION_NAME", Key::RoleSessionName),
    ("AWS_ENDPOINT_URL_STS", Key::StsEndpoint),
    (TASK_PATH, Key::ContainerCredentialsRelativeUri),
    (POD_IDENTITY[0], Key::ContainerCredentialsFullUri),
    (POD_IDENTITY[1], Key::ContainerAuthorizationTokenFile),
    ("AWS_EC2_METADATA_SERVICE_ENDPOINT", Key::MetadataEndpoint),
];

#[derive(Clone, PartialEq)]
pub(super) enum Auth {
    Keys(Keys),
    /// With the settings that say who issues its keys.
    Role(Vec<(Key, String)>),
    Anonymous,
}

impl Auth {
    /// `None` if there are no keys. A role is never implied, so no metadata service is contacted without `auth = role`.
    pub fn find(
        credentials: &Credentials,
        environment: &Environment<'_>,
    ) -> Result<Option<Self>, RemoteError> {
        match credentials.get("auth") {
            None | Some("keys") => Ok(Keys::find(credentials, environment)?.map(Self::Keys)),
            Some("role") => Ok(Some(Self::Role(role_settings(environment.variable)?))),
            Some("anonymous") => Ok(Some(Self::Anonymous)),
            Some(_) => Err(invalid("the option auth is keys, role or anonymous")),
        }
    }

    /// Empty unless they are static.
    pub fn keys(&self) -> Keys {
        if let Self::Keys(keys) = self { keys.clone() } else { Keys::default() }
    }

    pub fn provider(
        &self,
        region: &str,
        ca_bundle: Option<&str>,
    ) -> Result<AwsCredentialProvider, RemoteError> {
        let Self::Role(settings) = self else {
            let Keys { id: key_id, secret: secret_key, session_token: token } = self.keys();
            return Ok(Arc::new(StaticCredentialProvider::new(AwsCredential {
                key_id,
                secret_key,
                token,
            })));
        };
        // The other issuers are local, and a proxy would reach its own.
        let is_sts = settings.iter().any(|(key, _)| *key == Key::WebIdentityTokenFile);
        let client =
            http::client_with(false, ca_bundle, |it| if is_sts { it } else { it.no_proxy() })?;
        // object_store creates its providers only as part of a store.
        let builder = AmazonS3Builder::new().with_bucket_name("unused").with_region(region);
        let builder = settings.iter().fold(builder, |it, (key, value)| it.with_config(*key, value));
        let store = builder.with_http_connector(Connector::of_role(client)).build();
        Ok(Arc::clone(store.map_err(|error| invalid(error.to_string()))?.credentials()))
    }
}

/// With half of an issuer's settings, object_store would silently use the instance's role.
fn role_settings(variable: Variables<'_>) -> Result<Vec<(Key, String)>, RemoteError> {
    for [one, other] in [WEB_IDENTITY, POD_IDENTITY] {
        if variable(one).is_some() != variable(other).is_some() {
            return Err(invalid(format!("a role needs both {one} and {other}, or neither")));
        }
    }
    if [WEB_IDENTITY[0], POD_IDENTITY[0], TASK_PATH]
        .into_iter()
        .all(|name| variable(name).is_none())
        && variable("AWS_EC2_METADATA_DISABLED").is_some_and(|it| it.eq_ignore_ascii_case("true"))
    {
        return Err(invalid(
            "AWS_EC2_METADATA_DISABLED is set, and no other variable names a role",
        ));
    }
    // object_store panics if this token cannot be a header.
    if let Some(file) = variable(POD_IDENTITY[1])
        && crate::ini::read(file.as_ref(), |_| Ok(())).is_ok_and(|it| it.contains(char::is_control))
    {
        return Err(invalid(format!(
            "the token in {file} has a line break or another control character; remove it"
        )));
    }
    let setting = |(name, key): (&str, Key)| {
        let value = variable(name)?.trim_end_matches('/').to_owned();
        let is_valid = match key {
            Key::StsEndpoint | Key::ContainerCredentialsFullUri | Key::MetadataEndpoint => {
                is_valid_url(&value)
            }
            Key::ContainerCredentialsRelativeUri => {
                value.starts_with('/') && value.parse::<hyper::Uri>().is_ok()
            }
            _ => true,
        };
        Some(if is_valid {
            Ok((key, value))
        } else {
            Err(invalid(format!("{name} is not a valid URL")))
        })
    };
    ROLE_VARIABLES.into_iter().filter_map(setting).collect()
}
