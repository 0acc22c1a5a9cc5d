//! IPNS records: validated when they are imported, and stored for every member to serve. The submodules publish
//! and resolve them.

use bytes::Bytes;
use data_encoding::BASE64;
use ipfs_kit_actors::api::Failure;
use ipfs_kit_content::ipns::{self, MAX_RECORD_LEN_BYTES, Name};
use ipfs_kit_content::path::ContentPath;
use ipfs_kit_core::error_code::Code;
use ipfs_kit_core::ops::{
    self, Handles, KeyPageRequest, NameImportRequest, NameInfo, NamePage, NameRequest,
};
use ipfs_kit_core::records::{Record, Records, TableId, Write};

use super::{Caller, Operations, failure};

pub(crate) mod cache;
mod leaving;
pub(crate) mod publish;
pub(crate) mod resolve;
mod schedule;

fn name_of(text: &str) -> Result<Name, Failure> {
    Name::parse(text.strip_prefix("/ipns/").unwrap_or(text)).ok_or_else(|| {
        let shown: String = text.chars().take(100).collect();
        failure(Code::Usage, format!("{shown:?} is not an IPNS name"))
            .hint("a name is a peer ID, such as k51… or 12D3Koo…")
    })
}

fn invalid(name: &str, reason: &dyn std::fmt::Display) -> Failure {
    failure(Code::Content, format!("the IPNS record for {name} is not valid: {reason}"))
        .hint("nothing was changed; check that the name and the record belong together")
}

fn unknown(name: &str) -> Failure {
    failure(Code::NotFound, format!("no IPNS record is stored for {name}"))
        .hint("`name.import` stores one")
}

impl Operations {
    fn name_info(&self, name: &str, encoded: &[u8]) -> Result<NameInfo, Failure> {
        let record = ipns::Record::decode(encoded).map_err(|reason| invalid(name, &reason))?;
        Ok(NameInfo {
            name: name.to_owned(),
            value: String::from_utf8_lossy(&record.value).into_owned(),
            sequence: record.sequence,
            ttl_ms: record.ttl_ms,
            expires_ms: record.expires_ms,
            valid_ms: record.expires_ms.saturating_sub(self.parts.clock.wall_ms()),
            record: BASE64.encode(encoded),
        })
    }

    /// The stored record as this node has it, without asking a master.
    fn visible_name(&self, name: &str) -> Option<Bytes> {
        let find =
            |records: Records<'_>| records.get(TableId::NAMES, name).map(|it| it.value.clone());
        let of_cluster = self.parts.view().and_then(|view| view.read(|view| find(view.records())));
        of_cluster.or_else(|| self.parts.records.read(find))
    }

    async fn stored_name(&self, name: &str) -> Result<Option<Record>, Failure> {
        self.read_records(|records| records.get(TableId::NAMES, name).cloned()).await
    }

    pub(super) async fn bring_names(&self, own: &[Record]) -> Result<(), Failure> {
        for Record { key, value, .. } in own {
            let request = NameImportRequest { name: key.clone(), record: BASE64.encode(value) };
            match self.ask::<ops::NameImport>(request).await {
                // The record has expired, or the cluster has a newer one.
                Err(refused) if refused.code == Code::Content => {}
                imported => drop(imported?),
            }
        }
        Ok(())
    }
}

impl Handles<ops::NameImport, Caller> for Operations {
    async fn handle(
        &self,
        request: NameImportRequest,
        caller: Caller,
    ) -> Result<NameInfo, Failure> {
        let name = name_of(&request.name)?;
        let key = name.to_string();
        if request.record.len() > BASE64.encode_len(MAX_RECORD_LEN_BYTES) {
            return Err(invalid(&key, &ipns::RecordError::TooLarge));
        }
        let encoded = BASE64
            .decode(request.record.as_bytes())
            .map_err(|_| invalid(&key, &"it is not base64"))?;
        let record =
            ipns::Record::verified(&name, &encoded).map_err(|reason| invalid(&key, &reason))?;
        ContentPath::parse(&record.value)
            .map_err(|_| invalid(&key, &"its value is not a content path"))?;
        let info = self.name_info(&key, &encoded)?;
        if info.valid_ms == 0 {
            return Err(invalid(&key, &"it has expired"));
        }
        let old = self.stored_name(&key).await?;
        if let Some(Ok(stored)) = old.as_ref().map(|old| ipns::Record::decode(&old.value))
            && stored.rank() > record.rank()
        {
            let message =
                format!("a newer record for {key} is stored, with sequence {}", stored.sequence);
            return Err(
                failure(Code::Content, message).hint("nothing was changed; `name.rm` removes it")
            );
        }
        let expected = Some(old.map_or(0, |old| old.revision));
        let write = Write { key, value: Some(Bytes::from(encoded)), expected };
        self.write_records(TableId::NAMES, vec![write], caller.anew()).await?;
        Ok(info)
    }
}

impl Handles<ops::NameShow, Caller> for Operations {
    async fn handle(&self, request: NameRequest, _: Caller) -> Result<NameInfo, Failure> {
        let key = name_of(&request.name)?.to_string();
        let encoded = self.visible_name(&key).ok_or_else(|| unknown(&key))?;
        self.name_info(&key, &encoded)
    }
}

impl Handles<ops::NameRm, Caller> for Operations {
    async fn handle(&self, request: NameRequest, caller: Caller) -> Result<NameInfo, Failure> {
        let key = name_of(&request.name)?.to_string();
        let old = self.stored_name(&key).await?.ok_or_else(|| unknown(&key))?;
        let write = Write { key, value: None, expected: Some(old.revision) };
        self.write_records(TableId::NAMES, vec![write], caller).await?;
        self.name_info(&old.key, &old.value)
    }
}

impl Handles<ops::NameLs, Caller> for Operations {
    async fn handle(&self, request: KeyPageRequest, _: Caller) -> Result<NamePage, Failure> {
        let (page, next) = self.page_of(TableId::NAMES, &request.after).await?;
        let items = page.iter().map(|record| self.name_info(&record.key, &record.value));
        Ok(NamePage { items: items.collect::<Result<_, _>>()?, next })
    }
}
