//! A lease that keeps itself alive, and reports its loss before the region can expire it.

use std::fmt;
use std::sync::Arc;
use std::time::{Duration, Instant};

use serde_json::{Value, json};
use ureq::Agent;
use ureq::http::Method;

use crate::persist::{PATIENCE, Persist};
use crate::register::seconds;
use crate::subscriptions::Core;
use crate::sync::{Monitor, lock, spawn};
use crate::transport::Call;
use crate::{Client, Error, ErrorKind, Result, random};

const MAX_TTL: Duration = Duration::from_secs(9_000_000_000);

/// A lease, whose keys are deleted when it ends. Dropping it revokes it, which blocks like a call.
///
/// Without an acknowledged keep-alive, it counts as lost a tenth of the TTL before its
/// [`expiry`](Self::expiry).
#[must_use = "dropping a lease revokes it"]
pub struct Lease {
    pub(crate) keeper: Arc<Keeper>,
    pub(crate) client: Client,
}

impl Client {
    /// Creates a lease with a TTL of at least 1 s, and keeps it alive on another thread.
    pub fn grant(&self, ttl: Duration) -> Result<Lease> {
        self.grant_within(ttl, self.core().transport.timeout)
    }

    pub(crate) fn grant_within(&self, ttl: Duration, total: Duration) -> Result<Lease> {
        if ttl < Duration::from_secs(1) || ttl > MAX_TTL {
            return Err(Error::invalid("the TTL must be between 1s and 9,000,000,000s"));
        }
        let (core, start) = (self.core().clone(), Instant::now());
        let id = i64::from_str_radix(&random::id()?[..15], 16).unwrap_or_default() + 1;
        let call = core.post("leases", json!({"id": id.to_string(), "ttl": seconds(ttl)}));
        match Persist::new(&core, PATIENCE, total).call(&call) {
            // The ID is random, so an earlier attempt created the lease.
            Err(error) if error.kind != ErrorKind::Exists => return Err(error),
            _ => {}
        }
        let state = Monitor::new(State { renewed: start, error: None, revoked: false });
        let keeper = Arc::new(Keeper { agent: core.transport.connections.separate(), core, id, ttl, state });
        if start.elapsed() > ttl / 3 {
            keeper.renew(total)?;
        }
        let lease = Lease { keeper: keeper.clone(), client: self.clone() };
        lock(&self.shared.leases).as_mut().ok_or_else(Error::closed)?.push(keeper.clone());
        spawn("keep-alive", move || keeper.run())?;
        Ok(lease)
    }
}

impl Lease {
    /// Returns the ID of the lease. The CLI shows it in hex.
    pub fn id(&self) -> i64 {
        self.keeper.id
    }

    /// Returns the earliest time at which the region can expire the lease.
    pub fn expiry(&self) -> Instant {
        self.keeper.state.lock().renewed + self.keeper.ttl
    }

    /// Fails with [`Lost`](ErrorKind::Lost) once the lease is lost, or with
    /// [`Closed`](ErrorKind::Closed) if the program ended it. It reads the clock, so it is also
    /// correct right after a pause of the process.
    pub fn check(&self) -> Result<()> {
        self.keeper.wait(Duration::ZERO)
    }

    /// Like [`check`](Self::check), but first waits for the lease to end, for at most `limit`.
    /// `Duration::MAX` waits without a limit.
    pub fn wait(&self, limit: Duration) -> Result<()> {
        self.keeper.wait(limit)
    }

    /// Calls `callback` on a thread of its own if the lease is lost, or has already been lost.
    pub fn on_lost(&self, callback: impl FnOnce(Error) + Send + 'static) -> Result<()> {
        let keeper = self.keeper.clone();
        let notify = move || match keeper.wait(Duration::MAX) {
            Err(error) if error.kind == ErrorKind::Lost => callback(error),
            _ => {}
        };
        spawn("lost", notify).map(drop)
    }

    /// Ends the lease and deletes its keys. Unlike a drop, it returns the error instead of
    /// reporting it. The lease then expires after its TTL.
    pub fn revoke(self) -> Result<()> {
        self.keeper.revoke(self.keeper.core.transport.timeout)
    }
}

impl Drop for Lease {
    fn drop(&mut self) {
        if let Err(error) = self.keeper.revoke(self.keeper.core.transport.timeout) {
            self.keeper.core.reporter.push(error);
        }
        if let Some(all) = &mut *lock(&self.client.shared.leases) {
            all.retain(|other| !Arc::ptr_eq(other, &self.keeper));
        }
    }
}

impl fmt::Debug for Lease {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("Lease").field("id", &self.id()).finish_non_exhaustive()
    }
}

/// The part of a lease that its threads share.
pub(crate) struct Keeper {
    pub core: Arc<Core>,
    pub id: i64,
    /// Its requests are interrupted when the lease ends.
    pub agent: Agent,
    ttl: Duration,
    state: Monitor<State>,
}

struct State {
    /// When the last acknowledged keep-alive was sent.
    renewed: Instant,
    error: Option<Error>,
    revoked: bool,
}

impl Keeper {
    fn left(&self) -> Duration {
        (self.ttl - self.ttl / 10).saturating_sub(self.state.lock().renewed.elapsed())
    }

    /// Waits until the lease ends, for at most `limit`. It does not depend on the thread that
    /// sends the keep-alives, which can be blocked in the token function.
    pub fn wait(&self, limit: Duration) -> Result<()> {
        let start = Instant::now();
        loop {
            if self.left().is_zero() {
                self.end(Error::new(ErrorKind::Lost, format!("lease {:x} was not renewed in time", self.id)));
            }
            let rest = limit.saturating_sub(start.elapsed());
            if let Some(error) = &self.state.wait(rest.min(self.left()), |state| state.error.is_some()).error {
                return Err(error.clone());
            }
            if rest.is_zero() {
                return Ok(());
            }
        }
    }

    /// Stops the keep-alives. Later calls do nothing.
    pub fn end(&self, error: Error) {
        if self.state.update(|state| state.error.is_none() && state.error.replace(error.clone()).is_none()) {
            self.agent.clone().shutdown();
            if error.kind == ErrorKind::Lost {
                self.core.reporter.push(error);
            }
        }
    }

    /// Ends the lease in the region. Later calls do nothing.
    pub fn revoke(&self, total: Duration) -> Result<()> {
        self.end(Error::new(ErrorKind::Closed, format!("lease {:x} was revoked by the program", self.id)));
        if self.state.update(|state| std::mem::replace(&mut state.revoked, true)) {
            return Ok(());
        }
        let path = format!("leases/{}?{}", self.id, self.core.scope());
        let call = Call { write: false, ..Call::new(Method::DELETE, path, None) };
        match Persist::new(&self.core, PATIENCE, total).call(&call) {
            Err(error) if error.kind != ErrorKind::NotFound => Err(error),
            _ => Ok(()),
        }
    }

    fn renew(&self, total: Duration) -> Result<()> {
        let (sent, patience) = (Instant::now(), (self.ttl / 8).clamp(Duration::from_millis(250), PATIENCE));
        let call = self.core.post("lease-keep-alives", json!({"ids": [self.id.to_string()]}));
        let reply: Value = Persist::new(&self.core, patience, total).call(&call)?;
        if reply["ended"].as_array().is_some_and(|ended| !ended.is_empty()) {
            return Err(Error::new(ErrorKind::Lost, format!("lease {:x} has expired or was revoked", self.id)));
        }
        self.state.update(|state| state.renewed = sent);
        Ok(())
    }

    fn run(&self) {
        let mut reported = None;
        let due = || (self.ttl / 3).saturating_sub(self.state.lock().renewed.elapsed());
        while self.wait(due()).is_ok() {
            match self.renew(self.left()) {
                Ok(()) => reported = None,
                Err(error) if error.kind == ErrorKind::Lost => self.end(error),
                Err(error) => {
                    if reported.replace(error.kind) != Some(error.kind) && self.state.lock().error.is_none() {
                        self.core.reporter.push(error);
                    }
                    let _ = self.wait((self.ttl / 10).min(Duration::from_secs(1))); // the loop checks again
                }
            }
        }
    }
}
