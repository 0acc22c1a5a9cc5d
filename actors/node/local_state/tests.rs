//! Power is lost at every step of the migration, and of commits and checkpoints.

use ipfs_kit_content::hash::matches;
use ipfs_kit_core::accounts;
use ipfs_kit_core::claim::UserId;
use ipfs_kit_core::codec::{self, Kind};
use ipfs_kit_core::files::Namespace;
use ipfs_kit_core::records::deny;
use ipfs_kit_core::setting::Setting;
use ipfs_kit_core::table::Rows;
use ipfs_kit_store::blocks::{BlockStore, BlockStoreOptions};
use ipfs_kit_store::disk::SimDisk;
use ipfs_kit_store::files::write_record;
use ipfs_kit_store::folder::NewFolder;
use serde_json::json;

use super::*;
use crate::consensus::LocalLog;
use crate::content::guard::Guards;
use crate::content::holdings::Label;
use crate::content::holdings::tests::{Inline, cid, now, whole};
use crate::ports::Clock;

const KEY: PeerKey = PeerKey([5; 32]);

impl Clock for Inline {
    fn wall_ms(&self) -> u64 {
        9000
    }
}

fn holdings(sim: &SimDisk) -> Result<Holdings, StartError> {
    Ok(Holdings::open(Arc::new(sim.clone()), Arc::new(Inline), identity_of(&KEY))?)
}

/// A pin that a user claims too, another claim, mutable files and a denylist rule.
fn legacy(seed: u64) -> SimDisk {
    let sim = SimDisk::new(seed);
    NewFolder::begin(Arc::new(sim.clone())).unwrap().finish().unwrap();
    let label = Label { name: "own".into(), created_ms: 7, ..Label::default() };
    now(holdings(&sim).unwrap().hold_own(label, whole(&cid(1)))).unwrap();
    let claim = |n| {
        let claim = json!({"user": 1, "cid": cid(n), "name": "hers", "id": 40 + n, "metadata": {}, "created_ms": n, "size_bytes": 5});
        accounts::put(format!("u1/{}/=hers", cid(n)), &claim)
    };
    let mut rows = Rows::<Setting>::new();
    for (table, writes) in [
        (TableId::USER_CLAIMS, vec![claim(1), claim(2)]),
        (TableId::FILES, vec![Namespace::default().with(cid(3), 1, 0).write("cluster".into())]),
        (TableId::DENY, vec![deny::add("/ipns/a.example".into(), false)]),
    ] {
        rows.extend(
            Records(&rows)
                .plan(table, &writes)
                .unwrap()
                .into_iter()
                .map(|(key, row)| (key, row.unwrap())),
        );
    }
    write_record(&sim, RECORDS_FILE, *b"IKKV", 1, &codec::seal(Kind::Record, &rows)).unwrap();
    sim
}

fn start(sim: &SimDisk) -> Result<(Holdings, Log), StartError> {
    let holdings = holdings(sim)?;
    let log = open(&(Arc::new(sim.clone()) as _), KEY, &holdings, false, 9000)?.unwrap();
    Ok((holdings, log))
}

#[test]
fn an_interrupted_migration_loses_nothing() {
    for step in 0.. {
        let sim = legacy(step);
        sim.stop_after(step);
        let is_done = start(&sim).is_ok();
        sim.crash();
        if !exists(&sim).unwrap() {
            let old = read_legacy(&sim, &holdings(&sim).unwrap(), false).unwrap();
            assert_eq!(
                (old.pins.len(), old.records.len()),
                (1, 7),
                "an earlier release, step {step}"
            );
        }
        let (holdings, _) = start(&sim).unwrap();
        assert_eq!(holdings.scopes(), [1, 2, 3].map(|n| (cid(n), false)), "step {step}");
        holdings.local.read(|state| {
            let claims = [1, 2].into_iter().flat_map(|n| state.claims(&cid(n)));
            let claims: Vec<_> =
                claims.map(|it| format!("{} {} {}", it.id.0, it.name, it.created_ms)).collect();
            assert_eq!(claims, ["0 own 7", "41 hers 1", "42 hers 2"], "step {step}");
            assert_eq!(
                (deny::list(state.records(), "", 9).len(), state.quota_usage(UserId(1)).bytes),
                (1, 10)
            );
        });
        if is_done {
            return assert!(step > 20);
        }
    }
}

#[test]
fn acknowledged_entries_outlive_interrupted_commits_and_checkpoints() {
    for step in 0.. {
        let sim = legacy(step);
        let (holdings, log) = start(&sim).unwrap();
        let blocks = BlockStore::open(
            Arc::new(SimDisk::new(1)),
            "blocks",
            BlockStoreOptions::new([7; 16], matches),
        )
        .unwrap()
        .0;
        let log = LocalLog::new(
            Arc::new(sim.clone()),
            log,
            (&blocks, &Guards::new(blocks.clone()), &holdings),
            Arc::new(Inline),
            Arc::new(Inline),
        );
        let writes = vec![accounts::put("name".into(), &"x".repeat(16_000)); 8];
        sim.stop_after(step);
        let commit = |_: &u64| {
            log.commit_now(vec![Op::WriteRecords { table: TableId::NAMES, writes: writes.clone() }])
                .is_ok()
        };
        let acknowledged = (0..15).take_while(commit).count() as u64;
        sim.crash();
        let kept = start(&sim)
            .unwrap()
            .0
            .local
            .read(|state| state.records().head(TableId::NAMES).revision);
        assert!([8 * acknowledged, 8 * acknowledged + 8].contains(&kept), "step {step}");
        if acknowledged == 15 {
            return assert!(log.log.first_index() > 8);
        }
    }
}

#[test]
fn a_lost_state_is_not_an_empty_one() {
    for lost in ["state", "state/log", "state/checkpoints"] {
        let sim = legacy(1);
        start(&sim).unwrap();
        clear(&sim, lost).unwrap();
        assert!(matches!(start(&sim), Err(StartError::LocalState(_))), "{lost}");
    }
}
