//! This node's IPNS keys. The operations run locally, so a private key never reaches another member.

use data_encoding::BASE64;
use ipfs_kit_actors::api::Failure;
use ipfs_kit_actors::naming::keystore::{Keystore, KeystoreError, SELF};
use ipfs_kit_content::ipns::key::{KeyError, MAX_KEY_LEN_BYTES, PrivateKey};
use ipfs_kit_core::error_code::Code;
use ipfs_kit_core::ops::{
    self, Handles, IpnsKey, KeyExportRequest, KeyExported, KeyFormat, KeyImportRequest, KeyList,
    KeyRenameRequest, KeyRenamed, KeyRequest, Nothing,
};
use ipfs_kit_handlers::refusals::stopping;
use ipfs_kit_handlers::{Caller, Context, failure};

use crate::Names;

pub(crate) fn keystore_failure(error: KeystoreError) -> Failure {
    let (code, hint) = match &error {
        KeystoreError::Label | KeystoreError::Reserved => (Code::Usage, "use another name"),
        KeystoreError::Unknown(label) if label == SELF => (
            Code::NotFound,
            "it is generated when ipfs.network is first turned on; `key.gen` creates another key",
        ),
        KeystoreError::Unknown(_) => (Code::NotFound, "`key.ls` lists this node's keys"),
        KeystoreError::Exists(_) => (Code::Conflict, "nothing was changed; `key.ls` shows it"),
        KeystoreError::TooMany => (Code::TooLarge, "`key.rm` removes one"),
        KeystoreError::SequenceExhausted => (Code::Conflict, "publish with another key"),
        KeystoreError::Record(_) => (Code::TooLarge, "nothing was published; use a shorter path"),
        KeystoreError::Disk(error) if error.is_full() => (Code::Full, "free some disk space"),
        KeystoreError::Disk(_) => (Code::Store, "check the disk of the data directory"),
        KeystoreError::Stopping(_) => return stopping(),
    };
    failure(code, error.to_string()).hint(hint)
}

fn unusable(reason: KeyError) -> Failure {
    failure(Code::Usage, format!("the key can't be used: {reason}"))
        .hint("import an Ed25519 or RSA key that `key.export` or Kubo has exported")
}

pub(crate) fn keystore(ctx: &Context) -> Result<&Keystore, Failure> {
    let keystore = ctx.naming.keystore.as_ref();
    keystore.ok_or_else(|| failure(Code::NotRunning, "this node has no keystore".into()))
}

pub(crate) fn generate_key(ctx: &Context) -> Result<PrivateKey, Failure> {
    let mut seed = [0; 32];
    ctx.entropy.fill(&mut seed);
    PrivateKey::from_seed(seed).map_err(unusable)
}

pub(crate) fn decode_key(text: &str) -> Result<PrivateKey, Failure> {
    if text.len() > BASE64.encode_len(MAX_KEY_LEN_BYTES) {
        return Err(unusable(KeyError::Malformed));
    }
    let file = BASE64.decode(text.as_bytes());
    let file = file.map_err(|_| failure(Code::Usage, "the key is not base64".into()))?;
    PrivateKey::decode(&file).map_err(unusable)
}

pub(crate) fn encode_key(key: &PrivateKey, format: KeyFormat) -> KeyExported {
    let file = match format {
        KeyFormat::Protobuf => key.to_protobuf(),
        KeyFormat::Pem => key.to_pem().into_bytes(),
    };
    KeyExported { key: BASE64.encode(&file) }
}

async fn add_key(ctx: &Context, name: String, key: PrivateKey) -> Result<IpnsKey, Failure> {
    let id = key.name().to_string();
    keystore(ctx)?.add(name.clone(), key).await.map_err(keystore_failure)?;
    Ok(IpnsKey { name, id })
}

impl Handles<ops::KeyGen, Caller> for Names {
    async fn handle(&self, request: KeyRequest, _: Caller) -> Result<IpnsKey, Failure> {
        add_key(&self.ctx, request.name, generate_key(&self.ctx)?).await
    }
}

impl Handles<ops::KeyImport, Caller> for Names {
    async fn handle(&self, request: KeyImportRequest, _: Caller) -> Result<IpnsKey, Failure> {
        add_key(&self.ctx, request.name, decode_key(&request.key)?).await
    }
}

impl Handles<ops::KeyExport, Caller> for Names {
    async fn handle(&self, request: KeyExportRequest, _: Caller) -> Result<KeyExported, Failure> {
        let key = keystore(&self.ctx)?.exportable(&request.name).map_err(keystore_failure)?;
        Ok(encode_key(&key, request.format))
    }
}

impl Handles<ops::KeyLs, Caller> for Names {
    async fn handle(&self, _: Nothing, _: Caller) -> Result<KeyList, Failure> {
        let keys = keystore(&self.ctx)?.list().into_iter();
        Ok(KeyList { items: keys.map(|(name, id)| IpnsKey { name, id: id.to_string() }).collect() })
    }
}

impl Handles<ops::KeyRename, Caller> for Names {
    async fn handle(&self, request: KeyRenameRequest, _: Caller) -> Result<KeyRenamed, Failure> {
        let KeyRenameRequest { from, to, force } = request;
        let renamed = keystore(&self.ctx)?.rename(from, to.clone(), force).await;
        let (id, replaced) = renamed.map_err(keystore_failure)?;
        Ok(KeyRenamed { key: IpnsKey { name: to, id: id.to_string() }, replaced })
    }
}

impl Handles<ops::KeyRm, Caller> for Names {
    async fn handle(&self, request: KeyRequest, _: Caller) -> Result<IpnsKey, Failure> {
        let id =
            keystore(&self.ctx)?.remove(request.name.clone()).await.map_err(keystore_failure)?;
        Ok(IpnsKey { name: request.name, id: id.to_string() })
    }
}
