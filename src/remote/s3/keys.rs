//! The static credentials with which S3 requests are signed.

use ipfs_kit_core::remote::{RemoteError, RemoteFault};

use crate::credentials::{Credentials, S3_KEYS};

/// An access key. It is not `Debug`, so that it cannot be logged.
#[derive(Clone)]
pub(super) struct Keys {
    pub id: String,
    pub secret: String,
    pub session_token: Option<String>,
}

impl Keys {
    /// The keys in `credentials`, or else in AWS's variables. The two are never mixed.
    pub fn find(
        credentials: &Credentials,
        variable: impl Fn(&str) -> Option<String>,
    ) -> Result<Option<Self>, RemoteError> {
        let mut values = S3_KEYS.map(|key| credentials.get(key).map(str::to_owned));
        if values.iter().all(Option::is_none) {
            values = S3_KEYS.map(|key| variable(&format!("AWS_{}", key.to_ascii_uppercase())));
        }
        let invalid = |reason: &str| RemoteError::new(RemoteFault::Credentials, reason);
        // object_store panics on a value that cannot be sent in a header.
        if !values.iter().flatten().all(|value| value.bytes().all(|it| it.is_ascii_graphic())) {
            return Err(invalid("S3 credentials consist of printable ASCII without spaces"));
        }
        match values {
            [Some(id), Some(secret), session_token] => Ok(Some(Self { id, secret, session_token })),
            [None, None, None] => Ok(None),
            [None, ..] => Err(invalid("the S3 credentials lack access_key_id")),
            [Some(_), None, _] => Err(invalid("the S3 credentials lack secret_access_key")),
        }
    }

    /// Whether a text contains one of the values.
    pub fn occur_in(&self, text: &str) -> bool {
        let mut values = [&self.id, &self.secret].into_iter().chain(&self.session_token);
        values.any(|value| text.contains(value.as_str()))
    }
}
