//! Converts stored values to the caller's types.

use std::panic::{AssertUnwindSafe, catch_unwind};

use serde::de::{DeserializeOwned, Deserializer};
use serde_json::Value;

use crate::wire::Record;
use crate::{Error, ErrorKind, Result};

const MAX_REASON: usize = 300;

/// Decodes a record. Text is a string if `T` accepts one, and JSON otherwise.
pub(crate) fn record<T: DeserializeOwned>(record: &Record) -> Result<T> {
    if !record.error.is_empty() {
        return Err(error(record, &record.error));
    }
    if record.format != "json"
        && let Ok(value) = guarded(Value::String(record.value.clone()))
    {
        return Ok(value);
    }
    text(record.value.trim_start_matches('\u{feff}')).map_err(|reason| error(record, &reason))
}

/// Decodes a JSON document like [`guarded`].
pub(crate) fn text<T: DeserializeOwned>(json: &str) -> Result<T, String> {
    let mut source = serde_json::Deserializer::from_str(json);
    let value = guarded(&mut source)?;
    source.end().map(|()| value).map_err(|e| reason(&e))
}

pub(crate) fn error(record: &Record, reason: &str) -> Error {
    let Record { name, revision, .. } = record;
    Error::new(ErrorKind::Decode, format!("cannot decode {name} at revision {revision}: {reason}"))
}

/// Runs a `Deserialize` implementation, and returns the field and the reason if it fails or panics.
pub(crate) fn guarded<'de, T: DeserializeOwned>(
    source: impl Deserializer<'de, Error = serde_json::Error>,
) -> Result<T, String> {
    let result = catch_unwind(AssertUnwindSafe(|| serde_path_to_error::deserialize(source)));
    result.map_err(|_| "its Deserialize implementation panicked")?.map_err(|e| match e.path().to_string().as_str() {
        "." | "?" => reason(e.inner()),
        path => format!("field {path:.MAX_REASON$}: {}", reason(e.inner())),
    })
}

/// Describes an error without the value that serde quotes, which may be a secret.
fn reason(error: &serde_json::Error) -> String {
    let text = error.to_string();
    let quoting = ["invalid type", "invalid value", "unknown variant"];
    match (quoting.iter().find(|start| text.starts_with(**start)), text.rfind(", expected ")) {
        (Some(start), Some(expected)) => format!("{start}{}", &text[expected..]),
        (Some(start), None) => (*start).to_owned(),
        (None, _) => text.chars().take(MAX_REASON).collect(),
    }
}
