//! Values as text of JSON, for forms that have no place for more. Where there is place they are read as they are.

use serde::de::DeserializeOwned;
use serde::{Deserialize, Deserializer, Serialize, Serializer, de, ser};

pub fn serialize<T: Serialize, S: Serializer>(value: &T, serializer: S) -> Result<S::Ok, S::Error> {
    serializer.serialize_str(&serde_json::to_string(value).map_err(ser::Error::custom)?)
}

pub fn deserialize<'de, T: DeserializeOwned, D: Deserializer<'de>>(
    deserializer: D,
) -> Result<T, D::Error> {
    match Form::deserialize(deserializer)? {
        Form::Text(text) => serde_json::from_str(&text).map_err(de::Error::custom),
        Form::Plain(value) => Ok(value),
    }
}

#[derive(Deserialize)]
#[serde(untagged)]
enum Form<T> {
    Text(String),
    Plain(T),
}
