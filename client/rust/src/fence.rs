//! Writes of config entries that require a lock.

use base64::Engine;
use base64::engine::general_purpose::STANDARD;
use serde::Serialize;
use serde_json::{Value, json};

use crate::config::{check_size, to_json};
use crate::keys::number;
use crate::transport::Call;
use crate::{Client, Error, ErrorKind, Expect, Format, Result, random};

/// The condition that a fencing token still holds a lock in the namespace of the client.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Fence {
    /// The name of the lock.
    pub lock: String,
    /// The fencing token of a holder.
    pub token: u64,
}

impl Client {
    /// Like [`put`](Self::put), but fails with [`Conflict`](ErrorKind::Conflict) unless the fence holds.
    pub fn put_fenced<T: Serialize + ?Sized>(&self, name: &str, value: &T, fence: &Fence) -> Result<u64> {
        self.put_entry_fenced(name, &to_json(name, value)?, Format::Json, Expect::Any, fence)
    }

    /// Like [`put_entry`](Self::put_entry), but fails with [`Conflict`](ErrorKind::Conflict)
    /// unless both the fence and the condition hold.
    pub fn put_entry_fenced(
        &self,
        name: &str,
        text: &str,
        format: Format,
        expect: Expect,
        fence: &Fence,
    ) -> Result<u64> {
        check_size(name, text)?;
        let put = json!({"put": {"name": name, "value": STANDARD.encode(text), "format": format}});
        Ok(number(&self.write_fenced(name, put, expect, fence)?["header"]["revision"]))
    }

    /// Like [`delete`](Self::delete), but fails with [`Conflict`](ErrorKind::Conflict) unless the fence holds.
    pub fn delete_fenced(&self, name: &str, fence: &Fence) -> Result<u64> {
        let reply = self.write_fenced(name, json!({"delete": {"name": name}}), Expect::Any, fence)?;
        if number::<u64>(&reply["results"][0]["deleted"]) == 0 {
            return Err(Error::new(ErrorKind::NotFound, format!("config {name:?} does not exist")));
        }
        Ok(number(&reply["header"]["revision"]))
    }

    fn write_fenced(&self, name: &str, operation: Value, expect: Expect, fence: &Fence) -> Result<Value> {
        let compare = |name: &str, target, n: u64| json!({"name": name, "target": target, "number": n.to_string()});
        let mut all = vec![compare(&fence.lock, "TARGET_LOCK", fence.token)];
        all.extend(expect.revision()?.map(|n| compare(name, "TARGET_MODIFY_REVISION", n)));
        let body = json!({"compare": all, "then": [operation], "options": {"request_id": random::id()?}});
        let reply: Value = self.core().transport.call(&Call { write: true, ..self.core().post("txn", body) })?;
        if reply["succeeded"] != true {
            let other = if all.len() > 1 { ", or the entry is at another revision" } else { "" };
            let message = format!("token {} does not hold lock {:?}{other}", fence.token, fence.lock);
            return Err(Error::new(ErrorKind::Conflict, message));
        }
        Ok(reply)
    }
}
