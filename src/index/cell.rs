//! Single values of columns, for the few types that the tables have.

use arrow_array::cast::AsArray;
use arrow_array::types::{Int8Type, Int16Type, Int32Type, Int64Type, TimestampMillisecondType};
use arrow_array::{Array, ArrayRef};
use arrow_schema::{DataType, Fields};
use serde_json::Value;

/// A value that is no list, map or struct. Nulls sort last.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Debug)]
pub enum Cell<'a> {
    Bool(bool),
    /// A number, or milliseconds since 1970.
    Int(i64),
    Text(&'a str),
    Null,
}

impl<'a> Cell<'a> {
    pub fn at(column: &'a dyn Array, row: usize) -> Self {
        match column.data_type() {
            _ if column.is_null(row) => Self::Null,
            DataType::Utf8 => Self::Text(column.as_string::<i32>().value(row)),
            DataType::Boolean => Self::Bool(column.as_boolean().value(row)),
            DataType::Int8 => Self::Int(column.as_primitive::<Int8Type>().value(row).into()),
            DataType::Int16 => Self::Int(column.as_primitive::<Int16Type>().value(row).into()),
            DataType::Int32 => Self::Int(column.as_primitive::<Int32Type>().value(row).into()),
            DataType::Int64 => Self::Int(column.as_primitive::<Int64Type>().value(row)),
            _ => column
                .as_primitive_opt::<TimestampMillisecondType>()
                .map_or(Self::Null, |times| Self::Int(times.value(row))),
        }
    }

    pub fn of(value: &'a Value) -> Self {
        match value {
            Value::Bool(flag) => Self::Bool(*flag),
            Value::String(text) => Self::Text(text),
            other => other.as_i64().map_or(Self::Null, Self::Int),
        }
    }

    pub fn text(self) -> Option<&'a str> {
        if let Self::Text(text) = self { Some(text) } else { None }
    }

    pub fn count(self) -> Option<u64> {
        if let Self::Int(number) = self { number.try_into().ok() } else { None }
    }
}

impl From<Cell<'_>> for Value {
    fn from(cell: Cell<'_>) -> Self {
        match cell {
            Cell::Bool(flag) => flag.into(),
            Cell::Int(number) => number.into(),
            Cell::Text(text) => text.into(),
            Cell::Null => Self::Null,
        }
    }
}

/// Any value as JSON.
pub fn json(column: &dyn Array, row: usize) -> Value {
    match column.data_type() {
        DataType::List(_) => {
            let items = column.as_list::<i32>().value(row);
            (0..items.len()).map(|at| json(&*items, at)).collect()
        }
        DataType::Map(..) => {
            let pairs = column.as_map().value(row);
            let key = |at| Cell::at(&**pairs.column(0), at).text().unwrap_or_default();
            (0..pairs.len()).map(|at| (key(at), json(&**pairs.column(1), at))).collect()
        }
        DataType::Struct(fields) => object(fields, column.as_struct().columns(), row),
        _ => Cell::at(column, row).into(),
    }
}

/// A row of some columns as a JSON object.
pub fn object(fields: &Fields, columns: &[ArrayRef], row: usize) -> Value {
    fields.iter().zip(columns).map(|(field, column)| (field.name(), json(&**column, row))).collect()
}
