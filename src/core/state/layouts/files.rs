//! When mutable files are spread, and which earlier version a root is built on.

use std::collections::BTreeMap;

use crate::claim::{Claim, Owner};
use crate::files::{self, NAMESPACE_KEY, Namespace, RETAINED_MS, SIZE_KEY, read_namespace};
use crate::id::{Cid, NodeId};
use crate::layout::{AUTO_KEY, Code, Layout, LayoutId, REMOVAL_KEY, Scheme};
use crate::level::Feature;
use crate::pin::{Pin, PinSpec, SharedPin};
use crate::proto::Usage;
use crate::records::TableId;
use crate::replicas::groups::{Fit, SPREAD_BYTES_MIN, fit};
use crate::replicas::placement::Fleet;
use crate::setting::config::Key;
use crate::state::ClusterState;

/// Whole replicas of up to this size are made within one commit, and so are parts.
const SMALL_BYTES: u64 = SPREAD_BYTES_MIN / 2;

const LARGE_WRITE_BYTES: u64 = 1 << 20;

/// A root that gets a new layout in the background, while commits go on.
#[derive(Clone, PartialEq, Eq, Debug)]
pub struct Upkeep {
    pub root: Cid,
    pub scheme: Scheme,
    /// The namespace whose current root it is.
    pub namespace: Option<String>,
    /// The layout to compact; `None` if the root has whole replicas.
    pub replaces: Option<LayoutId>,
}

impl ClusterState {
    fn files_claim<T>(&self, root: &Cid, look: impl FnMut(&Claim) -> Option<T>) -> Option<T> {
        self.with_claims(root, |all| {
            all.iter().filter(|it| it.owner == Owner::Files).find_map(look)
        })
    }

    /// How a root of mutable files is spread.
    pub fn files_scheme(&self, root: &Cid) -> Option<Scheme> {
        self.files_claim(root, Claim::scheme)
    }

    /// Whether files were removed to make a root.
    pub fn is_removal(&self, root: &Cid) -> bool {
        self.files_claim(root, |claim| claim.metadata.contains_key(REMOVAL_KEY).then_some(()))
            .is_some()
    }

    /// The key of the namespace that claims a root.
    pub fn namespace_of(&self, root: &Cid) -> Option<String> {
        self.files_claim(root, |claim| claim.metadata.get(NAMESPACE_KEY).cloned())
    }

    pub(in crate::state) fn stated_files_bytes(&self, root: &Cid) -> Option<u64> {
        self.files_claim(root, |claim| claim.metadata.get(SIZE_KEY)?.parse().ok())
    }

    fn is_above_policy(&self, bytes: u64) -> bool {
        self.config().and_then(|it| it.get(Key::FilesSpread)).is_some_and(|max| bytes > max)
    }

    /// Whether files that grow from the `current` root fit the members together, and too few have the `needed` room.
    fn outgrows(
        &self,
        current: Option<&Cid>,
        scheme: &Scheme,
        (bytes, needed): (u64, u64),
        usage: &BTreeMap<NodeId, Usage>,
    ) -> bool {
        let pin = current.and_then(|it| self.pins.get(it)).map(SharedPin::read);
        let held = current.and_then(|it| self.stated_files_bytes(it)).unwrap_or(SMALL_BYTES);
        let free = |it: &Usage| it.max_bytes.saturating_sub(it.used_bytes);
        // The used space may have been reported before the latest commits.
        let room = |node| {
            let (it, is_holder) =
                (usage.get(&node)?, pin.iter().flat_map(Pin::pinned_on).any(|it| it == node));
            Some(free(it).saturating_add(if is_holder { held } else { 0 }).min(it.max_bytes))
        };
        let (fleet, replicas) = (Fleet::of(self), scheme.replicas.1);
        let shares = usage.iter().filter(|it| fleet.is_first_choice(*it.0));
        let shares = Vec::from_iter(shares.map(|it| u128::from(free(it.1).min(bytes))));
        fit(self, &fleet, scheme, needed, room) != Fit::Whole
            && shares.len() > replicas.into()
            && shares.iter().sum::<u128>() >= u128::from(bytes) * u128::from(replicas)
    }

    /// Decides whether a root is spread that is staged for a namespace, and has `bytes` according to its links.
    pub fn choose_files_layout(
        &self,
        namespace: &Namespace,
        spec: &mut PinSpec,
        bytes: u64,
        usage: &BTreeMap<NodeId, Usage>,
    ) {
        let (current, is_wanted) = (namespace.root(), self.is_above_policy(bytes));
        if let Some((current, scheme)) = current.and_then(|it| Some((it, self.files_scheme(it)?))) {
            if self.stated_files_bytes(current).is_some_and(|before| bytes < before) {
                spec.metadata.insert(REMOVAL_KEY.to_owned(), "true".to_owned());
            }
            // With other replicas it could not be built on the current root, and would need the lost blocks.
            if self.layouts.target(current, &scheme).is_some_and(|it| self.is_damaged(it)) {
                (spec.replicas_min, spec.replicas_max) = scheme.replicas;
                spec.metadata.insert(AUTO_KEY.to_owned(), scheme.code.to_string());
                spec.metadata.insert(SIZE_KEY.to_owned(), bytes.to_string());
                return;
            }
        }
        if self.is_standalone
            || !self.level().has(Feature::Layouts)
            || bytes <= SMALL_BYTES && !is_wanted
        {
            return;
        }
        let root = &spec.cid;
        let scheme =
            Scheme::new(Code::NONE, (spec.replicas_min, spec.replicas_max), Default::default());
        let before = current.and_then(|it| self.stated_files_bytes(it));
        let growth =
            Some(bytes.saturating_sub(before.unwrap_or(0))).filter(|it| *it > LARGE_WRITE_BYTES);
        // A large write is replicated ahead of its commit, perhaps under another root, and others may be in progress.
        let is_spread_ahead = || {
            let key = spec.metadata.get(NAMESPACE_KEY);
            self.layouts
                .roots()
                .any(|it| self.files_scheme(it).is_some() && self.namespace_of(it).as_ref() == key)
        };
        let needed =
            growth.map_or(bytes, |it| bytes.saturating_add(it.min(bytes / 2).max(bytes / 4)));
        // Larger files are converted in the background. The used space includes a root that is being fetched.
        let begins = || {
            !self.pins.contains_key(root)
                && (is_wanted && before.is_none_or(|it| it <= SMALL_BYTES)
                    || growth.is_some() && is_spread_ahead()
                    || bytes > SPREAD_BYTES_MIN
                        && self.outgrows(current, &scheme, (bytes, needed), usage))
        };
        // A whole root may have been staged before the conversion, and committed after it.
        if namespace.retained().chain([root]).any(|it| self.files_scheme(it).is_some()) || begins()
        {
            spec.metadata.insert(AUTO_KEY.to_owned(), Code::NONE.to_string());
        }
        spec.metadata.insert(SIZE_KEY.to_owned(), bytes.to_string());
    }

    /// The earlier version that a root of a namespace is built on, and its layout. That is the current root, unless a new
    /// layout has been `prepared` that it does not have yet.
    pub fn base_for(
        &self,
        root: &Cid,
        scheme: &Scheme,
        key: &str,
        prepared: Option<&(LayoutId, Cid)>,
    ) -> Option<(LayoutId, Cid)> {
        let current = read_namespace(self.records(), key).ok()?.root()?.clone();
        let suits = |(id, earlier): &(LayoutId, Cid)| {
            self.layouts.get(*id).is_some_and(|it| {
                it.scheme == *scheme
                    && it.version(earlier).is_some()
                    && !it.roots.contains_key(root)
            }) && earlier.audience() == root.audience()
        };
        let of_current =
            self.layouts.of(&current).map(|(id, it)| (it.since, (id, current.clone())));
        let of_current = of_current.filter(|it| suits(&it.1)).max().map(|it| it.1);
        prepared
            .filter(|it| suits(it) && of_current.as_ref().is_none_or(|own| own.0 != it.0))
            .cloned()
            .or(of_current)
    }

    /// The complete layout of a root that was made last.
    pub fn newest_layout(&self, root: &Cid, scheme: &Scheme) -> Option<LayoutId> {
        let complete =
            self.layouts.with_root(root).filter(|(_, it)| it.is_complete() && it.scheme == *scheme);
        complete.max_by_key(|(_, it)| (it.until_ms, it.since)).map(|it| it.0)
    }

    /// The namespaces that should be spread, and the roots whose layouts should be compacted.
    pub fn due_upkeep(&self, usage: &BTreeMap<NodeId, Usage>, now_ms: u64) -> Vec<Upkeep> {
        // Manifests that former workers bring may need the parts that a compaction would drop.
        if !self.level().has(Feature::Layouts) || self.is_standalone || self.awaits_workers() {
            return Vec::new();
        }
        let rows = self.records().after(TableId::FILES, "");
        let current = BTreeMap::from_iter(rows.filter_map(|row| {
            Some((read_namespace(self.records(), &row.key).ok()?.root()?.clone(), row.key.clone()))
        }));
        let mut due = Vec::from_iter(
            current.iter().filter_map(|(root, key)| self.due_conversion(root, key, usage)),
        );
        let is_idle = |root: &Cid| {
            let since_ms = self.pins.get(root).map_or(0, |it| it.read().created_ms);
            since_ms.saturating_add(RETAINED_MS) <= now_ms
        };
        for (id, layout) in self.layouts.iter().filter(|it| it.1.baseline.is_some()) {
            let Layout { scheme, .. } = layout;
            // The other roots of a namespace end soon.
            let lasts = |root: &&Cid| current.contains_key(*root) || !self.is_files_only(root);
            let is_due = |root: &&Cid| {
                self.layouts.target(root, scheme).is_some_and(|it| it.0 == id)
                    && self.schemes_of(root).contains(scheme)
                    && self.needs_compaction((id, layout), root, is_idle(root))
            };
            due.extend(layout.pinned_roots().filter(lasts).filter(is_due).map(|root| Upkeep {
                root: root.clone(),
                scheme: scheme.clone(),
                namespace: current.get(root).cloned(),
                replaces: Some(id),
            }));
        }
        due
    }

    /// It begins while the holders still have room for the writes that come meanwhile.
    fn due_conversion(
        &self,
        root: &Cid,
        key: &str,
        usage: &BTreeMap<NodeId, Usage>,
    ) -> Option<Upkeep> {
        let (bytes, name) = (self.stated_files_bytes(root)?, files::root_claim_of(key));
        let replicas = self.files_claim(root, |it| {
            (it.name == name).then_some((it.replicas_min, it.replicas_max))
        })?;
        let scheme = Scheme::new(Code::NONE, replicas, Default::default());
        let is_due = self.may_convert(root, Code::NONE)
            && (self.is_above_policy(bytes)
                || bytes > SPREAD_BYTES_MIN
                    && self.outgrows(
                        Some(root),
                        &scheme,
                        (bytes, bytes.saturating_add(bytes / 4)),
                        usage,
                    ));
        is_due.then(|| Upkeep {
            root: root.clone(),
            scheme,
            namespace: Some(key.to_owned()),
            replaces: None,
        })
    }
}
