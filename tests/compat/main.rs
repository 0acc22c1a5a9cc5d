//! Checks files that are generated from the code: `interface.txt` and `docs/reference`. `IPFS_KIT_UPDATE=1` rewrites
//! them. The data directories in `releases/` are opened by `tests/program/releases.rs`.

#[cfg(test)]
mod files;
#[cfg(test)]
mod interface;
#[cfg(test)]
mod reference;
