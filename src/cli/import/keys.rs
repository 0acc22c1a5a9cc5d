//! Imports IPNS keys, and continues to publish their names.

use data_encoding::BASE64;
use ipfs_kit_client::Client;
use ipfs_kit_content::ipns::Record;
use ipfs_kit_core::error_code::Code;
use ipfs_kit_core::ops::{
    self, KeyImportRequest, NameImportRequest, NamePublishRequest, NameRequest, Nothing,
};

use super::report::{Kind, Report, refusal};
use super::source::Key;
use crate::error::CliError;

/// The node's default lifetime of a record, which a TTL must not exceed.
const TTL_MS_MAX: u64 = 48 * 3600 * 1000;

/// Imports each key with its record.
pub async fn import(client: &Client, keys: Vec<Key>, report: &mut Report) -> Result<(), CliError> {
    let stored = client.run::<ops::KeyLs>(&Nothing {}).await?.items;
    for key in keys {
        let id = key.name.to_string();
        let label = if let Some(same) = stored.iter().find(|stored| stored.id == id) {
            report.keys.present += 1;
            Ok(same.name.clone())
        } else if stored.iter().any(|stored| stored.name == key.label) {
            Err("the node has another key of this name; rename Kubo's with ipfs key rename"
                .to_owned())
        } else {
            let added = add(client, &key, report.dry_run).await?;
            report.keys.imported += u64::from(added.is_ok());
            added.map(|()| key.label.clone())
        };
        if let Err(reason) = &label {
            report.lose(Kind::Key, key.label.as_str(), reason.as_str());
        }
        import_record(client, &key, label.ok(), report).await?;
    }
    Ok(())
}

async fn add(client: &Client, key: &Key, dry_run: bool) -> Result<Result<(), String>, CliError> {
    let secret = match &key.secret {
        Ok(secret) if !dry_run => secret,
        Ok(_) => return Ok(Ok(())),
        Err(reason) => return Ok(Err(reason.clone())),
    };
    let request =
        KeyImportRequest { name: key.label.clone(), key: BASE64.encode(&secret.to_protobuf()) };
    let added = client.run::<ops::KeyImport>(&request).await.map_err(CliError::from);
    Ok(refusal(added)?.map(drop).map_err(|error| error.summary()))
}

/// Stores the key's last record. If the node has the key as `label`, it also publishes the same value, because it
/// renews only the records that it has signed itself.
pub async fn import_record(
    client: &Client,
    key: &Key,
    label: Option<String>,
    report: &mut Report,
) -> Result<(), CliError> {
    let Some(encoded) = &key.record else { return Ok(()) };
    let name = key.name.to_string();
    let record = match Record::verified(&key.name, encoded) {
        Ok(record) => record,
        Err(reason) => {
            report.lose(Kind::Record, name, reason.to_string());
            return Ok(());
        }
    };
    let stored = match client.run::<ops::NameShow>(&NameRequest { name: name.clone() }).await {
        Err(error) if error.code() == Code::NotFound => None,
        stored => Some(stored?),
    };
    let is_present = stored.is_some_and(|stored| {
        let is_same = (stored.sequence, stored.expires_ms) == record.rank();
        // An expired record can't be stored, so its successor may have a lower sequence number.
        let has_expired = record.expires_ms < stored.expires_ms.saturating_sub(stored.valid_ms);
        let is_renewal = stored.expires_ms > record.expires_ms
            && (has_expired || stored.value.as_bytes() == record.value);
        stored.sequence > record.sequence || is_renewal || (is_same && label.is_none())
    });
    if is_present {
        report.records.present += 1;
        return Ok(());
    }
    let result =
        if report.dry_run { Ok(()) } else { store(client, &name, encoded, &record, label).await };
    match refusal(result)? {
        Ok(()) => report.records.imported += 1,
        Err(error) => report.lose(Kind::Record, name, error.summary()),
    }
    Ok(())
}

async fn store(
    client: &Client,
    name: &str,
    encoded: &[u8],
    record: &Record,
    label: Option<String>,
) -> Result<(), CliError> {
    // First, so that the new record gets a higher sequence number.
    let request = NameImportRequest { name: name.to_owned(), record: BASE64.encode(encoded) };
    let stored = client.run::<ops::NameImport>(&request).await.map_err(CliError::from);
    let stored = refusal(stored)?;
    // With the key, a refusal does not matter: Kubo also renews a record that has expired.
    let Some(label) = label else { return stored.map(drop) };
    let path = String::from_utf8(record.value.clone())
        .map_err(|_| CliError::new(Code::Content, "its value is not a path in UTF-8"))?;
    let ttl_ms = Some(record.ttl_ms.min(TTL_MS_MAX));
    let request = NamePublishRequest { path, key: Some(label), lifetime_ms: None, ttl_ms };
    client.run::<ops::NamePublish>(&request).await?;
    Ok(())
}
