//! A whole table as one stream. The next page is asked for when the reader wants it.

use std::sync::Arc;

use bytes::Bytes;
use futures_util::stream::{self, StreamExt};
use ipfs_kit_actors::api::{Failure, Input, Io, Items};
use ipfs_kit_core::ops::{self, Opens, TableOutput, TablePage, TablePageRequest};
use ipfs_kit_index::Error;
use ipfs_kit_index::formats::{self, Writer};

use crate::index::loading::index_work;
use crate::index::table_page;
use crate::{Caller, Context};

/// What is left of an export.
struct Export {
    request: TablePageRequest,
    output: TableOutput,
    /// From the first page on, which has the schema.
    writer: Option<Writer>,
}

impl Opens<ops::IndexExport, Io, Caller> for Context {
    async fn open(
        self: Arc<Self>,
        (request, output): Input<ops::IndexExport>,
        caller: Caller,
    ) -> Result<Items<Bytes>, Failure> {
        Ok(Export { request, output, writer: None }.bytes(self, caller))
    }
}

impl Export {
    fn bytes(self, ctx: Arc<Context>, caller: Caller) -> Items<Bytes> {
        let next = move |export: Option<Self>| {
            let ctx = Arc::clone(&ctx);
            async move {
                let Some(export) = export else { return Ok(None) };
                let page = table_page(&ctx, export.request.clone(), caller).await?;
                index_work(&ctx, move || export.write(page)).await.map(Some)
            }
        };
        stream::try_unfold(Some(self), next).boxed()
    }

    fn write(mut self, page: TablePage) -> Result<(Bytes, Option<Self>), Error> {
        let (batch, query) = (formats::unpack(&page.arrow)?, &mut self.request.query);
        query.limit = query.limit.map(|limit| limit.saturating_sub(batch.num_rows()));
        query.after = page.next;
        let is_last = query.after.is_none() || query.limit == Some(0);
        let writer = self
            .writer
            .take()
            .map_or_else(|| Writer::new(self.output, batch.schema_ref(), page.undescribed), Ok)?;
        let bytes = self.writer.insert(writer).write(&batch, is_last)?;
        Ok((bytes, (!is_last).then_some(self)))
    }
}
