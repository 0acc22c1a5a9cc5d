//! Which rules of a joining node its cluster takes over.

use super::StoredRule;

/// The node's rules, compared with the cluster's one by one, because the cluster may have millions.
pub struct Comparison {
    /// Each with whether the cluster's rule for its pattern is an exception.
    own: Vec<(StoredRule, Option<bool>)>,
    cluster_has_rules: bool,
}

#[derive(Default, Debug)]
pub struct Handover {
    /// To add, in this order. If one is an exception, the cluster's denylist must still be empty then.
    pub rules: Vec<StoredRule>,
    /// The patterns that the node can forget afterwards.
    pub settled: Vec<String>,
    /// The number of exceptions that stay local.
    pub withheld: usize,
}

impl Comparison {
    /// `own` is sorted by pattern.
    pub fn new(own: Vec<StoredRule>) -> Self {
        Self { own: own.into_iter().map(|rule| (rule, None)).collect(), cluster_has_rules: false }
    }

    /// Takes one of the cluster's rules, as a line of a denylist.
    pub fn compare(&mut self, rule: &str) {
        self.cluster_has_rules = true;
        let pattern = rule.trim_start_matches('!');
        if let Ok(at) = self.own.binary_search_by(|(it, _)| it.pattern.as_str().cmp(pattern)) {
            self.own[at].1 = Some(rule.starts_with('!'));
        }
    }

    pub fn finish(self) -> Handover {
        let mut handover = Handover::default();
        for (rule, cluster_allows) in self.own {
            // An exception would come after the cluster's rules, and hashes hide which of them it would override.
            if rule.allows && self.cluster_has_rules && cluster_allows != Some(true) {
                handover.withheld += 1;
                continue;
            }
            handover.settled.push(rule.pattern.clone());
            // The cluster's rule for a pattern keeps its place, so a repeated handover changes nothing.
            handover.rules.extend(cluster_allows.is_none().then_some(rule));
        }
        handover.rules.sort_by_key(|rule| rule.order);
        handover
    }
}
