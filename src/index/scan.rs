//! The first records in some order, among many row groups. Queries take pages this way, and so does compaction.

use std::cmp::Ordering;
use std::sync::Arc;

use arrow_array::{Array, ArrayRef, RecordBatch};
use arrow_buffer::BooleanBuffer;
use arrow_select::interleave::interleave;
use serde_json::Value;

use crate::cell::Cell;
use crate::error::Error;
use crate::filter::Filter;
use crate::group::{Bounds, GROUP_ROWS, Group};
use crate::record::{KEY, ROOT, SCHEMA, place};

/// Some rows of a group.
pub type Selection<'a> = (&'a Group, &'a BooleanBuffer);

/// A column to sort by.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub struct By {
    pub column: usize,
    pub is_descending: bool,
}

impl By {
    /// The order of the keys, which ends every order and so makes it total.
    pub fn key() -> [Self; 3] {
        KEY.map(|name| Self { column: place(name), is_descending: false })
    }

    /// Nulls come last in either direction.
    fn compare(self, one: Cell<'_>, other: Cell<'_>) -> Ordering {
        let is_turned = self.is_descending && one != Cell::Null && other != Cell::Null;
        if is_turned { other.cmp(&one) } else { one.cmp(&other) }
    }

    /// No row of a group comes before the first of these or after the second.
    fn span(self, group: &Group) -> Option<(Cell<'_>, Cell<'_>)> {
        let bounds = group.bounds(self.column);
        let (min, max) = match self.column {
            ROOT => (Cell::Text(group.roots().0), Cell::Text(group.roots().1)),
            _ => bounds.and_then(Bounds::range)?,
        };
        let (first, last) = if self.is_descending { (max, min) } else { (min, max) };
        Some((first, if bounds.is_some_and(|it| it.has_nulls) { Cell::Null } else { last }))
    }
}

/// What to look for.
pub struct Scan<'a> {
    pub filter: &'a Filter,
    pub order: &'a [By],
    /// The values by which the last row of the page before was sorted.
    pub after: Option<&'a [Value]>,
    /// At least 1.
    pub limit: usize,
}

/// A row that was found.
#[derive(Clone)]
pub struct Hit<'a> {
    group: &'a Group,
    /// The group's columns that it is sorted by.
    keys: Arc<[ArrayRef]>,
    row: usize,
}

impl Hit<'_> {
    fn cells(&self) -> impl Iterator<Item = Cell<'_>> {
        cells(&self.keys, self.row)
    }

    /// Where a scan goes on behind it.
    pub fn position(&self) -> Vec<Value> {
        self.cells().map(Value::from).collect()
    }
}

fn cells(columns: &[ArrayRef], row: usize) -> impl Iterator<Item = Cell<'_>> {
    columns.iter().map(move |column| Cell::at(&**column, row))
}

impl Scan<'_> {
    /// The first rows, in order. A group is read only if its statistics allow that it has one of them.
    pub fn run<'g>(
        &self,
        among: impl Iterator<Item = Selection<'g>>,
    ) -> Result<Vec<Hit<'g>>, Error> {
        let (first, is_sorted) = (self.order[0], self.order == By::key());
        let among = among.filter(|(group, _)| self.filter.may_pass(group));
        let mut among: Vec<_> =
            among.map(|(group, rows)| (first.span(group), group, rows)).collect();
        among.sort_by(|(one, ..), (next, ..)| match (one, next) {
            (Some(one), Some(next)) => first.compare(one.0, next.0),
            _ => one.is_some().cmp(&next.is_some()),
        });
        let mut best: Vec<Hit<'g>> = Vec::new();
        for (span, group, rows) in among {
            let worst = best.get(self.limit - 1).cloned();
            let is_outside = span.is_some_and(|(from, to)| {
                self.after.is_some_and(|after| self.compare([to], [Cell::of(&after[0])]).is_lt())
                    || worst.as_ref().is_some_and(|it| self.compare([from], it.cells()).is_gt())
            });
            if is_outside {
                continue;
            }
            let mut rows: Vec<usize> =
                self.filter.passing(group, rows.clone())?.set_indices().collect();
            if rows.is_empty() {
                continue;
            }
            let keys = self.order.iter().map(|by| group.column(by.column));
            let keys: Arc<[ArrayRef]> = keys.collect::<Result<_, _>>()?;
            let is_past = |row: &usize| {
                let after = self.after.map(|after| after.iter().map(Cell::of));
                after.is_some_and(|after| self.compare(cells(&keys, *row), after).is_le())
            };
            let is_better = |row: &usize| {
                worst.as_ref().is_none_or(|it| self.compare(cells(&keys, *row), it.cells()).is_lt())
            };
            if is_sorted {
                rows.drain(..rows.partition_point(is_past));
                rows.truncate(rows.partition_point(is_better).min(self.limit));
            } else {
                rows.retain(|row| is_better(row) && !is_past(row));
            }
            best.extend(rows.into_iter().map(|row| Hit { group, keys: Arc::clone(&keys), row }));
            // A stable sort merges runs that are sorted already.
            best.sort_by(|one, next| self.compare(one.cells(), next.cells()));
            best.truncate(self.limit);
        }
        Ok(best)
    }

    fn compare<'a, 'b>(
        &self,
        one: impl IntoIterator<Item = Cell<'a>>,
        other: impl IntoIterator<Item = Cell<'b>>,
    ) -> Ordering {
        let pairs = self.order.iter().zip(one.into_iter().zip(other));
        let mut orders = pairs.map(|(by, (one, other))| by.compare(one, other));
        orders.find(|order| order.is_ne()).unwrap_or(Ordering::Equal)
    }
}

/// Some columns of rows that were found.
pub fn gather(hits: &[Hit<'_>], columns: &[usize]) -> Result<RecordBatch, Error> {
    let schema = Arc::new(SCHEMA.project(columns)?);
    if hits.is_empty() {
        return Ok(RecordBatch::new_empty(schema));
    }
    let (mut groups, mut picks) = (Vec::<&Group>::new(), Vec::new());
    for hit in hits {
        let known = groups.iter().rposition(|group| std::ptr::eq(*group, hit.group));
        picks.push((known.unwrap_or(groups.len()), hit.row));
        groups.extend(known.is_none().then_some(hit.group));
    }
    let pick = |column: &usize| {
        let decoded = groups.iter().map(|group| group.column(*column));
        let decoded: Vec<ArrayRef> = decoded.collect::<Result<_, _>>()?;
        let decoded: Vec<&dyn Array> = decoded.iter().map(|column| &**column).collect();
        Ok(interleave(&decoded, &picks)?)
    };
    Ok(RecordBatch::try_new(schema, columns.iter().map(pick).collect::<Result<_, Error>>()?)?)
}

/// All selected rows in the order of their keys, a full group at a time. The groups that it has passed are released.
pub fn merged(mut among: Vec<Selection<'_>>) -> impl Iterator<Item = Result<RecordBatch, Error>> {
    let columns: Vec<usize> = (0..SCHEMA.fields().len()).collect();
    let mut after: Option<Vec<Value>> = None;
    let mut next = move || {
        let (filter, order) = (&Filter::NONE, &By::key());
        let scan = Scan { filter, order, after: after.as_deref(), limit: GROUP_ROWS };
        let hits = scan.run(among.iter().copied())?;
        let Some(last) = hits.last() else { return Ok(None) };
        after = Some(last.position());
        let batch = gather(&hits, &columns)?;
        let is_passed = |(group, _): &mut Selection<'_>| {
            Some(Cell::Text(group.roots().1)) < last.cells().next()
        };
        among.extract_if(.., is_passed).for_each(|(group, _)| group.release());
        Ok(Some(batch))
    };
    std::iter::from_fn(move || next().transpose())
}
