//! Whom a user means by one word. What is done to a member may be for good, so a word that may mean another one is
//! refused with all that it may mean.

use std::collections::BTreeMap;

use crate::id::{NodeId, PeerKey};
use crate::member::{Member, MemberSpec};

/// What precedes a name that looks like something else.
const NAME_PREFIX: &str = "name:";
/// Members that an error names.
const NAMED_MAX: usize = 8;
/// Characters of the word that an error repeats.
const WORD_CHARS_MAX: usize = 80;

/// Why a member could not be told from a word. Nothing was changed; the same word fails again.
#[derive(Clone, PartialEq, Eq, Debug, thiserror::Error)]
pub enum FindError {
    /// Nobody has this number, name or peer id.
    #[error("no member has the number, name or peer id {word:?}{}", alike(.similar))]
    Unknown {
        /// What was asked.
        word: String,
        /// Members whose number, name or peer id is like it, described.
        similar: Vec<String>,
    },
    /// It may mean several members.
    #[error("{word:?} is ambiguous: {}; specify a number or peer id, or a name as name:NAME", .members.join(", or "))]
    Ambiguous {
        /// What was asked.
        word: String,
        /// Whom it may mean, described.
        members: Vec<String>,
    },
    /// It has the form of a number or peer id that nobody has, and is somebody's name.
    #[error(
        "no member has the {form} {word:?}, but {member} has that name; to select it, use name:{word}"
    )]
    OnlyNamed {
        /// What was asked.
        word: String,
        /// What it looks like.
        form: &'static str,
        /// Who is called that, described.
        member: String,
    },
}

fn alike(similar: &[String]) -> String {
    if similar.is_empty() { String::new() } else { format!("; similar: {}", similar.join(", ")) }
}

/// The member that a user means: by number (`n3`), by peer id, or by name. `name:n3` is whoever is called `n3`.
///
/// # Errors
/// The word means nobody, or might mean another one.
pub fn find_member<'a>(
    members: &'a BTreeMap<NodeId, Member>,
    word: &str,
) -> Result<&'a Member, FindError> {
    let name = word.strip_prefix(NAME_PREFIX).unwrap_or(word);
    let called = |member: &&Member| [word, name].contains(&&*member.spec.name);
    let identified = identified(members, word);
    let mut meant: Vec<&Member> = identified.iter().filter_map(|(_, member)| *member).collect();
    meant.extend(members.values().filter(called));
    meant.sort_unstable_by_key(|member| member.id);
    meant.dedup_by_key(|member| member.id);
    let short = || word.chars().take(WORD_CHARS_MAX).collect();
    match (&meant[..], identified) {
        // A number is never given again: whoever it meant is gone, and its namesake is another one.
        ([member], Some((form, None))) => {
            Err(FindError::OnlyNamed { word: short(), form, member: describe(member) })
        }
        ([member], _) => Ok(member),
        ([], _) => Err(FindError::Unknown { word: short(), similar: similar(members, word) }),
        (several, _) => {
            let members = several.iter().take(NAMED_MAX).map(|member| describe(member)).collect();
            Err(FindError::Ambiguous { word: short(), members })
        }
    }
}

/// For a word with the form of a number or peer id: that form, and who has it.
fn identified<'a>(
    members: &'a BTreeMap<NodeId, Member>,
    word: &str,
) -> Option<(&'static str, Option<&'a Member>)> {
    if let Ok(key) = word.parse::<PeerKey>() {
        return Some(("peer id", members.values().find(|member| member.spec.key == key)));
    }
    // `n3`, as it is printed, but not `3`: a machine may be called that.
    let node = word.parse().ok().filter(|node: &NodeId| node.to_string() == word)?;
    Some(("number", members.get(&node)))
}

fn describe(member: &Member) -> String {
    let MemberSpec { key, name, role, .. } = &member.spec;
    format!("{} ({}, {role}, {key})", member.id, name.escape_debug())
}

/// Members that somebody may have meant who wrote only a part, or other letters.
fn similar(members: &BTreeMap<NodeId, Member>, word: &str) -> Vec<String> {
    let word = word.strip_prefix(NAME_PREFIX).unwrap_or(word).to_lowercase();
    if word.is_empty() {
        return Vec::new();
    }
    let is_like = |member: &&Member| {
        let number = member.id.to_string();
        number == word
            || number[1..] == word
            || member.spec.name.to_lowercase().contains(&word)
            || member.spec.key.to_string().to_lowercase().contains(&word)
    };
    members.values().filter(is_like).take(NAMED_MAX).map(describe).collect()
}
