//! IPNS records: validated when they are imported, and stored for every member to serve. The submodules publish
//! and resolve them.

use bytes::Bytes;
use data_encoding::BASE64;
use ipfs_kit_actors::api::Failure;
use ipfs_kit_content::ipns::{self, MAX_RECORD_LEN_BYTES, Name};
use ipfs_kit_content::path::ContentPath;
use ipfs_kit_core::command::Op;
use ipfs_kit_core::error_code::Code;
use ipfs_kit_core::ops::{
    self, Handles, KeyPageRequest, NameImportRequest, NameInfo, NamePage, NameRequest,
};
use ipfs_kit_core::records::{Record, Records, TableId, Write};
use ipfs_kit_handlers::joining::{commit_former, pause_handover, remove_former_rows};
use ipfs_kit_handlers::offers::offer_once;
use ipfs_kit_handlers::records::{page_in, page_of, read_records, write_records};
use ipfs_kit_handlers::{Caller, Context, failure};

use crate::Names;

pub(crate) fn name_of(text: &str) -> Result<Name, Failure> {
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
        .hint("`name.import` stores one; `name.ls` shows the records, and which of them are local")
}

pub(crate) fn name_info(ctx: &Context, name: &str, encoded: &[u8]) -> Result<NameInfo, Failure> {
    let record = ipns::Record::decode(encoded).map_err(|reason| invalid(name, &reason))?;
    Ok(NameInfo {
        name: name.to_owned(),
        value: String::from_utf8_lossy(&record.value).into_owned(),
        sequence: record.sequence,
        ttl_ms: record.ttl_ms,
        expires_ms: record.expires_ms,
        valid_ms: record.expires_ms.saturating_sub(ctx.clock.wall_ms()),
        record: BASE64.encode(encoded),
    })
}

/// The stored record as this node has it, without asking a master.
pub(crate) fn visible_name(ctx: &Context, name: &str) -> Option<Bytes> {
    let find = |records: Records<'_>| records.get(TableId::NAMES, name).map(|it| it.value.clone());
    ctx.view()
        .read(|view| find(view.records()))
        .or_else(|| ctx.former_state(|it| find(it.records()))?)
}

fn local_name(ctx: &Context, name: &str) -> Option<Record> {
    ctx.former_state(|it| it.records().get(TableId::NAMES, name).cloned())?
}

/// Replaces an older record from before this node joined, which it would otherwise go on serving.
pub(crate) async fn update_local_name(
    ctx: &Context,
    name: &str,
    encoded: &Bytes,
) -> Result<(), Failure> {
    let rank = |encoded: &[u8]| ipns::Record::decode(encoded).ok().map(|it| it.rank());
    let Some(old) = local_name(ctx, name).filter(|old| rank(&old.value) < rank(encoded)) else {
        return Ok(());
    };
    let write = Write { key: old.key, value: Some(encoded.clone()), expected: Some(old.revision) };
    commit_former(ctx, vec![Op::WriteRecords { table: TableId::NAMES, writes: vec![write] }]).await
}

async fn stored_name(ctx: &Context, name: &str) -> Result<Option<Record>, Failure> {
    read_records(ctx, |records| records.get(TableId::NAMES, name).cloned()).await
}

pub async fn bring_names(ctx: &Context, own: &[Record]) -> Result<(), Failure> {
    for Record { key, value, revision, .. } in own {
        let request = NameImportRequest { name: key.clone(), record: BASE64.encode(value) };
        let send = |caller| ctx.ask_for::<ops::NameImport>(request, caller);
        match offer_once(ctx, &format!("name/{revision}"), send).await {
            // The record has expired, or the cluster has a newer one.
            Err(refused) if refused.code == Code::Content => {}
            imported => imported?,
        }
    }
    Ok(())
}

impl Handles<ops::NameImport, Caller> for Names {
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
        let info = name_info(&self.ctx, &key, &encoded)?;
        if info.valid_ms == 0 {
            return Err(invalid(&key, &"it has expired"));
        }
        let old = stored_name(&self.ctx, &key).await?;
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
        write_records(&self.ctx, TableId::NAMES, vec![write], caller.anew_unless_offer()).await?;
        Ok(info)
    }
}

impl Handles<ops::NameShow, Caller> for Names {
    async fn handle(&self, request: NameRequest, _: Caller) -> Result<NameInfo, Failure> {
        let key = name_of(&request.name)?.to_string();
        let encoded = visible_name(&self.ctx, &key).ok_or_else(|| unknown(&key))?;
        name_info(&self.ctx, &key, &encoded)
    }
}

impl Handles<ops::NameRm, Caller> for Names {
    async fn handle(&self, request: NameRequest, caller: Caller) -> Result<NameInfo, Failure> {
        let key = name_of(&request.name)?.to_string();
        let old = stored_name(&self.ctx, &key).await?.ok_or_else(|| unknown(&key))?;
        let write = Write { key, value: None, expected: Some(old.revision) };
        write_records(&self.ctx, TableId::NAMES, vec![write], caller).await?;
        name_info(&self.ctx, &old.key, &old.value)
    }
}

impl Handles<ops::NameLs, Caller> for Names {
    async fn handle(&self, request: KeyPageRequest, _: Caller) -> Result<NamePage, Failure> {
        name_page(&self.ctx, page_of(&self.ctx, TableId::NAMES, &request.after).await?)
    }
}

impl Handles<ops::NameLocalRm, Caller> for Names {
    async fn handle(&self, request: NameRequest, _: Caller) -> Result<NameInfo, Failure> {
        let key = name_of(&request.name)?.to_string();
        let _paused = pause_handover(&self.ctx).await?;
        let old = local_name(&self.ctx, &key).ok_or_else(|| {
            failure(Code::NotFound, format!("this node has no local IPNS record for {key}"))
                .hint("`name.ls` shows the records, and which of them are local")
        })?;
        remove_former_rows(&self.ctx, std::slice::from_ref(&old)).await?;
        name_info(&self.ctx, &key, &old.value)
    }
}

impl Handles<ops::NameLocalLs, Caller> for Names {
    async fn handle(&self, request: KeyPageRequest, _: Caller) -> Result<NamePage, Failure> {
        let page =
            self.ctx.former_state(|it| page_in(it.records(), TableId::NAMES, &request.after));
        name_page(&self.ctx, page.unwrap_or_default())
    }
}

fn name_page(
    ctx: &Context,
    (page, next): (Vec<Record>, Option<String>),
) -> Result<NamePage, Failure> {
    let items = page.iter().map(|record| name_info(ctx, &record.key, &record.value));
    Ok(NamePage { items: items.collect::<Result<_, _>>()?, next })
}
