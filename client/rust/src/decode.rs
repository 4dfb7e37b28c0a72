//! Converts stored values to the caller's types.

use std::panic::{AssertUnwindSafe, catch_unwind};

use serde::de::DeserializeOwned;
use serde_json::Value;

use crate::wire::Record;
use crate::{Error, ErrorKind, Result};

const MAX_REASON: usize = 300;

/// Decodes a record. Text is a string if `T` accepts one, and JSON otherwise.
pub(crate) fn record<T: DeserializeOwned>(record: &Record) -> Result<T> {
    if !record.error.is_empty() {
        return Err(error(record, &record.error));
    }
    let decoded = guarded(|| {
        if record.format != "json"
            && let Ok(value) = serde_json::from_value(Value::String(record.value.clone()))
        {
            return Ok(value);
        }
        serde_json::from_str(record.value.trim_start_matches('\u{feff}'))
    });
    decoded.map_err(|reason| error(record, &reason))
}

pub(crate) fn error(record: &Record, reason: &str) -> Error {
    let Record { name, revision, .. } = record;
    Error::new(ErrorKind::Decode, format!("cannot decode {name} at revision {revision}: {reason}"))
}

/// Runs a `Deserialize` implementation, and returns the reason if it fails or panics.
pub(crate) fn guarded<T>(decode: impl FnOnce() -> serde_json::Result<T>) -> Result<T, String> {
    let result = catch_unwind(AssertUnwindSafe(decode));
    result.map_err(|_| "its Deserialize implementation panicked")?.map_err(|e| reason(&e))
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
