//! The node that flags, environment and configuration mean.

use ipfs_kit_client::address::{AddressError, Endpoint};
use ipfs_kit_client::context::{self, Context, Contexts};
use ipfs_kit_client::folder::ApiToken;
use ipfs_kit_client::{Client, Error, Target};
use ipfs_kit_config::Loaded;
use ipfs_kit_core::error_code::Code;

use super::args::Globals;
use super::error::CliError;

/// Nothing is sent yet.
pub fn find(globals: &Globals, loaded: &Loaded) -> Result<Client, CliError> {
    let endpoint = globals.api.as_deref().map(str::parse::<Endpoint>).transpose();
    let endpoint = endpoint.map_err(|error: AddressError| {
        CliError::new(Code::Usage, "the API's address is not valid").because(&error)
    })?;
    let context = match (endpoint, &globals.context) {
        (Some(_), Some(_)) => {
            return Err(CliError::new(Code::Usage, "both --api and --context are given")
                .hint("omit one of them"));
        }
        (Some(endpoint), _) if endpoint.is_tls => given_context(globals, vec![endpoint])?,
        (None, Some(name)) => saved_context(globals, name)?,
        (endpoint, _) => {
            let (folder, token_file) = (loaded.settings.folder.clone(), globals.token_file.clone());
            return Ok(Client::of(Target {
                folder,
                address: endpoint.map(|it| it.address),
                token_file,
            })?);
        }
    };
    Ok(Client::of_context(&context)?)
}

/// With the credentials of the flags. The local node's token is never sent to a URL unasked.
pub(crate) fn given_context(
    globals: &Globals,
    endpoints: Vec<Endpoint>,
) -> Result<Context, CliError> {
    let file = globals.token_file.as_ref().ok_or_else(|| {
        CliError::new(Code::Unauthorised, "a token is required")
            .hint("pass --token-file FILE; ipfs-kit api token create on a master prints one")
    })?;
    let token = ApiToken::read(file).map_err(|source| Error::Token { source })?;
    let ca = globals.ca_file.as_deref().map(context::read_ca).transpose().map_err(Error::from)?;
    Ok(Context { endpoints, token, ca: ca.unwrap_or_default() })
}

/// The flags override its credentials.
pub(crate) fn saved_context(globals: &Globals, name: &str) -> Result<Context, Error> {
    let mut saved = Contexts::of_user()?.get(name)?;
    // A token in the environment may be another cluster's.
    let exported = std::env::var_os("IPFS_KIT_TOKEN_FILE").map(Into::into);
    if let Some(file) = &globals.token_file
        && globals.token_file != exported
    {
        saved.token = ApiToken::read(file).map_err(|source| Error::Token { source })?;
    }
    if let Some(file) = &globals.ca_file {
        saved.ca = context::read_ca(file)?;
    }
    Ok(saved)
}

/// Fills in `api` and `context`: a flag wins over a variable, and that over the current context.
pub(crate) fn select_node(mut globals: Globals) -> Result<Globals, CliError> {
    if globals.is_local {
        return Ok(globals);
    }
    let variable = |name: &str| std::env::var(format!("IPFS_KIT_{name}")).ok();
    if globals.context.is_none() {
        globals.api = globals.api.or_else(|| variable("API"));
    }
    if !globals.is_remote() && globals.folder.is_none() && globals.config.is_none() {
        globals.context = variable("CONTEXT").filter(|it| !it.is_empty());
        if let (None, None, Ok(contexts)) =
            (&globals.context, variable("FOLDER").or(variable("CONFIG")), Contexts::of_user())
        {
            globals.context = contexts.current().map_err(Error::from)?;
        }
    }
    globals.is_local = globals.context.take_if(|it| it == context::LOCAL).is_some();
    Ok(globals)
}

/// For commands that change this machine's data directory.
pub(crate) fn refuse_context(globals: &Globals) -> Result<(), CliError> {
    // Earlier releases ignored an address here, but took no URL.
    let url = globals.api.as_ref().filter(|it| it.starts_with("http") && it.contains("://"));
    globals.context.as_ref().or(url).map_or(Ok(()), |name| {
        Err(CliError::new(
            Code::Usage,
            format!("this command works on a local node, but {name} is selected"),
        )
        .hint("run it on the node's machine, or pass --context local"))
    })
}

#[cfg(test)]
mod tests;
