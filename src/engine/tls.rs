//! The TLS settings that every listener has.

use std::path::Path;

use ipfs_kit_http::Tls;

use super::error::EngineError;

/// Loads `SECTION.tls_certificate` and `SECTION.tls_key`; `None` if both are empty.
pub(super) fn load(
    section: &'static str,
    certificate: &Path,
    key: &Path,
) -> Result<Option<Tls>, EngineError> {
    let wrong = |key, reason| EngineError::ListenerSetting { section, key, reason };
    match [certificate, key].map(|path| path.as_os_str().is_empty()) {
        [true, true] => Ok(None),
        [false, false] => Tls::new(certificate, key)
            .map(Some)
            .map_err(|reason| wrong("tls_certificate", reason.to_string())),
        _ => {
            Err(wrong("tls_key", format!("set both it and {section}.tls_certificate, or neither")))
        }
    }
}
