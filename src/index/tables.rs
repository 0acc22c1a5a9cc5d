//! The replicated state as tables. A page looks at a bounded slice of it, in the state's own order.

use std::collections::BTreeSet;

use arrow_array::{BooleanArray, RecordBatch};
use arrow_buffer::BooleanBuffer;
use arrow_select::filter::filter_record_batch;
use ipfs_kit_core::access::Visibility;
use ipfs_kit_core::id::{Cid, NodeId};
use ipfs_kit_core::ops::{Table, TablePage, TableQuery};
use ipfs_kit_core::state::ClusterState;

use crate::columns::{Named, Rows, joined};
use crate::error::{Error, wrong};
use crate::formats;
use crate::group::{GROUP_ROWS, Group};
use crate::query::Query;

mod events;
mod members;
mod pins;
mod tasks;

/// Rows that are taken while the state can't be written.
const SLICE_ROWS: usize = GROUP_ROWS.div_ceil(4) + 1;
/// Bytes of their texts.
const SLICE_BYTES: usize = 2 << 20;

/// Where a row stands in its table.
type Position = (Option<Cid>, u64, u64);

/// What a master knows, and for whom it looks.
pub struct Source<'a> {
    /// The state.
    pub state: &'a ClusterState,
    /// Members that are not heard of now.
    pub away: &'a BTreeSet<NodeId>,
    /// Specifications may hold secrets, so only those of this member's tasks are shown; `None`: all.
    pub specs_of: Option<NodeId>,
    /// Whose claims and tasks are shown.
    pub visibility: Visibility,
}

/// Consecutive rows of a table.
pub struct Slice {
    positions: Vec<Position>,
    batch: RecordBatch,
    has_more: bool,
}

impl Slice {
    fn of<T>(
        rows: impl Iterator<Item = (Position, T)>,
        after: Option<&Position>,
        text_bytes: impl Fn(&T) -> usize,
        columns: impl FnOnce(Rows<'_, T>) -> Named,
    ) -> Self {
        let mut rest = rows.skip_while(|(position, _)| Some(position) <= after).fuse();
        let (mut positions, mut rows, mut bytes) = (Vec::new(), Vec::new(), 0);
        while rows.len() < SLICE_ROWS
            && bytes < SLICE_BYTES
            && let Some((position, row)) = rest.next()
        {
            bytes += text_bytes(&row);
            positions.push(position);
            rows.push(row);
        }
        Self {
            positions,
            batch: joined(columns(Rows(&rows))).into(),
            has_more: rest.next().is_some(),
        }
    }
}

type Slicer = fn(&Source<'_>, Option<&Position>) -> Slice;

/// A query of one of these tables.
pub struct StateQuery {
    slicer: Slicer,
    query: Query,
    after: Option<Position>,
}

impl StateQuery {
    /// `None` for the table `content`, which is the index.
    ///
    /// # Errors
    /// What is wrong with the query.
    pub fn new(table: Table, asked: &TableQuery) -> Result<Option<Self>, Error> {
        let slicer: Slicer = match table {
            Table::Content => return Ok(None),
            Table::Pins => pins::claims,
            Table::Placements => pins::placements,
            Table::Nodes => members::nodes,
            Table::Tasks => tasks::tasks,
            Table::Events => events::events,
        };
        let nothing = Source {
            state: &ClusterState::default(),
            away: &BTreeSet::new(),
            specs_of: None,
            visibility: Visibility::All,
        };
        let query = Query::of(asked, slicer(&nothing, None).batch.schema_ref().fields())?;
        if asked.local || !query.order.is_empty() {
            return Err(wrong("only the content table supports sorting and local queries"));
        }
        Ok(Some(Self { slicer, after: query.position()?, query }))
    }

    /// The rows that the next page is chosen from.
    pub fn slice(&self, source: &Source<'_>) -> Slice {
        (self.slicer)(source, self.after.as_ref())
    }

    /// That page.
    ///
    /// # Errors
    /// Arrow can't write it.
    pub fn page(&self, Slice { positions, batch, has_more }: Slice) -> Result<TablePage, Error> {
        let Query { filter, columns, limit, .. } = &self.query;
        let all = BooleanBuffer::new_set(positions.len());
        let passed = filter.passing(&Group::Batch(batch.clone()), all)?;
        let batch =
            filter_record_batch(&batch.project(columns)?, &BooleanArray::from(passed.clone()))?;
        let (arrow, rows) = formats::pack(&batch.slice(0, batch.num_rows().min(*limit)))?;
        let last = match rows < batch.num_rows() {
            true => passed.set_indices().take(rows).last(),
            false => has_more.then(|| positions.len() - 1),
        };
        let next = last.and_then(|last| positions.get(last)).map(|last| self.query.cursor(last));
        Ok(TablePage { arrow, next, undescribed: 0 })
    }
}
