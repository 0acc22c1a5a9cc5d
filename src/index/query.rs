//! Queries: checked against a table's columns, and answered a page at a time.

use std::collections::BTreeSet;

use arrow_array::RecordBatch;
use arrow_schema::Fields;
use arrow_select::concat::concat_batches;
use data_encoding::BASE64URL_NOPAD;
use ipfs_kit_core::claim::Owner;
use ipfs_kit_core::limits;
use ipfs_kit_core::ops::{TablePage, TableQuery};
use serde::Serialize;
use serde::de::DeserializeOwned;
use serde_json::Value;

use crate::error::{Error, wrong};
use crate::filter::{self, Filter, column_place};
use crate::formats;
use crate::group::GROUP_ROWS;
use crate::record::{ROOT, SCHEMA, owner_name, place};
use crate::scan::{By, Hit, Scan, gather};
use crate::shard::Shard;

/// A record may have 64 KiB of metadata.
const GATHERED_AT_ONCE: usize = GROUP_ROWS.div_ceil(16);

/// A query that fits its table.
#[derive(Debug)]
pub struct Query {
    pub(crate) filter: Filter,
    pub(crate) columns: Vec<usize>,
    pub(crate) order: Vec<By>,
    pub(crate) limit: usize,
    after: Option<String>,
    sort: String,
}

impl Query {
    /// A query of the index.
    ///
    /// # Errors
    /// What is wrong with it, in words for whoever wrote it.
    pub fn new(asked: &TableQuery) -> Result<Self, Error> {
        Self::of(asked, SCHEMA.fields())
    }

    /// Keeps only the claims of these owners and the entries below these roots, or with `false` only all others.
    #[must_use]
    pub fn restricted(
        self,
        keeps: bool,
        owners: impl Iterator<Item = Owner>,
        roots: BTreeSet<String>,
    ) -> Self {
        let (owner, owners) =
            (place("owner"), owners.map(|it| owner_name(it).into_owned()).collect());
        // Entries belong to their root, and have no owner.
        let entries = Filter::All(vec![Filter::null(owner), Filter::one_of(keeps, ROOT, roots)]);
        let visible = Filter::Any(vec![Filter::one_of(keeps, owner, owners), entries]);
        Self { filter: Filter::All(vec![visible, self.filter]), ..self }
    }

    pub(crate) fn of(asked: &TableQuery, fields: &Fields) -> Result<Self, Error> {
        let TableQuery { words, filter, columns, sort, limit, after, .. } = asked;
        let texts = [words, filter, columns, sort].into_iter().chain(after);
        if texts.map(String::len).sum::<usize>() > limits::QUERY_BYTES_MAX {
            return Err(wrong(format!("a query has at most {} bytes", limits::QUERY_BYTES_MAX)));
        }
        let by = |name: &str| {
            let column = column_place(name.trim_start_matches('-'), fields)?;
            match fields[column].data_type().is_nested() {
                true => Err(wrong(format!("can't sort by {name}, which has multiple values"))),
                false => Ok(By { column, is_descending: name.starts_with('-') }),
            }
        };
        let columns = each_once(columns, |name| column_place(name, fields))?;
        Ok(Self {
            filter: Filter::All(vec![
                filter::parse(filter, fields)?,
                filter::words(words, fields)?,
            ]),
            columns: if columns.is_empty() { (0..fields.len()).collect() } else { columns },
            order: each_once(sort, by)?,
            limit: limit.unwrap_or(usize::MAX).min(limits::TABLE_PAGE_ROWS_MAX),
            after: after.clone(),
            sort: sort.clone(),
        })
    }

    /// The next page of records. Its cursor is the place of the last one in the order, so a record that does not
    /// change is in exactly one page, whatever is flushed in between and whichever master is asked.
    ///
    /// # Errors
    /// The cursor is not one of this query, or a segment is damaged.
    pub fn page(&self, shards: &[Shard]) -> Result<TablePage, Error> {
        let order = [&self.order[..], &By::key()].concat();
        let after: Option<Vec<Value>> = self.position()?;
        if after.as_ref().is_some_and(|after| after.len() != order.len()) {
            return Err(no_cursor());
        }
        let scan = Scan {
            filter: &self.filter,
            order: &order,
            after: after.as_deref(),
            limit: self.limit + 1,
        };
        let hits = scan.run(shards.iter().flat_map(Shard::records))?;
        let (arrow, rows) = formats::pack(&self.rows(&hits[..hits.len().min(self.limit)])?)?;
        let last = hits[..rows].last().filter(|_| hits.len() > rows);
        let undescribed = shards.iter().map(Shard::undescribed).sum();
        Ok(TablePage { arrow, next: last.map(|last| self.cursor(&last.position())), undescribed })
    }

    /// The first rows, and not many more than a page has room for.
    fn rows(&self, hits: &[Hit<'_>]) -> Result<RecordBatch, Error> {
        if hits.len() <= GATHERED_AT_ONCE {
            return gather(hits, &self.columns);
        }
        let (mut parts, mut bytes) = (Vec::new(), 0);
        for hits in hits.chunks(GATHERED_AT_ONCE) {
            let part = gather(hits, &self.columns)?;
            bytes += part.get_array_memory_size();
            parts.push(part);
            if bytes > limits::TABLE_PAGE_BYTES_MAX {
                break;
            }
        }
        Ok(concat_batches(parts[0].schema_ref(), &parts)?)
    }

    /// Where the page before has ended.
    pub(crate) fn position<T: DeserializeOwned>(&self) -> Result<Option<T>, Error> {
        let read = |cursor: &String| {
            let json = BASE64URL_NOPAD.decode(cursor.as_bytes()).ok()?;
            let (sort, position): (String, T) = serde_json::from_slice(&json).ok()?;
            (sort == self.sort).then_some(position)
        };
        self.after.as_ref().map(|cursor| read(cursor).ok_or_else(no_cursor)).transpose()
    }

    pub(crate) fn cursor(&self, position: &impl Serialize) -> String {
        let json = serde_json::to_vec(&(&self.sort, position)).expect("it is texts and numbers");
        BASE64URL_NOPAD.encode(&json)
    }
}

fn no_cursor() -> Error {
    wrong("the cursor does not belong to this table and sort order")
}

fn each_once<T: PartialEq>(
    names: &str,
    find: impl Fn(&str) -> Result<T, Error>,
) -> Result<Vec<T>, Error> {
    let mut found = Vec::new();
    for name in names.split(',').map(str::trim).filter(|name| !name.is_empty()) {
        let one = find(name)?;
        if found.contains(&one) {
            return Err(wrong(format!("the column {name} is named twice")));
        }
        found.push(one);
    }
    Ok(found)
}
