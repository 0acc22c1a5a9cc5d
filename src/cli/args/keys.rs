//! `key …`: the keys that sign IPNS records.

use std::path::PathBuf;

use clap::{Subcommand, ValueEnum};

/// `key …`
#[derive(Debug, Subcommand)]
pub enum KeyCommand {
    /// Generate an Ed25519 key
    Gen {
        /// Name of the key
        name: String,
    },
    /// List this node's keys and their IPNS names
    Ls,
    /// Delete a key permanently, and stop republishing its IPNS name
    Rm {
        /// Name of the key
        name: String,
    },
    /// Import an Ed25519 or RSA key in either of Kubo's export formats
    Import {
        /// Name to store the key under
        name: String,
        /// The key file, or - for standard input
        file: PathBuf,
    },
    /// Write a private key to a file, unencrypted
    Export {
        /// Name of the key
        name: String,
        /// Destination file, which must not exist yet, or - for standard output [default: NAME.key or NAME.pem]
        #[arg(short = 'o', long = "to", value_name = "FILE")]
        dest: Option<PathBuf>,
        /// Format of the file
        #[arg(long, value_enum, default_value = "libp2p-protobuf-cleartext")]
        format: KeyFormatArg,
    },
}

/// The format of a key file, named as in Kubo.
#[derive(Clone, Copy, Debug, PartialEq, Eq, ValueEnum)]
pub enum KeyFormatArg {
    /// libp2p's binary encoding
    #[value(name = "libp2p-protobuf-cleartext")]
    Protobuf,
    /// PKCS #8 in PEM, as OpenSSL writes it
    #[value(name = "pem-pkcs8-cleartext")]
    Pem,
}
