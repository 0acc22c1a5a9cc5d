//! The index and the other tables. Masters answer pages in Arrow; a user's own node turns them into what was asked for.

mod compacting;
mod export;
mod loading;
mod split;
pub mod upkeep;

use std::collections::BTreeSet;

use futures_util::future::try_join_all;
use ipfs_kit_actors::api::Failure;
use ipfs_kit_core::access::{Scope, Visibility};
use ipfs_kit_core::accounts::Accounts;
use ipfs_kit_core::claim::Owner;
use ipfs_kit_core::error_code::Code;
use ipfs_kit_core::index::ShardId;
use ipfs_kit_core::limits;
use ipfs_kit_core::ops::{
    self, CidRequest, Handles, IndexPage, IndexStats, Nothing, Table, TablePage, TablePageRequest,
    TableQuery,
};
use ipfs_kit_core::rights::Right;
use ipfs_kit_core::state::ClusterState;
use ipfs_kit_index::tables::{Source, StateQuery};
use ipfs_kit_index::{Query, formats};

use crate::index::loading::{current, index_failure, index_work, own_part};
use crate::refusals::no_cluster;
use crate::{Caller, Context, failure};

/// Records in a page of JSON when the caller does not say.
const PAGE_DEFAULT: usize = 100;

/// A page of a table from a master, unless the query is for this node's part or that is all there is.
async fn table_page(
    ctx: &Context,
    request: TablePageRequest,
    caller: Caller,
) -> Result<TablePage, Failure> {
    let is_content = request.table == Table::Content;
    let own_page = async |listing_for| {
        let query = Query::new(&request.query).map_err(index_failure)?;
        let own = own_part(ctx, listing_for).await?;
        index_work(ctx, move || query.page(&[own])).await
    };
    if ctx.standalone.is_some() {
        return if is_content { own_page(Some(caller)).await } else { Err(no_cluster()) };
    }
    if is_content && request.query.local {
        // A holder does not know whose the claims on its pins are.
        caller.check_scope(Scope::Admin, "search this node's part of the index")?;
        return own_page(None).await;
    }
    ctx.ask_for::<ops::IndexPageOf>(request, caller).await
}

async fn find_records(
    ctx: &Context,
    query: TableQuery,
    caller: Caller,
) -> Result<IndexPage, Failure> {
    let limit = Some(query.limit.unwrap_or(PAGE_DEFAULT).min(limits::PAGE_MAX));
    let has_default_columns = query.columns.is_empty();
    let request = TablePageRequest { table: Table::Content, query: TableQuery { limit, ..query } };
    let TablePage { arrow, next, undescribed } = table_page(ctx, request, caller).await?;
    let items = index_work(ctx, move || {
        let mut items: Vec<_> = formats::objects(&formats::unpack(&arrow)?).collect();
        if has_default_columns {
            // The first release's name for the field, which programs still read.
            items.iter_mut().for_each(|item| item["created_ms"] = item["created_at"].clone());
        }
        Ok(items)
    });
    Ok(IndexPage { items: items.await?, next, undescribed })
}

/// A query of the content table without the records that a caller may not see.
fn restricted(query: Query, state: &ClusterState, visibility: Visibility) -> Query {
    let users = match visibility {
        Visibility::All => return query,
        Visibility::Only(user) => vec![user],
        Visibility::Shared => Accounts(state.records()).users().iter().map(|it| it.id).collect(),
    };
    // One user is shown its own records, and the others everything but those of users.
    let keeps = visibility != Visibility::Shared;
    let roots = users.iter().flat_map(|user| state.roots_of(Owner::User(*user)));
    let roots: BTreeSet<String> = roots
        .filter(|root| keeps || !state.claims(root).iter().any(|it| visibility.shows(it.owner)))
        .map(|root| root.to_string())
        .collect();
    let internal = [Owner::Index, Owner::Files, Owner::Parts].into_iter().filter(|_| !keeps);
    query.restricted(keeps, users.into_iter().map(Owner::User).chain(internal), roots)
}

impl Handles<ops::IndexPageOf, Caller> for Context {
    async fn handle(
        &self,
        request: TablePageRequest,
        caller: Caller,
    ) -> Result<TablePage, Failure> {
        let visibility = caller.principal.visibility();
        if let Some(query) =
            StateQuery::new(request.table, &request.query).map_err(index_failure)?
        {
            let (away, (node, role)) = (self.away(), self.standing(caller)?);
            let has_right =
                Right::ManageAllTasks.check(role).is_ok() && visibility == Visibility::All;
            // A user is shown no tasks but its own, whichever member received them.
            let sees_all = has_right || matches!(visibility, Visibility::Only(_));
            let specs_of = (!sees_all).then_some(node);
            let state = self.consensus().state.clone();
            self.linearizable(|_| ()).await?;
            let page = move || {
                query.page(state.read(|state| {
                    query.slice(&Source { state, away: &away, specs_of, visibility })
                }))
            };
            return index_work(self, page).await;
        }
        let query = Query::new(&request.query).map_err(index_failure)?;
        self.linearizable(|_| ()).await?;
        let loaded = try_join_all(ShardId::all().map(|shard| current(self, shard))).await?;
        if let Some((_, why)) = loaded.iter().find_map(|loaded| loaded.unreadable.as_ref()) {
            let message = format!("a part of the index can't be read: {}", why.message);
            return Err(failure(Code::Unavailable, message)
                .hint("try again when its holders are back, or do without them: `index.rebuild`"));
        }
        let shards: Vec<_> = loaded.into_iter().map(|loaded| loaded.current).collect();
        // After the shards, so that it knows the owner of every record in them.
        let state = &self.consensus().state;
        let query = state.read(|state| restricted(query, state, visibility));
        index_work(self, move || query.page(&shards)).await
    }
}

impl Handles<ops::IndexFind, Caller> for Context {
    async fn handle(&self, query: TableQuery, caller: Caller) -> Result<IndexPage, Failure> {
        find_records(self, query, caller).await
    }
}

impl Handles<ops::IndexShow, Caller> for Context {
    async fn handle(
        &self,
        CidRequest { cid }: CidRequest,
        caller: Caller,
    ) -> Result<IndexPage, Failure> {
        let query = TableQuery { filter: format!("cid == {cid}"), ..TableQuery::default() };
        let page = find_records(self, query, caller).await?;
        if page.items.is_empty() {
            return Err(failure(Code::NotFound, format!("the index has no record of {cid}")).hint(
                "what is in a folder has records if its pin asks for them, after `index.flush`",
            ));
        }
        Ok(page)
    }
}

impl Handles<ops::IndexStatsShow, Caller> for Context {
    async fn handle(&self, _: Nothing, _: Caller) -> Result<IndexStats, Failure> {
        self.linearizable(|_| ()).await?;
        let info = |shard: ShardId| async move {
            let loaded = current(self, shard).await?;
            let mut info = loaded.current.info(shard, loaded.head);
            let failed = self.shards.problems.read(|all| all[shard.number()].clone());
            info.problem = loaded.unreadable.map(|(_, failure)| failure.message).or(failed);
            Ok::<_, Failure>(info)
        };
        Ok(IndexStats { items: try_join_all(ShardId::all().map(info)).await? })
    }
}
