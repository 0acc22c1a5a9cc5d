//! Rows become columns. A table is declared once, by the function that builds it; its schema is that of no rows.

use std::collections::BTreeMap;
use std::fmt::{Display, Write};
use std::sync::Arc;

use arrow_array::builder::{MapBuilder, MapFieldNames, StringBuilder};
use arrow_array::types::{Int64Type, TimestampMillisecondType};
use arrow_array::{
    ArrayRef, ArrowPrimitiveType, BooleanArray, ListArray, PrimitiveArray, StructArray,
};
use arrow_buffer::OffsetBuffer;
use arrow_schema::Field;
use serde::Serialize;
use serde_json::Value;

/// Columns with their names.
pub type Named = Vec<(&'static str, ArrayRef)>;

/// Rows, of which each method makes a column.
pub struct Rows<'a, T>(pub &'a [T]);

impl<'a, T> Rows<'a, T> {
    pub fn text<S: AsRef<str>>(&self, mut of: impl FnMut(&'a T) -> Option<S>) -> ArrayRef {
        let mut texts = StringBuilder::with_capacity(self.0.len(), 0);
        self.0.iter().for_each(|row| texts.append_option(of(row)));
        Arc::new(texts.finish())
    }

    pub fn shown<S: Display>(&self, of: impl Fn(&'a T) -> Option<S>) -> ArrayRef {
        let mut texts = StringBuilder::with_capacity(self.0.len(), 0);
        for row in self.0 {
            let written =
                of(row).map(|value| write!(texts, "{value}").expect("a builder takes all"));
            texts.append_option(written.map(|()| ""));
        }
        Arc::new(texts.finish())
    }

    /// Values as the API writes them: the words of an enumeration, or else JSON.
    pub fn word<S: Serialize>(&self, of: impl Fn(&'a T) -> S) -> ArrayRef {
        self.text(|row| match serde_json::to_value(of(row)).expect("the API writes these too") {
            Value::Null => None,
            Value::String(word) => Some(word),
            other => Some(other.to_string()),
        })
    }

    pub fn flag(&self, of: impl Fn(&'a T) -> Option<bool>) -> ArrayRef {
        Arc::new(self.0.iter().map(of).collect::<BooleanArray>())
    }

    pub fn count(&self, of: impl Fn(&'a T) -> Option<u64>) -> ArrayRef {
        self.number::<Int64Type>(of)
    }

    pub fn number<P: ArrowPrimitiveType<Native: TryFrom<u64>>>(
        &self,
        of: impl Fn(&'a T) -> Option<u64>,
    ) -> ArrayRef {
        Arc::new(self.primitives::<P>(of))
    }

    pub fn time(&self, ms_of: impl Fn(&'a T) -> Option<u64>) -> ArrayRef {
        Arc::new(self.primitives::<TimestampMillisecondType>(ms_of).with_timezone("UTC"))
    }

    /// A number that does not fit is null.
    fn primitives<P: ArrowPrimitiveType<Native: TryFrom<u64>>>(
        &self,
        of: impl Fn(&'a T) -> Option<u64>,
    ) -> PrimitiveArray<P> {
        let mut numbers = PrimitiveArray::<P>::builder(self.0.len());
        numbers.extend(self.0.iter().map(|row| P::Native::try_from(of(row)?).ok()));
        numbers.finish()
    }

    pub fn list<I: IntoIterator>(
        &self,
        of: impl Fn(&'a T) -> I,
        column: impl FnOnce(Rows<'_, I::Item>) -> ArrayRef,
    ) -> ArrayRef {
        let mut items = Vec::with_capacity(self.0.len());
        let offsets = OffsetBuffer::from_lengths(self.0.iter().map(|row| {
            let before = items.len();
            items.extend(of(row));
            items.len() - before
        }));
        let items = column(Rows(&items));
        let field = Field::new("element", items.data_type().clone(), true);
        Arc::new(ListArray::new(field.into(), offsets, items, None))
    }

    pub fn texts<I: IntoIterator<Item: AsRef<str>>>(&self, of: impl Fn(&'a T) -> I) -> ArrayRef {
        self.list(of, |items| items.text(Some))
    }

    pub fn map(&self, of: impl Fn(&'a T) -> Option<&'a BTreeMap<String, String>>) -> ArrayRef {
        // As Parquet's specification of logical types names them.
        let names =
            MapFieldNames { entry: "key_value".into(), key: "key".into(), value: "value".into() };
        let texts = || StringBuilder::with_capacity(0, 0);
        let mut maps = MapBuilder::with_capacity(Some(names), texts(), texts(), self.0.len());
        for row in self.0 {
            for (key, value) in of(row).into_iter().flatten() {
                maps.keys().append_value(key);
                maps.values().append_value(value);
            }
            maps.append(true).expect("every key has a value");
        }
        Arc::new(maps.finish())
    }
}

/// Columns of the same rows side by side.
pub fn joined(columns: Named) -> StructArray {
    let field = |(name, column): (&str, ArrayRef)| {
        (Arc::new(Field::new(name, column.data_type().clone(), true)), column)
    };
    columns.into_iter().map(field).collect::<Vec<_>>().into()
}
