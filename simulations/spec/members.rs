//! Which machines a fault, an action or a workload concerns.

use std::borrow::Cow;
use std::fmt;
use std::str::FromStr;

use schemars::{JsonSchema, Schema, SchemaGenerator, json_schema};
use serde::de::{Error, SeqAccess, Visitor};
use serde::{Deserialize, Deserializer, Serialize, Serializer};

use crate::input::units::{Percent, scalar};

/// One machine, or a group that is looked up when the event happens.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Selector {
    /// Such as `w1`.
    Name(String),
    /// The members of a zone.
    Zone(usize),
    /// Every member.
    All,
    /// The members that have this role now.
    Masters,
    /// Likewise.
    Workers,
    /// Likewise.
    Leechers,
    /// Machines that have not joined.
    Spares,
    /// The master that leads.
    Leader,
    /// The other masters.
    Followers,
}

const GROUPS: [(&str, Selector); 7] = [
    ("all", Selector::All),
    ("masters", Selector::Masters),
    ("workers", Selector::Workers),
    ("leechers", Selector::Leechers),
    ("spares", Selector::Spares),
    ("leader", Selector::Leader),
    ("followers", Selector::Followers),
];

impl FromStr for Selector {
    type Err = String;

    fn from_str(text: &str) -> Result<Self, String> {
        if let Some((_, group)) = GROUPS.into_iter().find(|(name, _)| *name == text) {
            return Ok(group);
        }
        if let Some(zone) = text.strip_prefix("zone-").and_then(|zone| zone.parse().ok()) {
            return Ok(Self::Zone(zone));
        }
        let number = text.strip_prefix(['m', 'w', 'l', 's']);
        if number.is_some_and(|number| number.parse::<u16>().is_ok()) {
            return Ok(Self::Name(text.to_owned()));
        }
        let groups = GROUPS.map(|(name, _)| name).join(", ");
        Err(format!(
            "{text:?} names no member: write a name such as w1, zone-0, or one of {groups}"
        ))
    }
}

impl fmt::Display for Selector {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Self::Name(name) => f.write_str(name),
            Self::Zone(zone) => write!(f, "zone-{zone}"),
            group => GROUPS.iter().filter(|it| it.1 == *group).try_for_each(|it| f.write_str(it.0)),
        }
    }
}

/// The union of some selectors.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Members(pub Vec<Selector>);

impl Members {
    /// These machines.
    pub fn named(names: impl IntoIterator<Item = String>) -> Self {
        Self(names.into_iter().map(Selector::Name).collect())
    }

    /// Whether there is no selector.
    #[must_use]
    pub fn is_empty(&self) -> bool {
        self.0.is_empty()
    }
}

impl fmt::Display for Members {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(&self.0.iter().map(ToString::to_string).collect::<Vec<_>>().join(", "))
    }
}

impl Serialize for Members {
    fn serialize<S: Serializer>(&self, to: S) -> Result<S::Ok, S::Error> {
        match &self.0[..] {
            [only] => to.collect_str(only),
            all => to.collect_seq(all.iter().map(ToString::to_string)),
        }
    }
}

struct OneOrMany;

impl<'de> Visitor<'de> for OneOrMany {
    type Value = Members;

    fn expecting(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str("a member such as w1, a group such as workers, or a list of them")
    }

    fn visit_str<E: Error>(self, text: &str) -> Result<Members, E> {
        let selectors = text.split(',').map(|part| part.trim().parse().map_err(E::custom));
        selectors.collect::<Result<_, _>>().map(Members)
    }

    fn visit_seq<A: SeqAccess<'de>>(self, mut list: A) -> Result<Members, A::Error> {
        let mut all = Vec::new();
        while let Some(Members(more)) = list.next_element()? {
            all.extend(more);
        }
        Ok(Members(all))
    }
}

impl<'de> Deserialize<'de> for Members {
    fn deserialize<D: Deserializer<'de>>(from: D) -> Result<Self, D::Error> {
        from.deserialize_any(OneOrMany)
    }
}

impl JsonSchema for Members {
    fn schema_name() -> Cow<'static, str> {
        "Members".into()
    }

    fn json_schema(_: &mut SchemaGenerator) -> Schema {
        let groups = GROUPS.map(|(name, _)| name).join(", ");
        json_schema!({
            "type": ["string", "array"],
            "items": {"type": "string"},
            "description": format!("A name such as w1, a zone such as zone-0, {groups}; or a list of them."),
        })
    }
}

/// How many of the selected machines are chosen at random.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Count {
    /// At most so many.
    Number(usize),
    /// This share, rounded up.
    Share(Percent),
}
scalar!(Count, {"type": ["integer", "string"], "description": "A number, or a share such as 30%."});

impl Count {
    /// How many of `all` it is.
    #[must_use]
    pub fn of(self, all: usize) -> usize {
        match self {
            Self::Number(number) => number.min(all),
            Self::Share(share) => (all * share.0 as usize).div_ceil(1_000),
        }
    }
}

impl FromStr for Count {
    type Err = String;

    fn from_str(text: &str) -> Result<Self, String> {
        let count = text.parse().map(Self::Number).or_else(|_| text.parse().map(Self::Share));
        count.ok().filter(|count| count.of(1) > 0).ok_or_else(|| {
            format!("{text:?} is not a valid count: write a number from 1, or a share such as 30%")
        })
    }
}

impl fmt::Display for Count {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Self::Number(number) => number.fmt(f),
            Self::Share(share) => share.fmt(f),
        }
    }
}
