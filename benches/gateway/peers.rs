//! The servers that the gateway is compared with, nginx and Kubo, on loopback.

use std::path::Path;
use std::process::Command;

use anyhow::{Context, Result};
use ipfs_kit_launcher::free_address;

use super::http::Url;
use crate::kubo::Kubo;
use crate::program::text;
use crate::server::Server;

const NGINX_CONFIG: &str = include_str!("nginx.conf");
/// Debian installs it outside the `PATH` of ordinary users.
const NGINX_BINARIES: [&str; 2] = ["nginx", "/usr/sbin/nginx"];

/// Serves the files below `root`. `None`, reported as skipped, if nginx is not installed.
pub fn nginx(directory: &Path, root: &Path) -> Result<Option<Server>> {
    let is_installed = |binary: &&str| Command::new(binary).arg("-v").output().is_ok();
    let Some(binary) = NGINX_BINARIES.into_iter().find(is_installed) else {
        eprintln!("SKIPPED: the comparison with nginx, which is not installed");
        return Ok(None);
    };
    let address = free_address()?;
    let config = NGINX_CONFIG.replace("@ADDRESS@", &address).replace("@ROOT@", text(root)?);
    std::fs::create_dir(directory)?;
    std::fs::write(directory.join("nginx.conf"), config)?;
    let mut command = Command::new(binary);
    command.args(["-e", "stderr", "-c", "nginx.conf", "-p"]).arg(directory);
    Server::start(&mut command, directory, address).context("nginx").map(Some)
}

/// Serves the content of `cars`, offline. `None`, reported as skipped, if Kubo can't be installed.
pub fn kubo(directory: &Path, cars: &[Url]) -> Result<Option<Server>> {
    let Some(kubo) = Kubo::install()? else { return Ok(None) };
    let repo = kubo.init(directory)?;
    for car in cars {
        repo.import(|input| car.copy_to(input))?;
    }
    repo.daemon("Addresses.Gateway", &["--offline"]).map(Some)
}
