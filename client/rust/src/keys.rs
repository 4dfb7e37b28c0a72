//! Reads and writes keys, which can consist of any bytes.

use std::iter;
use std::str::FromStr;

use base64::Engine;
use base64::engine::general_purpose::STANDARD;
use serde_json::{Value, json};
use ureq::http::Method;

use crate::transport::{Call, escape};
use crate::{Client, Error, ErrorKind, Expect, Fence, Result, random};

/// One version of a key.
#[derive(Clone, Debug, PartialEq, Eq)]
#[non_exhaustive]
pub struct KeyValue {
    /// The key.
    pub key: Vec<u8>,
    /// Its value.
    pub value: Vec<u8>,
    /// The revision at which the key was created.
    pub create_revision: u64,
    /// The revision of the last write, for [`Expect::Revision`].
    pub revision: u64,
    /// The number of writes since the key was created.
    pub version: u64,
    /// The ID of the lease that the key is attached to, or 0.
    pub lease: i64,
}

/// The options of a write of a key. A condition that fails is a [`Conflict`](ErrorKind::Conflict).
#[derive(Clone, Debug, Default)]
#[must_use]
pub struct KeyOptions {
    lease: i64,
    fence: Option<Fence>,
    expect: Option<Expect>,
}

impl KeyOptions {
    /// Returns the options of an unconditional write.
    pub fn new() -> Self {
        Self::default()
    }

    /// Attaches the key of a put to the lease with an ID.
    pub fn lease(mut self, id: i64) -> Self {
        self.lease = id;
        self
    }

    /// Requires that a fencing token still holds its lock.
    pub fn fence(mut self, fence: &Fence) -> Self {
        self.fence = Some(fence.clone());
        self
    }

    /// Requires that the key is missing, or at a revision.
    pub fn expect(mut self, expect: Expect) -> Self {
        self.expect = Some(expect);
        self
    }
}

/// Reads a 64-bit integer, which the API writes as a string.
pub(crate) fn number<T: FromStr + Default>(value: &Value) -> T {
    value.as_str().and_then(|text| text.parse().ok()).unwrap_or_default()
}

pub(crate) fn bytes(value: &Value) -> Result<Vec<u8>> {
    let decoded = STANDARD.decode(value.as_str().unwrap_or_default());
    decoded.map_err(|e| Error::new(ErrorKind::Internal, format!("the response has invalid base64: {e}")))
}

fn parse(kv: &Value) -> Result<KeyValue> {
    Ok(KeyValue {
        key: bytes(&kv["key"])?,
        value: bytes(&kv["value"])?,
        create_revision: number(&kv["create_revision"]),
        revision: number(&kv["modify_revision"]),
        version: number(&kv["version"]),
        lease: number(&kv["lease"]),
    })
}

impl Client {
    /// Reads a key. It fails with [`NotFound`](ErrorKind::NotFound) if the key does not exist.
    pub fn get_key(&self, key: impl AsRef<[u8]>) -> Result<KeyValue> {
        let path = format!("kv/key?{}&key={}", self.core().scope(), escape(&STANDARD.encode(key)));
        parse(&self.core().transport.call::<Value>(&Call::new(Method::GET, path, None))?["kv"])
    }

    /// Returns the keys with a prefix at one revision, in byte order. The iterator reads one page
    /// at a time, and ends after an error.
    pub fn list_keys(&self, prefix: impl AsRef<[u8]>) -> impl Iterator<Item = Result<KeyValue>> {
        let (scope, prefix) = (self.core().scope(), escape(&STANDARD.encode(prefix)));
        let mut token = Some(String::new());
        let pages = iter::from_fn(move || {
            let path = format!("kv/keys?{scope}&range.prefix=true&range.key={prefix}&page_token={}", token.take()?);
            let page: Value = match self.core().transport.call(&Call::new(Method::GET, path, None)) {
                Ok(page) => page,
                Err(error) => return Some(vec![Err(error)]),
            };
            token = page["next_page_token"].as_str().filter(|next| !next.is_empty()).map(escape);
            Some(page["kvs"].as_array().into_iter().flatten().map(parse).collect())
        });
        pages.flatten()
    }

    /// Writes a key and returns the revision of the write. Retries apply it only once.
    pub fn put_key(&self, key: impl AsRef<[u8]>, value: impl AsRef<[u8]>, options: KeyOptions) -> Result<u64> {
        let key = STANDARD.encode(key);
        let put = json!({"key": key, "value": STANDARD.encode(value), "lease": options.lease.to_string()});
        Ok(number(&self.write_key("put", put, &key, &options)?["header"]["revision"]))
    }

    /// Deletes a key and reports whether it existed.
    pub fn delete_key(&self, key: impl AsRef<[u8]>, options: KeyOptions) -> Result<bool> {
        if options.lease != 0 {
            return Err(Error::invalid("a lease does not apply to a delete"));
        }
        let key = STANDARD.encode(key);
        Ok(number::<u64>(&self.write_key("delete", json!({"range": {"key": key}}), &key, &options)?["deleted"]) > 0)
    }

    fn write_key(&self, verb: &str, operation: Value, key: &str, options: &KeyOptions) -> Result<Value> {
        let compare =
            |key: &str, target, n: u64| json!({"range": {"key": key}, "target": target, "number": n.to_string()});
        let fence = options.fence.as_ref().map(|f| compare(&STANDARD.encode(&f.lock), "TARGET_LOCK", f.token));
        let revision = options.expect.unwrap_or(Expect::Any).revision()?;
        let all: Vec<_> =
            fence.into_iter().chain(revision.map(|n| compare(key, "TARGET_MODIFY_REVISION", n))).collect();
        let body = json!({verb: operation, "compare": all, "options": {"request_id": random::id()?}});
        self.core().transport.call(&Call { write: true, ..self.core().post(&format!("kv/{verb}"), body) })
    }
}
