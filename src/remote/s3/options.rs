//! How one machine accesses a bucket: its credentials, and the options beside them.

use ipfs_kit_core::remote::{RemoteError, RemoteFault};

use super::auth::Auth;
use super::environment::Environment;
use crate::credentials::Credentials;

/// Checked, and with everything that the environment adds.
#[derive(Clone, PartialEq)]
pub(crate) struct Options {
    pub(super) auth: Auth,
    /// Whether the bucket is in the host name; `None` means only on AWS.
    pub(super) is_virtual_host: Option<bool>,
    pub(super) storage_class: Option<String>,
    pub(super) encryption: Option<String>,
    pub(super) kms_key_id: Option<String>,
    pub(super) is_requester_pays: bool,
    pub(super) ca_bundle: Option<String>,
}

impl Options {
    /// `None` if there are no credentials.
    pub(super) fn find(
        credentials: &Credentials,
        environment: &Environment<'_>,
    ) -> Result<Option<Self>, RemoteError> {
        let Some(auth) = Auth::find(credentials, environment)? else { return Ok(None) };
        let invalid = |key, rule: &str| {
            RemoteError::new(RemoteFault::Credentials, format!("the option {key} must be {rule}"))
        };
        let choice = |key, values: &[&'static str]| {
            let given =
                credentials.get(key).map(str::to_owned).or_else(|| environment.in_profile(key));
            let find =
                |given: String| values.iter().copied().find(|it| it.eq_ignore_ascii_case(&given));
            given.map(|it| find(it).ok_or_else(|| invalid(key, &values.join(" or ")))).transpose()
        };
        let header = |key| match credentials.get(key) {
            Some(text) if !text.bytes().all(|it| it.is_ascii_graphic()) => {
                Err(invalid(key, "printable ASCII without spaces"))
            }
            text => Ok(text.map(str::to_owned)),
        };
        let kms_key_id = header("sse_kms_key_id")?;
        let kinds = &["AES256", "aws:kms", "aws:kms:dsse"][usize::from(kms_key_id.is_some())..];
        let encryption =
            choice("server_side_encryption", kinds)?.or(kms_key_id.as_ref().map(|_| "aws:kms"));
        let style = choice("addressing_style", &["auto", "path", "virtual"])?;
        let ca_bundle = credentials.get("ca_bundle").map(str::to_owned);
        // It may be set for other programs. If it is unusable and needed, the certificate is refused.
        let shared_bundle = environment.setting(&["AWS_CA_BUNDLE"], "ca_bundle");
        Ok(Some(Self {
            auth,
            is_virtual_host: style.filter(|it| *it != "auto").map(|it| it == "virtual"),
            storage_class: header("storage_class")?,
            encryption: encryption.map(str::to_owned),
            kms_key_id,
            is_requester_pays: choice("request_payer", &["requester"])?.is_some(),
            ca_bundle: ca_bundle.or(shared_bundle.filter(|it| crate::http::read_roots(it).is_ok())),
        }))
    }
}
