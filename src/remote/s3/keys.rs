//! The static credentials with which S3 requests are signed.

use ipfs_kit_core::remote::{RemoteError, RemoteFault};

use super::environment::Environment;
use crate::credentials::{Credentials, S3_KEYS};

/// An access key. It is not `Debug`, so that it cannot be logged.
#[derive(Clone, Default, PartialEq)]
pub(super) struct Keys {
    pub id: String,
    pub secret: String,
    pub session_token: Option<String>,
}

pub(super) fn invalid(reason: impl AsRef<str>) -> RemoteError {
    RemoteError::new(RemoteFault::Credentials, reason)
}

impl Keys {
    /// The first source that has any part of a key must have all of it.
    pub fn find(
        credentials: &Credentials,
        environment: &Environment<'_>,
    ) -> Result<Option<Self>, RemoteError> {
        let profile = credentials.get("profile");
        let variable =
            |key: &str| (environment.variable)(&format!("AWS_{}", key.to_ascii_uppercase()));
        let sources = [
            S3_KEYS.map(|key| credentials.get(key).map(str::to_owned)),
            S3_KEYS.map(|key| variable(key).filter(|_| profile.is_none())),
            S3_KEYS.map(|key| environment.in_profile(&format!("aws_{key}"))),
        ];
        let values =
            sources.into_iter().find(|it| it.iter().any(Option::is_some)).unwrap_or_default();
        // object_store panics on a value that cannot be sent in a header.
        if !values.iter().flatten().all(|value| value.bytes().all(|it| it.is_ascii_graphic())) {
            return Err(invalid("S3 credentials consist of printable ASCII without spaces"));
        }
        match (values, profile) {
            ([Some(id), Some(secret), session_token], _) => {
                Ok(Some(Self { id, secret, session_token }))
            }
            ([None, None, None], None) => Ok(None),
            ([None, None, None], Some(name)) => {
                Err(invalid(format!("the AWS profile {name} is absent, or has no static keys")))
            }
            ([None, ..], _) => Err(invalid("the S3 credentials lack access_key_id")),
            ([Some(_), None, _], _) => Err(invalid("the S3 credentials lack secret_access_key")),
        }
    }

    /// Whether a text contains one of the values.
    pub fn occur_in(&self, text: &str) -> bool {
        let mut values = [&self.id, &self.secret].into_iter().chain(&self.session_token);
        values.any(|value| !value.is_empty() && text.contains(value.as_str()))
    }
}
