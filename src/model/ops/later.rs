//! Fields that a request or an answer got after its first release.
//!
//! Where fields stand by position, as in clusters at the first level, they are neither written nor read: members with
//! older programs know nothing of them.

use std::cell::Cell;

use serde::{Deserialize, Deserializer, Serialize, Serializer};

thread_local! {
    static BY_POSITION: Cell<bool> = const { Cell::new(false) };
    static LEFT_OUT: Cell<bool> = const { Cell::new(false) };
}

/// Whether a value other than the default was left out since the last question.
pub(super) fn take_left_out() -> bool {
    LEFT_OUT.take()
}

/// Writes or reads fields by their position.
pub(super) fn by_position<R>(run: impl FnOnce() -> R) -> R {
    let before = BY_POSITION.replace(true);
    let result = run();
    BY_POSITION.set(before);
    result
}

/// For `#[serde(with)]`.
pub(super) fn serialize<T: Serialize + Default + PartialEq, S: Serializer>(
    value: &T,
    serializer: S,
) -> Result<S::Ok, S::Error> {
    if !BY_POSITION.get() {
        return value.serialize(serializer);
    }
    if !is_default(value) {
        LEFT_OUT.set(true);
    }
    serializer.serialize_unit()
}

/// For `#[serde(with)]`.
pub(super) fn deserialize<'de, T: Deserialize<'de> + Default, D: Deserializer<'de>>(
    deserializer: D,
) -> Result<T, D::Error> {
    if BY_POSITION.get() { Ok(T::default()) } else { T::deserialize(deserializer) }
}

/// Whether the later fields are being left out.
pub(super) fn is_by_position() -> bool {
    BY_POSITION.get()
}

/// For `#[serde(skip_serializing_if)]` in requests: a program that does not know the field takes those that don't use
/// it.
pub(super) fn is_default<T: Default + PartialEq>(value: &T) -> bool {
    *value == T::default()
}
