//! Every planted bug has one name, and changes the profile.

use clap::ValueEnum;

use super::*;

#[test]
fn flags_and_files_use_the_same_names() {
    for bug in Sabotage::value_variants() {
        assert_eq!(bug.to_possible_value().unwrap().get_name(), bug.name());
        assert_eq!(serde_json::to_value(bug).unwrap(), bug.name());
    }
}

#[test]
fn every_bug_but_the_lost_feed_has_a_profile_of_its_own() {
    let profile = |bugs: BTreeSet<Sabotage>| format!("{:?}", Profile::draw(1, &bugs));
    let mut seen = BTreeSet::from([profile(BTreeSet::new())]);
    for bug in Sabotage::value_variants() {
        let is_new = seen.insert(profile(BTreeSet::from([*bug])));
        assert_eq!(is_new, *bug != Sabotage::Feed, "{bug}");
    }
}
