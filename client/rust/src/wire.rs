//! The messages of a subscription, and the reader that assembles them into whole revisions.

use std::io::{BufRead, Read};
use std::sync::Arc;

use serde::{Deserialize, Serialize};

use crate::{Error, ErrorKind, Result};

const MAX_AGE_MS: u64 = 5000;
const MAX_LINE: u64 = 64 << 20;
const MAX_BATCH: usize = 1 << 30;

/// 64-bit integers, which the API writes as strings.
pub(crate) mod uint64 {
    use serde::de::Error;
    use serde::{Deserialize, Deserializer, Serializer};
    use serde_json::Value;

    pub fn serialize<S: Serializer>(number: &u64, to: S) -> Result<S::Ok, S::Error> {
        to.collect_str(number)
    }

    pub fn deserialize<'de, D: Deserializer<'de>>(from: D) -> Result<u64, D::Error> {
        let number = match Value::deserialize(from)? {
            Value::String(text) => text.parse().ok(),
            other => other.as_u64(),
        };
        number.ok_or_else(|| D::Error::custom("expected an unsigned integer"))
    }
}

pub(crate) fn is_default<T: Default + PartialEq>(value: &T) -> bool {
    *value == T::default()
}

/// The records that a target selects.
#[derive(Clone, Default, PartialEq, Eq, Hash, Serialize, Deserialize)]
#[serde(default)]
pub(crate) struct Selector {
    pub kind: String,
    #[serde(skip_serializing_if = "is_default")]
    pub names: Vec<String>,
    #[serde(skip_serializing_if = "is_default")]
    pub prefix: String,
    #[serde(skip_serializing_if = "is_default")]
    pub raw: bool,
    #[serde(skip_serializing_if = "is_default")]
    pub expand_region: bool,
    #[serde(skip_serializing_if = "is_default")]
    pub port: String,
    #[serde(skip_serializing_if = "is_default")]
    pub tag: String,
    #[serde(skip_serializing_if = "is_default")]
    pub zone: String,
}

impl Selector {
    pub fn name(kind: &str, name: &str) -> Self {
        Self { kind: kind.into(), names: vec![name.into()], ..Self::default() }
    }

    /// The record of a secret says nothing about its fields. It is never cached, and never known to be unchanged.
    pub fn is_secret(&self) -> bool {
        self.kind == "secret"
    }

    pub fn prefix(kind: &str, prefix: &str) -> Self {
        Self { kind: kind.into(), prefix: prefix.into(), ..Self::default() }
    }
}

#[derive(Clone, Default, Serialize, Deserialize)]
#[serde(default)]
pub(crate) struct Position {
    pub epoch: String,
    #[serde(with = "uint64")]
    pub revision: u64,
}

#[derive(Serialize)]
pub(crate) struct Request<'a> {
    pub tenant: &'a str,
    pub namespace: &'a str,
    pub targets: Vec<RequestTarget<'a>>,
    pub once: bool,
}

#[derive(Serialize)]
pub(crate) struct RequestTarget<'a> {
    #[serde(flatten)]
    pub selector: &'a Selector,
    #[serde(flatten)]
    pub position: Option<Position>,
}

#[derive(Clone, Default, PartialEq, Serialize, Deserialize)]
#[serde(default)]
pub(crate) struct Record {
    pub name: String,
    #[serde(with = "uint64")]
    pub revision: u64,
    #[serde(skip_serializing)]
    pub deleted: bool,
    pub format: String,
    pub value: String,
    #[serde(skip_serializing_if = "is_default")]
    pub error: String,
    #[serde(rename = "override", skip_serializing_if = "is_default")]
    pub is_override: bool,
}

impl Record {
    pub fn same_value(&self, other: &Self) -> bool {
        (&self.value, &self.format, &self.error) == (&other.value, &other.format, &other.error)
    }
}

#[derive(Default, Deserialize)]
#[serde(default)]
pub(crate) struct Failure {
    pub kind: String,
    pub message: String,
    hint: String,
    field: String,
    reason: String,
    pub retry_after_seconds: f64,
}

impl Failure {
    pub fn is_unknown_path(&self) -> bool {
        // Servers of release 0.5.0 send no reason. Their message can no longer change.
        self.reason == "unknown-path" || self.reason.is_empty() && self.message.starts_with("path /")
    }
}

impl From<Failure> for Error {
    fn from(Failure { kind, message, hint, field, .. }: Failure) -> Self {
        Self { kind: ErrorKind::parse(&kind), message, hint, field }
    }
}

#[derive(Default, Deserialize)]
#[serde(default)]
pub(crate) struct Update {
    pub target: usize,
    pub replace: bool,
    pub entries: Vec<Arc<Record>>,
    #[serde(with = "uint64")]
    pub revision: u64,
    pub error: Option<Failure>,
    pub source_age_ms: Option<Millis>,
}

#[derive(Clone, Copy, Deserialize)]
pub(crate) struct Millis(#[serde(with = "uint64")] pub u64);

#[derive(Default, Deserialize)]
#[serde(default)]
pub(crate) struct Message {
    pub updates: Vec<Update>,
    more: bool,
    #[serde(with = "uint64")]
    pub revision: u64,
    pub epoch: String,
    #[serde(with = "uint64")]
    pub age_ms: u64,
    /// The server is still replaying changes that the targets have missed.
    pub behind: bool,
    error: Option<Failure>,
}

impl Message {
    /// Reports whether the server may have missed changes.
    pub fn is_stale(&self) -> bool {
        self.age_ms > MAX_AGE_MS
    }

    /// Reports whether one of the updates comes from a stale server that has not reached a position.
    pub fn undoes(&self, update: &Update, position: &Position) -> bool {
        let lower = self.epoch == position.epoch && self.revision.max(update.revision) < position.revision;
        lower && self.is_stale() && update.error.is_none()
    }
}

/// Reads up to the next line without `more`, and returns it with the updates of all the lines.
pub(crate) fn read_message(stream: &mut dyn BufRead, targets: usize) -> Result<Message> {
    let lost = |cause: &str| Error::new(ErrorKind::Unavailable, format!("the stream {cause}"));
    let (mut updates, mut size) = (Vec::new(), 0);
    loop {
        let mut line = Vec::new();
        let read = (&mut *stream).take(MAX_LINE).read_until(b'\n', &mut line);
        size += read.map_err(|e| lost(&format!("failed: {e}")))?;
        if line.len() as u64 == MAX_LINE || size > MAX_BATCH {
            return Err(Error::new(ErrorKind::TooLarge, "a line exceeds 64 MiB, or a revision 1 GiB"));
        }
        let mut message: Message = match serde_json::from_slice(&line) {
            Ok(message) => message,
            Err(_) if !line.ends_with(b"\n") => return Err(lost("ended")),
            Err(_) if line.trim_ascii().is_empty() => continue,
            Err(_) => return Err(lost("contains a line that is not a subscription message")),
        };
        if let Some(failure) = message.error {
            return Err(failure.into());
        }
        if message.updates.iter().any(|update| update.target >= targets) {
            return Err(lost("mentions a target that was not requested"));
        }
        updates.append(&mut message.updates);
        if !message.more {
            return Ok(Message { updates, ..message });
        }
    }
}

#[cfg(test)]
mod tests {
    use std::io::BufReader;

    use super::*;

    #[test]
    fn a_stream_cut_at_any_byte_never_yields_part_of_a_revision() {
        let text = concat!(
            r#"{"updates":[{"entries":[{"name":"é","value":"1"}]}],"more":true}"#,
            "\r\n\n",
            r#"{"updates":[{"entries":[{"name":"b"}]}],"revision":"18446744073709551615","new":1}"#,
        );
        for capacity in [1, 2, 7, 4096] {
            for end in 0..=text.len() {
                let mut stream = BufReader::with_capacity(capacity, &text.as_bytes()[..end]);
                let result = read_message(&mut stream, 1);
                let summary = result.map(|m| (m.updates.len(), m.revision)).map_err(|e| e.kind);
                let whole = end == text.len();
                assert_eq!(summary, if whole { Ok((2, u64::MAX)) } else { Err(ErrorKind::Unavailable) });
            }
        }
    }

    #[test]
    fn an_unknown_target_is_an_error() {
        assert!(read_message(&mut &br#"{"updates":[{"target":1}]}"#[..], 1).is_err());
    }
}
