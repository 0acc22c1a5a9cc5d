//! The node that flags, environment and configuration mean.

use ipfs_kit_client::address::AddressError;
use ipfs_kit_client::{Client, Target};
use ipfs_kit_config::Loaded;
use ipfs_kit_core::error_code::Code;

use super::args::Globals;
use super::error::CliError;

/// Finds it. Nothing is sent yet.
pub fn find(globals: &Globals, loaded: &Loaded) -> Result<Client, CliError> {
    let address = globals.api.as_deref().map(str::parse).transpose();
    let address = address.map_err(|error: AddressError| {
        CliError::new(Code::Usage, "the API's address is not valid").because(&error)
    })?;
    let (folder, token_file) = (loaded.settings.folder.clone(), globals.token_file.clone());
    Ok(Client::of(Target { folder, address, token_file })?)
}

#[cfg(test)]
mod tests;
