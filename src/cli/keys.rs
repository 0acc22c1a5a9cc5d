//! `key gen`, `ls`, `rm`, `import` and `export`.

use std::fs::{self, File, OpenOptions};
use std::io::{self, Write};
use std::os::unix::fs::OpenOptionsExt;
use std::path::{Path, PathBuf};

use data_encoding::BASE64;
use ipfs_kit_content::ipns::key::MAX_KEY_LEN_BYTES;
use ipfs_kit_core::error_code::Code;
use ipfs_kit_core::ops::{
    self, KeyExportRequest, KeyFormat, KeyImportRequest, KeyRequest, Nothing,
};
use serde_json::json;

use super::args::{KeyCommand, KeyFormatArg};
use super::download::refuse_terminal;
use super::error::{CliError, Done, VerbResult};
use super::output::Column;
use super::session::Session;
use super::source::Source;

static KEY: &[Column] = &[Column::text("NAME", "/name"), Column::text("ID", "/id")];
static EXPORTED: &[Column] = &[Column::text("NAME", "/name"), Column::text("FILE", "/file")];

/// Runs `key …`.
pub async fn run<W: Write>(session: &mut Session<W>, command: KeyCommand) -> VerbResult {
    let client = &session.client;
    let info = match command {
        KeyCommand::Gen { name } => client.run::<ops::KeyGen>(&KeyRequest { name }).await?,
        KeyCommand::Rm { name } => {
            let what = "The key will be deleted. Without a copy, its IPNS name can't be updated.";
            session.confirm_on_terminal(what, &name).await?;
            client.run::<ops::KeyRm>(&KeyRequest { name }).await?
        }
        KeyCommand::Import { name, file } => {
            client.run::<ops::KeyImport>(&import_request(name, &file)?).await?
        }
        KeyCommand::Ls => {
            let keys = client.run::<ops::KeyLs>(&Nothing {}).await?;
            session.print_all(&keys.items, KEY)?;
            return Ok(Done::Fully);
        }
        KeyCommand::Export { name, dest, format } => {
            return export::<ops::KeyExport, W>(session, name, dest, format).await;
        }
    };
    session.print(&info, KEY, "/id")?;
    Ok(Done::Fully)
}

pub(super) async fn export<
    O: ops::Operation<Request = KeyExportRequest, Response = ops::KeyExported>,
    W: Write,
>(
    session: &mut Session<W>,
    name: String,
    dest: Option<PathBuf>,
    format: KeyFormatArg,
) -> VerbResult {
    let (format, extension) = match format {
        KeyFormatArg::Protobuf => (KeyFormat::Protobuf, "key"),
        KeyFormatArg::Pem => (KeyFormat::Pem, "pem"),
    };
    let request = KeyExportRequest { name: name.clone(), format };
    let exported = session.client.run::<O>(&request).await?;
    let key = BASE64.decode(exported.key.as_bytes());
    let key = key.map_err(|_| CliError::new(Code::Protocol, "the exported key is not base64"))?;
    let dest = dest.unwrap_or_else(|| format!("{name}.{extension}").into());
    if dest == Path::new("-") {
        if format == KeyFormat::Protobuf {
            refuse_terminal("redirect standard output, or name a file with -o")?;
        }
        session.out.bytes(&key)?;
        session.out.flush()?;
        return Ok(Done::Fully);
    }
    write_secret(&dest, &key).map_err(|error| {
        CliError::new(Code::Destination, format!("cannot create {}", dest.display()))
            .because(&error)
            .hint("name a new file in a writable directory with -o")
    })?;
    session.print(&json!({ "name": name, "file": dest.to_string_lossy() }), EXPORTED, "/file")?;
    Ok(Done::Fully)
}

/// Creates a file for its owner only. It is synced, because the user may delete the node's copy next.
fn write_secret(dest: &Path, secret: &[u8]) -> io::Result<()> {
    let mut file = OpenOptions::new().write(true).create_new(true).mode(0o600).open(dest)?;
    if let Err(error) = file.write_all(secret).and_then(|()| file.sync_all()) {
        // The write's error is the one to report.
        let _ = fs::remove_file(dest);
        return Err(error);
    }
    let parent = dest.parent().filter(|parent| !parent.as_os_str().is_empty());
    File::open(parent.unwrap_or(Path::new(".")))?.sync_all()
}

pub(super) fn import_request(name: String, file: &Path) -> Result<KeyImportRequest, CliError> {
    let file = Source::open(file)?.read_bounded(MAX_KEY_LEN_BYTES as u64, "a key")?;
    Ok(KeyImportRequest { name, key: BASE64.encode(&file) })
}
