//! The policies that convert large pins to an erasure code, and spread mutable files.

use super::{Key, KeyInfo};
use crate::setting::value::{DAY_MS, Form, MIB, SECOND_MS};

pub(super) const CODE: KeyInfo = KeyInfo {
    key: Key::ErasureCode,
    name: "erasure.code",
    form: Form::Code,
    may_be_none: true,
    default: None,
    help: "The erasure code that replaces the replicas of large pins. none: only on request.",
};

pub(super) const AFTER: KeyInfo = KeyInfo {
    key: Key::ErasureAfter,
    name: "erasure.after",
    form: Form::Duration { min_ms: SECOND_MS, max_ms: 3_650 * DAY_MS },
    may_be_none: false,
    default: Some(7 * DAY_MS),
    help: "How old all claims on a pin must be before it gets erasure.code.",
};

pub(super) const SIZE_MIN: KeyInfo = KeyInfo {
    key: Key::ErasureSize,
    name: "erasure.size_min",
    form: Form::Size,
    may_be_none: false,
    default: Some(1024 * MIB),
    help: "Minimum size of a pin that gets erasure.code.",
};

pub(super) const SPREAD_FILES: KeyInfo = KeyInfo {
    key: Key::FilesSpread,
    name: "files.spread_above",
    form: Form::Size,
    may_be_none: true,
    default: None,
    help: "Size above which a namespace of mutable files is spread. none: only when it outgrows its workers.",
};
