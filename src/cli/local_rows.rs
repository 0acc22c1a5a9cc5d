//! Lists of which a member can have a local part: what it had as a standalone node, until its cluster takes it over.

use std::io::Write;

use ipfs_kit_core::error_code::Code;
use ipfs_kit_core::ops::{KeyPageRequest, Operation};
use serde::Serialize;

use super::error::{CliError, Done, VerbResult};
use super::output::Column;
use super::session::Session;

#[derive(Serialize)]
pub struct Row<T> {
    #[serde(flatten)]
    pub item: T,
    #[serde(skip_serializing_if = "std::ops::Not::not")]
    pub local: bool,
}

/// Reads the local rows and then the cluster's, so that a handover in between hides none. `split` returns the items of
/// a page and the key of the next.
pub async fn read<Local, Cluster, T>(
    session: &Session<impl Write>,
    split: impl Fn(Local::Response) -> (Vec<T>, Option<String>),
) -> Result<Vec<Row<T>>, CliError>
where
    Local: Operation<Request = KeyPageRequest>,
    Cluster: Operation<Request = KeyPageRequest, Response = Local::Response>,
{
    let mut rows = Vec::new();
    for local in [true, false] {
        let mut next = Some(String::new());
        while let Some(after) = next {
            let page = match local {
                true => session.client.run::<Local>(&KeyPageRequest { after }).await,
                false => session.client.run::<Cluster>(&KeyPageRequest { after }).await,
            };
            let (items, after) = match page.map_err(CliError::from) {
                Err(error) if local && error.code() == Code::UnknownOperation => break,
                page => split(page?),
            };
            rows.extend(items.into_iter().map(|item| Row { item, local }));
            next = after;
        }
    }
    Ok(rows)
}

/// `remove` is the command that removes a local row.
pub fn print(
    session: &mut Session<impl Write>,
    rows: &[Row<impl Serialize>],
    columns: &'static [Column],
    remove: &str,
) -> VerbResult {
    session.print_all(rows, columns)?;
    if let local @ 1.. = rows.iter().filter(|row| row.local).count() {
        session
            .say(&format!("local to this node: the first {local} of these; {remove} removes them"));
    }
    Ok(Done::Fully)
}
