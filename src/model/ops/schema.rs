//! What requests and answers look like, as JSON schemas.

use std::borrow::Cow;

use schemars::generate::SchemaSettings;
use schemars::{JsonSchema, Schema, SchemaGenerator, json_schema};
use serde::Serialize;

use crate::id::{Cid, ClusterId, TokenId};

/// The JSON schemas (draft 2020-12) of an operation.
#[derive(Clone, Debug, Serialize)]
pub struct Schemas {
    /// What it takes.
    pub request: Schema,
    /// What it answers.
    pub answer: Schema,
}

impl Schemas {
    /// Those of two types.
    pub fn of<Q: JsonSchema, A: JsonSchema>() -> Self {
        let settings = SchemaSettings::draft2020_12();
        let request =
            settings.clone().for_deserialize().into_generator().into_root_schema_for::<Q>();
        let answer = settings.for_serialize().into_generator().into_root_schema_for::<A>();
        Self { request, answer }
    }
}

macro_rules! texts {
    ($($id:ident: $what:literal;)*) => {$(
        impl JsonSchema for $id {
            fn inline_schema() -> bool {
                true
            }

            fn schema_name() -> Cow<'static, str> {
                stringify!($id).into()
            }

            fn json_schema(_: &mut SchemaGenerator) -> Schema {
                json_schema!({ "type": "string", "description": $what })
            }
        }
    )*};
}

texts! {
    Cid: "a CID, such as bafy… or Qm…";
    ClusterId: "32 hexadecimal digits";
    TokenId: "16 hexadecimal digits";
}
