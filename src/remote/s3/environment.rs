//! AWS's variables and profiles.

use std::path::{Path, PathBuf};

use ipfs_kit_core::remote::{RemoteError, RemoteFault};

use crate::credentials::{Credentials, S3_KEYS};
use crate::ini;

/// Reads an environment variable.
pub(super) type Variables<'a> = &'a dyn Fn(&str) -> Option<String>;

/// The variables, and one profile that they take precedence over.
pub(super) struct Environment<'a> {
    pub variable: Variables<'a>,
    /// Keys and values; a later one takes precedence.
    pub profile: Vec<(String, String)>,
}

impl<'a> Environment<'a> {
    /// With the profile of the option `profile`, of `AWS_PROFILE`, or else `default_profile`. It blocks.
    pub fn load(
        credentials: &Credentials,
        variable: Variables<'a>,
        default_profile: Option<&str>,
    ) -> Result<Self, RemoteError> {
        // Whoever gives keys in variables needs no readable profile, and has not asked for the default one.
        let has_keys =
            variable("AWS_ACCESS_KEY_ID").is_some() && credentials.get("profile").is_none();
        let implied =
            variable("AWS_PROFILE").or(default_profile.filter(|_| !has_keys).map(str::to_owned));
        let name = credentials.get("profile").or(implied.as_deref());
        let Some(name) = name.filter(|_| credentials.get(S3_KEYS[0]).is_none()) else {
            return Ok(Self { variable, profile: Vec::new() });
        };
        let mut profile = Vec::new();
        for (moved, usual) in
            [("AWS_CONFIG_FILE", "config"), ("AWS_SHARED_CREDENTIALS_FILE", "credentials")]
        {
            let usual = || Some(Path::new(&variable("HOME")?).join(".aws").join(usual));
            // People switch a file off by naming this one.
            let file =
                variable(moved).map(PathBuf::from).or_else(usual).filter(|it| it != "/dev/null");
            let Some(file) = file else { continue };
            let invalid = |reason| {
                RemoteError::new(RemoteFault::Credentials, format!("{} {reason}", file.display()))
            };
            match ini::read(&file, |_| Ok(()))
                .and_then(|text| Ok(settings_of(&ini::entries(&text)?, name)))
            {
                Err(_) if has_keys => {}
                settings => profile.extend(settings.map_err(invalid)?),
            }
        }
        Ok(Self { variable, profile })
    }

    pub fn in_profile(&self, key: &str) -> Option<String> {
        self.profile.iter().rfind(|it| it.0 == key).map(|it| it.1.clone())
    }

    /// The first of these variables that is set, or else a key of the profile.
    pub fn setting(&self, variables: &[&str], key: &str) -> Option<String> {
        variables.iter().find_map(|name| (self.variable)(name)).or_else(|| self.in_profile(key))
    }

    pub fn endpoint(&self) -> Option<String> {
        self.setting(&["AWS_ENDPOINT_URL_S3", "AWS_ENDPOINT_URL"], "endpoint_url")
    }

    pub fn region(&self) -> Option<String> {
        self.setting(&["AWS_REGION", "AWS_DEFAULT_REGION"], "region")
    }
}

/// What a profile and its `services` section say about S3, the most specific last.
pub(super) fn settings_of(entries: &[ini::Entry<'_>], name: &str) -> Vec<(String, String)> {
    let is_own = |it: &ini::Entry<'_>| {
        it.section.strip_prefix("profile ").unwrap_or(it.section).trim() == name
    };
    let services = entries
        .iter()
        .find(|it| is_own(it) && it.key == "services")
        .map(|it| format!("services {}", it.value));
    let general = entries.iter().filter(|it| is_own(it) && it.parent.is_none());
    let of_s3 = entries.iter().filter(|it| {
        it.parent == Some("s3") && (is_own(it) || Some(it.section) == services.as_deref())
    });
    let all = general.chain(of_s3).filter(|it| !it.value.is_empty());
    all.map(|it| (it.key.to_ascii_lowercase(), it.value.to_owned())).collect()
}
