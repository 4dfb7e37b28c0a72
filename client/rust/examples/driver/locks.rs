//! The commands for keys, leases, locks and elections.

use std::collections::HashMap;
use std::sync::{Arc, Mutex, MutexGuard, PoisonError};
use std::thread;
use std::time::Duration;

use base64::Engine;
use base64::engine::general_purpose::STANDARD;
use serde_json::{Value, json};
use supercluster::{Cancel, Client, Expect, Fence, Holder, KeyOptions, Leadership, Lease, Lock, LockRequest};

use crate::{Failure, emit, field, invalid, optional, text};

enum Held {
    Lease(Lease),
    Lock(Lock),
    Leadership(Leadership),
}

impl Held {
    fn lease(&self) -> &Lease {
        match self {
            Self::Lease(lease) => lease,
            Self::Lock(lock) => lock.lease(),
            Self::Leadership(leadership) => leadership.lease(),
        }
    }
}

#[derive(Default)]
pub struct Locks {
    held: Arc<Mutex<HashMap<String, Held>>>,
    pub waits: HashMap<String, Cancel>,
}

fn locked<T>(mutex: &Mutex<T>) -> MutexGuard<'_, T> {
    mutex.lock().unwrap_or_else(PoisonError::into_inner)
}

fn changed(command: &Value, value: impl Into<Value>) {
    emit(json!({"event": "change", "handle": command["handle"], "value": value.into()}));
}

fn millis(command: &Value, name: &str) -> Duration {
    command[name].as_u64().map_or(Duration::MAX, Duration::from_millis)
}

fn show(leader: Option<Holder>) -> String {
    leader.map_or("none".into(), |leader| String::from_utf8_lossy(&leader.value).into())
}

impl Locks {
    pub fn run(&mut self, client: &Client, command: &Value) -> Result<Value, Failure> {
        let (name, key) = (text(command, "name"), command["handle"].to_string());
        let request = client.lock(name).permits(field::<Option<u32>>(command, "permits")?.unwrap_or(1));
        match text(command, "op") {
            "grant" => {
                let lease = client.grant(millis(command, "ttl_ms"))?;
                let id = lease.id().to_string();
                locked(&self.held).insert(key, Held::Lease(lease));
                return Ok(id.into());
            }
            "try_acquire" => {
                let lock = request.try_acquire()?;
                let token = lock.as_ref().map_or(0, Lock::token);
                locked(&self.held).extend(lock.map(|lock| (key, Held::Lock(lock))));
                return Ok(token.into());
            }
            "held" => return Ok(locked(&self.held).get(&key).is_some_and(|held| held.lease().check().is_ok()).into()),
            "leader" => return Ok(show(client.leader(name)?).into()),
            "acquire" | "campaign" => self.wait(request, command.clone()),
            "release" => drop(locked(&self.held).remove(&key)),
            "proclaim" => match locked(&self.held).get(&key) {
                Some(Held::Leadership(leadership)) => leadership.proclaim(text(command, "value"))?,
                _ => return Err(invalid("unknown handle")),
            },
            "observe" => {
                let (leaders, command) = (client.observe(name), command.clone());
                thread::spawn(move || leaders.map_while(Result::ok).for_each(|leader| changed(&command, show(leader))));
            }
            _ => return keys(client, command),
        }
        Ok(Value::Null)
    }

    /// Waits in the background, and prints the token or the kind of the error as an event.
    fn wait(&mut self, request: LockRequest, command: Value) {
        let (key, all, cancel) = (command["handle"].to_string(), self.held.clone(), Cancel::new());
        let request = request.ttl(millis(&command, "ttl_ms")).timeout(millis(&command, "timeout_ms"));
        let request = request.value(text(&command, "value")).cancel_with(&cancel);
        self.waits.insert(key.clone(), cancel);
        thread::spawn(move || {
            let result = match text(&command, "op") {
                "campaign" => request.campaign().map(|leadership| (leadership.token(), Held::Leadership(leadership))),
                _ => request.acquire().map(|lock| (lock.token(), Held::Lock(lock))),
            };
            match result {
                Ok((token, held)) => {
                    let mut all = locked(&all);
                    changed(&command, token);
                    held.lease().on_lost(move |error| changed(&command, error.kind().as_str())).expect("a thread");
                    all.insert(key, held);
                }
                Err(error) => changed(&command, error.kind().as_str()),
            }
        });
    }
}

fn keys(client: &Client, command: &Value) -> Result<Value, Failure> {
    let bytes = |name| STANDARD.decode(text(command, name)).map_err(invalid);
    let fence = Fence { lock: text(command, "lock").into(), token: command["token"].as_u64().unwrap_or_default() };
    let mut options = KeyOptions::new().expect(command["revision"].as_u64().map_or(Expect::Any, Expect::Revision));
    if !fence.lock.is_empty() {
        options = options.fence(&fence);
    }
    if let Some(lease) = optional(command, "lease") {
        options = options.lease(lease.parse().map_err(invalid)?);
    }
    Ok(match text(command, "op") {
        "key_put" => client.put_key(bytes("key")?, bytes("data")?, options)?.into(),
        "key_delete" => client.delete_key(bytes("key")?, options)?.into(),
        "key_get" => {
            let kv = client.get_key(bytes("key")?)?;
            json!({"data": STANDARD.encode(kv.value), "revision": kv.revision, "lease": kv.lease.to_string()})
        }
        "key_list" => {
            let keys = client.list_keys(bytes("key")?).map(|kv| kv.map(|kv| STANDARD.encode(kv.key)));
            keys.collect::<Result<Vec<_>, _>>()?.into()
        }
        "fenced_put" => client.put_fenced(text(command, "name"), &command["value"], &fence)?.into(),
        "fenced_delete" => client.delete_fenced(text(command, "name"), &fence)?.into(),
        other => return Err(invalid(format!("unknown op {other:?}"))),
    })
}
