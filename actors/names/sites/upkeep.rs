//! The leader renews the records of sites, and members on the IPFS network send them to the DHT.

use std::collections::BTreeMap;
use std::time::Duration;

use futures_util::future::join;
use futures_util::{StreamExt, stream};
use ipfs_kit_actors::api::Failure;
use ipfs_kit_actors::naming::keystore::Published;
use ipfs_kit_actors::service::Runner;
use ipfs_kit_content::ipns::{Name, Record};
use ipfs_kit_core::member::Role;
use ipfs_kit_core::records::{Records, TableId};
use ipfs_kit_core::site::Site;

use super::Draft;
use crate::Names;
use crate::schedule::Schedule;

const EVERY: Duration = Duration::from_secs(1);
const SENT_AT_ONCE: usize = 8;

/// The sites that have a version, with their stored records. They are decoded again only after a change.
#[derive(Default)]
struct Sites {
    revisions: [u64; 2],
    all: Vec<(String, Site, Option<Published>)>,
}

impl Sites {
    fn refresh(&mut self, records: Records<'_>) {
        let revisions = [TableId::SITES, TableId::NAMES].map(|it| records.head(it).revision);
        if std::mem::replace(&mut self.revisions, revisions) == revisions {
            return;
        }
        let published = |site: &Site| {
            let encoded = records.get(TableId::NAMES, &site.id)?.value.clone();
            let record = Record::decode(&encoded).ok().filter(|it| it.sequence == site.sequence)?;
            Some(Published { encoded, record, lifetime_ms: site.lifetime_ms })
        };
        self.all.clear();
        for row in records.after(TableId::SITES, "") {
            if let Some(site) = Site::decode(row).filter(|it| it.root().is_some()) {
                let published = published(&site);
                self.all.push((row.key.clone(), site, published));
            }
        }
    }
}

pub(crate) async fn run(names: &Names, runner: &Runner) {
    join(renew_all(names, runner), announce(names, runner)).await;
}

async fn renew_all(names: &Names, runner: &Runner) {
    let (ctx, mut sites) = (&names.ctx, Sites::default());
    let work = async |failures| {
        if !ctx.is_leader() {
            return true;
        }
        ctx.consensus().state.read(|state| sites.refresh(state.records()));
        let mut is_done = true;
        for (name, _, published) in &sites.all {
            if published.as_ref().is_none_or(|it| it.renew_at_ms() <= ctx.clock.wall_ms())
                && let Err(error) = renew(names, name).await
            {
                is_done = false;
                if failures == 0 {
                    tracing::warn!(
                        site = name,
                        reason = error.message,
                        "an IPNS name was not renewed; retrying"
                    );
                }
            }
        }
        is_done
    };
    runner.repeat("renew sites", |_| EVERY, work).await;
}

async fn renew(names: &Names, name: &str) -> Result<(), Failure> {
    let caller = names.ctx.leader_caller();
    let mut draft = Draft::open(names, name.to_owned(), caller).await?;
    draft.sign(None)?;
    draft.commit(caller).await.map(drop)
}

async fn announce(names: &Names, runner: &Runner) {
    let ctx = &names.ctx;
    let Some(swarm) = ctx.outside.swarm() else { return };
    let (mut sites, mut schedules) = (Sites::default(), BTreeMap::<String, Schedule>::new());
    let work = async |_| {
        if ctx.standing(ctx.local_caller()).is_ok_and(|(_, role)| role == Role::Leecher) {
            return true;
        }
        ctx.view().read(|view| sites.refresh(view.records()));
        let (now_ms, mut earlier, mut due) =
            (ctx.clock.wall_ms(), std::mem::take(&mut schedules), Vec::new());
        for (_, site, published) in &sites.all {
            // The leader replaces a record that is due for renewal.
            let Some(published) = published.as_ref().filter(|it| it.renew_at_ms() > now_ms) else {
                continue;
            };
            match earlier.remove(&site.id).filter(|it| it.is_for(&published.encoded)) {
                Some(schedule) if schedule.due_ms > now_ms => {
                    drop(schedules.insert(site.id.clone(), schedule))
                }
                last => due.extend(
                    Name::parse(&site.id)
                        .map(|name| (name, published, last.map_or(0, |it| it.failures))),
                ),
            }
        }
        let send = async |(name, published, failures): (Name, &Published, u32)| {
            let failures =
                swarm.put_name(name, published.encoded.clone()).await.map_or(failures + 1, |_| 0);
            (name.to_string(), Schedule::after(published, failures, ctx.clock.wall_ms()))
        };
        schedules.extend(
            stream::iter(due).map(send).buffer_unordered(SENT_AT_ONCE).collect::<Vec<_>>().await,
        );
        schedules.values().all(|it| it.failures == 0)
    };
    runner.repeat("announce sites", |_| EVERY, work).await;
}
