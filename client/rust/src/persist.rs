//! Idempotent calls that leave a silent server quickly.

use std::io::Read;
use std::time::{Duration, Instant};

use serde_json::{Value, json};
use ureq::http::Method;

use crate::detour::Data;
use crate::lease::Keeper;
use crate::subscriptions::Core;
use crate::transport::{Call, MAX_RESPONSE};
use crate::{Error, ErrorKind, Result, random};

/// The time that a server initially has to respond to a call about a lease.
pub(crate) const PATIENCE: Duration = Duration::from_secs(2);

pub(crate) fn is_temporary(error: &Error) -> bool {
    error.kind.is_retryable() || matches!(error.kind, ErrorKind::Deadline | ErrorKind::Canceled)
}

impl Core {
    /// Returns an idempotent call for the namespace of the client.
    pub fn post(&self, path: &str, mut body: Value) -> Call {
        (body["tenant"], body["namespace"]) = (json!(self.tenant), json!(self.namespace));
        Call { write: false, ..Call::new(Method::POST, path, Some(body)) }
    }
}

pub(crate) struct Persist<'a> {
    core: &'a Core,
    /// Limits one attempt. It doubles after each round of servers that were too slow.
    patience: Duration,
    total: Duration,
    /// The call ends with this lease.
    pub lease: Option<&'a Keeper>,
}

impl<'a> Persist<'a> {
    pub fn new(core: &'a Core, patience: Duration, total: Duration) -> Self {
        Self { core, patience, total, lease: None }
    }

    pub fn call(&self, call: &Call) -> Result<Value> {
        let (transport, start) = (&self.core.transport, Instant::now());
        let (count, mut failures, mut slow) = (transport.servers.len(), 0, 0);
        let left = || self.total.saturating_sub(start.elapsed());
        loop {
            let (server, sent) = (transport.choose(Data::Keys, transport.regions.first(false)), Instant::now());
            let limit = (self.patience * (1 << (slow / count).min(3))).min(left()).max(Duration::from_millis(1));
            let error = match self.attempt(call, server, limit) {
                Ok(reply) => return Ok(reply),
                Err(error) => error,
            };
            self.lease.map_or(Ok(()), |lease| lease.wait(Duration::ZERO))?;
            // An attempt that the caller's limit cut short says nothing about the server.
            if !is_temporary(&error) || left().is_zero() {
                return Err(error);
            }
            transport.regions.after(server, false);
            failures += 1;
            slow += usize::from(sent.elapsed() >= limit);
            transport.survey(Data::Keys, left());
            transport.pause(if failures % count == 0 { random::backoff(1).min(left()) } else { Duration::ZERO })?;
        }
    }

    fn attempt(&self, call: &Call, server: usize, limit: Duration) -> Result<Value> {
        let transport = &self.core.transport;
        let agent = self.lease.map_or_else(|| transport.connections.shared(), |lease| lease.agent.clone());
        let response = transport.send(&agent, server, call, limit, Some(limit)).map_err(|failed| failed.error)?;
        serde_json::from_reader(response.body.take(MAX_RESPONSE))
            .map_err(|e| Error::new(ErrorKind::Unavailable, format!("cannot read the response: {e}")))
    }
}
