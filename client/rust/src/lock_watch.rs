//! Follows the holders of a lock across servers.

use std::fmt;
use std::io::{BufRead, Read};
use std::sync::Arc;
use std::time::{Duration, Instant};

use serde_json::Value;
use ureq::http::Method;

use crate::detour::Data;
use crate::keys::{bytes, number};
use crate::lease::Keeper;
use crate::persist::is_temporary;
use crate::subscriptions::Core;
use crate::transport::{Call, MAX_RESPONSE, Response, escape};
use crate::wire::Failure;
use crate::{Client, Error, ErrorKind, Result, random};

/// The stream has no heartbeats, so only a new one shows that its server still follows the region.
const SILENCE: Duration = Duration::from_secs(10);

/// The holder of a lock, or the leader of an election.
#[derive(Clone, Debug, PartialEq, Eq)]
#[non_exhaustive]
pub struct Holder {
    /// The ID of its lease.
    pub lease: i64,
    /// Its fencing token.
    pub token: u64,
    /// The value that it has published.
    pub value: Vec<u8>,
}

/// Escapes a name as one segment. The locks of etcd clients have names such as `/jobs/`.
pub(crate) fn path(collection: &str, name: &str) -> Result<String> {
    if name.is_empty() {
        return Err(Error::invalid("the name of a lock cannot be empty"));
    }
    Ok(format!("{collection}/{}", escape(name).replace('.', "%2E")))
}

fn holders(reply: &Value) -> Result<Vec<Holder>> {
    let holder =
        |h: &Value| Ok(Holder { lease: number(&h["lease"]), token: number(&h["token"]), value: bytes(&h["value"])? });
    reply["lock"]["holders"].as_array().into_iter().flatten().map(holder).collect()
}

impl Client {
    /// Returns the leader of an election, if it has one.
    pub fn leader(&self, name: &str) -> Result<Option<Holder>> {
        let call = Call::new(Method::GET, format!("{}?{}", path("locks", name)?, self.core().scope()), None);
        Ok(holders(&self.core().transport.call(&call)?)?.into_iter().next())
    }

    /// Returns the leader of an election, and again whenever the leader or its value changes.
    pub fn observe(&self, name: &str) -> Observer {
        let watch = Some(LockWatch::new(self.core().clone(), name, None));
        Observer { watch, last: None, client: self.clone() }
    }
}

/// A blocking iterator over the leaders of an election, with `None` while it has none.
///
/// It can skip states, and waits while no server is reachable. It ends after a permanent error,
/// such as [`Closed`](ErrorKind::Closed).
#[must_use = "an observer does nothing until it is iterated"]
pub struct Observer {
    watch: Option<LockWatch>,
    last: Option<Option<Holder>>,
    client: Client,
}

impl Iterator for Observer {
    type Item = Result<Option<Holder>>;

    fn next(&mut self) -> Option<Self::Item> {
        loop {
            let leader = match self.watch.as_mut()?.receive() {
                Ok(holders) => holders.into_iter().next(),
                Err(error) => {
                    self.watch = None;
                    return Some(Err(error));
                }
            };
            if self.last.replace(leader.clone()).as_ref() != Some(&leader) {
                return Some(Ok(leader));
            }
        }
    }
}

impl fmt::Debug for Observer {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("Observer").field("client", &self.client).field("last", &self.last).finish_non_exhaustive()
    }
}

pub(crate) struct LockWatch {
    core: Arc<Core>,
    call: Call,
    /// The watch ends with this lease.
    lease: Option<Arc<Keeper>>,
    stream: Option<(usize, Response)>,
}

impl LockWatch {
    pub fn new(core: Arc<Core>, name: &str, lease: Option<Arc<Keeper>>) -> Self {
        let call = Call::new(Method::GET, format!("lock-watch?{}&name={}", core.scope(), escape(name)), None);
        Self { core, call, lease, stream: None }
    }

    /// Returns the next state, which can be the same as the previous one.
    pub fn receive(&mut self) -> Result<Vec<Holder>> {
        let transport = &self.core.transport;
        for failures in 0.. {
            let (start, established) = (Instant::now(), self.stream.is_some());
            let (server, response) = match self.stream.take() {
                Some((server, response)) => (server, Ok(response)),
                None => {
                    let server = transport.choose(Data::Keys, transport.regions.first(false));
                    let agent = self.lease.as_ref().map_or_else(|| transport.connections.shared(), |l| l.agent.clone());
                    (server, transport.send(&agent, server, &self.call, SILENCE, None).map_err(|failed| failed.error))
                }
            };
            let error = match response.and_then(|mut response| Ok((read(&mut response)?, response))) {
                Ok((state, response)) => {
                    self.stream = Some((server, response));
                    return Ok(state);
                }
                Err(error) => error,
            };
            self.lease.as_ref().map_or(Ok(()), |lease| lease.wait(Duration::ZERO))?;
            // The token may have been replaced since the stream was opened.
            if !(established || is_temporary(&error) || error.kind == ErrorKind::Exhausted) {
                return Err(error);
            }
            if !established || start.elapsed() < SILENCE {
                transport.regions.after(server, false);
                transport.survey(Data::Keys, SILENCE);
            }
            transport.pause(random::backoff(usize::min(failures, 3)))?;
        }
        Err(Error::closed())
    }
}

fn read(response: &mut Response) -> Result<Vec<Holder>> {
    let broken = |cause: String| Error::new(ErrorKind::Unavailable, format!("cannot watch the lock: {cause}"));
    let mut line = String::new();
    while line.trim().is_empty() {
        line.clear();
        if (&mut response.body).take(MAX_RESPONSE).read_line(&mut line).map_err(|e| broken(e.to_string()))? == 0 {
            return Err(broken("the server closed the stream".into()));
        }
    }
    let mut message: Value = serde_json::from_str(&line).map_err(|e| broken(e.to_string()))?;
    if message["error"].is_null() {
        return holders(&message);
    }
    let error = message.get_mut("error").map(Value::take).unwrap_or_default();
    let failure: Failure = serde_json::from_value(error).map_err(|e| broken(e.to_string()))?;
    Err(response.redact(failure.into()))
}
