//! Reads, writes and deletes single config entries.

use base64::Engine;
use base64::engine::general_purpose::STANDARD;
use serde::de::DeserializeOwned;
use serde::{Deserialize, Serialize};
use serde_json::json;
use ureq::http::Method;

use crate::transport::{Call, escape};
use crate::wire::{Record, uint64};
use crate::{Client, Error, ErrorKind, Result, decode, random};

const MAX_VALUE: usize = 1 << 20;

/// The format in which a value is stored.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[non_exhaustive]
pub enum Format {
    /// A JSON document.
    #[serde(rename = "FORMAT_JSON")]
    Json,
    /// A YAML document.
    #[serde(rename = "FORMAT_YAML")]
    Yaml,
    /// A TOML document.
    #[serde(rename = "FORMAT_TOML")]
    Toml,
    /// Unstructured text.
    #[default]
    #[serde(rename = "FORMAT_TEXT", other)]
    Text,
}

/// A config entry as it is stored.
#[derive(Clone, Debug, PartialEq, Eq)]
#[non_exhaustive]
pub struct Entry {
    /// The stored text.
    pub text: String,
    /// The format of the text.
    pub format: Format,
    /// The revision of the last change in the entry's home region, for [`Expect::Revision`].
    pub revision: u64,
    /// Whether the text is a temporary override of the region. A write rejects its revision.
    pub is_override: bool,
}

/// The condition of a write.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Expect {
    /// The write is unconditional.
    Any,
    /// The entry must not exist.
    Missing,
    /// The entry must be at this revision, which cannot be 0.
    Revision(u64),
}

impl Expect {
    /// Returns the revision that is required, which is 0 for a missing entry.
    pub(crate) fn revision(self) -> Result<Option<u64>> {
        match self {
            Self::Any => Ok(None),
            Self::Missing => Ok(Some(0)),
            Self::Revision(0) => Err(Error::invalid("the expected revision cannot be 0")),
            Self::Revision(revision) => Ok(Some(revision)),
        }
    }
}

#[derive(Default, Deserialize)]
#[serde(default)]
struct Revision {
    #[serde(with = "uint64")]
    revision: u64,
}

#[derive(Deserialize)]
struct Written {
    header: Revision,
}

#[derive(Deserialize)]
struct Read {
    config: Config,
    #[serde(default)]
    json: String,
}

#[derive(Default, Deserialize)]
#[serde(default)]
struct Config {
    value: String,
    format: Format,
    source: Source,
}

#[derive(Default, Deserialize)]
#[serde(default)]
struct Source {
    #[serde(with = "uint64")]
    revision: u64,
    override_expires: Option<String>,
}

pub(crate) fn path(collection: &str, name: &str) -> Result<String> {
    if name.split('/').any(|segment| matches!(segment, "" | "." | "..")) {
        return Err(Error::invalid(format!("the name {name:?} has a segment that is empty, . or ..")));
    }
    Ok(format!("{collection}/{}", name.split('/').map(escape).collect::<Vec<_>>().join("/")))
}

pub(crate) fn to_json<T: Serialize + ?Sized>(name: &str, value: &T) -> Result<String> {
    serde_json::to_string(value).map_err(|e| Error::invalid(format!("cannot serialize the value of {name}: {e}")))
}

pub(crate) fn check_size(name: &str, text: &str) -> Result<()> {
    if text.len() > MAX_VALUE {
        let message = format!("the value of {name} has {} bytes; the limit is 1 MiB", text.len());
        return Err(Error::new(ErrorKind::TooLarge, message));
    }
    Ok(())
}

impl Client {
    /// Reads an entry from a server and decodes it like [`watch`](Self::watch).
    pub fn get<T: DeserializeOwned>(&self, name: &str) -> Result<T> {
        let call =
            Call::new(Method::GET, format!("{}?{}&as_json=true", path("config", name)?, self.core().scope()), None);
        let Read { config, json } = self.core().transport.call(&call).map_err(|error| match &*error.field {
            "as_json" => Error::new(ErrorKind::Decode, error.message),
            _ => error,
        })?;
        let (format, value) = match config.format {
            Format::Text => ("text", serde_json::from_str(&json).unwrap_or(json)),
            _ => ("json", json),
        };
        let revision = config.source.revision;
        decode::record(&Record { name: name.into(), revision, format: format.into(), value, ..Record::default() })
    }

    /// Reads the text of an entry, or of its override, from a server. The read is linearizable.
    pub fn get_entry(&self, name: &str) -> Result<Entry> {
        self.read_entry(name, "")
    }

    /// Like [`get_entry`](Self::get_entry), but ignores overrides. Use it to change an entry and write it back.
    pub fn get_stored_entry(&self, name: &str) -> Result<Entry> {
        self.read_entry(name, "&ignore_overrides=true")
    }

    fn read_entry(&self, name: &str, query: &str) -> Result<Entry> {
        let call = Call::new(Method::GET, format!("{}?{}{query}", path("config", name)?, self.core().scope()), None);
        let Read { config, .. } = self.core().transport.call(&call)?;
        let text = STANDARD.decode(config.value).ok().and_then(|bytes| String::from_utf8(bytes).ok());
        let text = text.ok_or_else(|| Error::new(ErrorKind::Decode, format!("{name} is not UTF-8 text")))?;
        let is_override = config.source.override_expires.is_some();
        Ok(Entry { text, format: config.format, revision: config.source.revision, is_override })
    }

    /// Stores a value as JSON and returns the revision of the write. Retries apply it only once.
    pub fn put<T: Serialize + ?Sized>(&self, name: &str, value: &T) -> Result<u64> {
        self.put_entry(name, &to_json(name, value)?, Format::Json, Expect::Any)
    }

    /// Stores text of up to 1 MiB if the condition holds, and returns the revision of the write.
    pub fn put_entry(&self, name: &str, text: &str, format: Format, expect: Expect) -> Result<u64> {
        check_size(name, text)?;
        let core = self.core();
        let value = STANDARD.encode(text);
        let mut body = json!({
            "config": {"tenant": core.tenant, "namespace": core.namespace, "value": value, "format": format},
            "options": {"request_id": random::id()?},
        });
        match expect.revision()? {
            None => {}
            Some(0) => body["create_only"] = true.into(),
            Some(revision) => body["expect_revision"] = revision.to_string().into(),
        }
        let written: Written = core.transport.call(&Call::new(Method::PUT, path("config", name)?, Some(body)))?;
        Ok(written.header.revision)
    }

    /// Deletes an entry and returns the revision of the write.
    pub fn delete(&self, name: &str) -> Result<u64> {
        let path = format!("{}?{}&options.request_id={}", path("config", name)?, self.core().scope(), random::id()?);
        let written: Written = self.core().transport.call(&Call::new(Method::DELETE, path, None))?;
        Ok(written.header.revision)
    }
}
