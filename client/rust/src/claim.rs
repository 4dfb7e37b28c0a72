//! Queues for a lock, and leaves the queue unless the lock is acquired.

use std::fmt;
use std::sync::{Arc, Mutex};
use std::time::{Duration, Instant};

use base64::Engine;
use base64::engine::general_purpose::STANDARD;
use serde_json::json;

use crate::keys::number;
use crate::lease::Keeper;
use crate::lock_watch::path;
use crate::persist::{PATIENCE, Persist, is_temporary};
use crate::register::seconds;
use crate::sync::lock;
use crate::{Client, Error, ErrorKind, Fence, Leadership, Lock, Result};

/// How long one call waits for the lock. It bounds the delay that a frozen server causes.
const POLL: Duration = Duration::from_secs(5);

/// Ends waits for locks from another thread. Clones share one state.
#[derive(Clone, Default)]
pub struct Cancel(Arc<Mutex<Waiting>>);

#[derive(Default)]
struct Waiting {
    canceled: bool,
    leases: Vec<Arc<Keeper>>,
}

impl Cancel {
    /// Returns a value that has not been canceled.
    pub fn new() -> Self {
        Self::default()
    }

    /// Makes current and later waits fail with [`Canceled`](ErrorKind::Canceled). It has no
    /// effect on a lock that has been acquired.
    pub fn cancel(&self) {
        let mut waiting = lock(&self.0);
        waiting.canceled = true;
        waiting.leases.drain(..).for_each(|lease| lease.end(canceled()));
    }

    /// Runs `wait`, during which a cancellation ends the lease.
    fn during<T>(&self, lease: &Arc<Keeper>, wait: impl FnOnce() -> Result<T>) -> Result<T> {
        lock(&self.0).leases.push(lease.clone());
        let result = self.check().and_then(|()| wait());
        lock(&self.0).leases.retain(|other| !Arc::ptr_eq(other, lease));
        self.check().and(result)
    }

    fn check(&self) -> Result<()> {
        if lock(&self.0).canceled { Err(canceled()) } else { Ok(()) }
    }
}

impl fmt::Debug for Cancel {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("Cancel").field("canceled", &self.check().is_err()).finish()
    }
}

fn canceled() -> Error {
    Error::new(ErrorKind::Canceled, "the wait for the lock was canceled")
}

/// A request for a lock, from [`Client::lock`]. Threads can share it, and use it repeatedly.
#[derive(Clone, Debug)]
#[must_use = "a request does nothing until it is acquired"]
pub struct LockRequest {
    client: Client,
    name: String,
    ttl: Duration,
    permits: u32,
    value: Vec<u8>,
    timeout: Duration,
    cancel: Cancel,
}

impl Client {
    /// Describes a request for a lock, a permit of a semaphore, or the leadership of an election.
    pub fn lock(&self, name: impl Into<String>) -> LockRequest {
        let (client, name, ttl) = (self.clone(), name.into(), Duration::from_secs(15));
        LockRequest { client, name, ttl, permits: 1, value: Vec::new(), timeout: Duration::MAX, cancel: Cancel::new() }
    }
}

impl LockRequest {
    /// Sets the time for which a holder that crashes blocks the others. The default is 15 s.
    pub fn ttl(mut self, ttl: Duration) -> Self {
        self.ttl = ttl;
        self
    }

    /// Makes the lock a semaphore for up to 1,000 holders. All contenders must agree on the number.
    pub fn permits(mut self, permits: u32) -> Self {
        self.permits = permits;
        self
    }

    /// Sets at most 2,048 bytes that others see with the contender, such as a leader's address.
    pub fn value(mut self, value: impl Into<Vec<u8>>) -> Self {
        self.value = value.into();
        self
    }

    /// Ends the wait with [`Deadline`](ErrorKind::Deadline) after a time. The default is no limit.
    pub fn timeout(mut self, timeout: Duration) -> Self {
        self.timeout = timeout;
        self
    }

    /// Lets another thread end the wait.
    pub fn cancel_with(mut self, cancel: &Cancel) -> Self {
        self.cancel = cancel.clone();
        self
    }

    /// Waits for the lock, in the order of the requests. It keeps its position when a server fails.
    pub fn acquire(&self) -> Result<Lock> {
        let (start, mut first) = (Instant::now(), true);
        let left = || self.timeout.saturating_sub(start.elapsed());
        loop {
            let error = match self.attempt(true, &left, &mut first) {
                Ok(Some(lock)) => return Ok(lock),
                Ok(None) => continue,
                Err(error) => error,
            };
            self.cancel.check()?;
            if left().is_zero() {
                return Err(Error::new(ErrorKind::Deadline, format!("timed out waiting for lock {:?}", self.name)));
            }
            if first || !(is_temporary(&error) || error.kind == ErrorKind::Lost) {
                return Err(error);
            }
        }
    }

    /// Acquires the lock, or returns `None` if others hold it.
    pub fn try_acquire(&self) -> Result<Option<Lock>> {
        let (start, total) = (Instant::now(), self.timeout.min(self.client.core().transport.timeout));
        self.attempt(false, &|| total.saturating_sub(start.elapsed()), &mut true)
    }

    /// Waits like [`acquire`](Self::acquire) until the program leads the election. Observers then
    /// see the [`value`](Self::value).
    pub fn campaign(&self) -> Result<Leadership> {
        if self.permits != 1 {
            return Err(Error::invalid("an election has exactly one permit"));
        }
        self.acquire().map(Leadership)
    }

    /// Contends with one lease. It clears `first` once that has been granted.
    fn attempt(&self, wait: bool, left: &dyn Fn() -> Duration, first: &mut bool) -> Result<Option<Lock>> {
        if !(1..=1000).contains(&self.permits) {
            return Err(Error::invalid("the number of permits must be between 1 and 1,000"));
        }
        let (core, path) = (self.client.core(), path("lock-acquire", &self.name)?);
        self.cancel.check()?;
        let lease = self.client.grant_within(self.ttl, left().min(core.transport.timeout))?;
        *first = false;
        let result = self.cancel.during(&lease.keeper, || self.contend(&lease.keeper, &path, wait, left));
        if let Ok(Some(token)) = result {
            return Lock::new(lease, Fence { lock: self.name.clone(), token }).map(Some);
        }
        // Unlike a release, this also stops a request that is still on its way.
        if let Err(error) = lease.keeper.revoke(2 * PATIENCE) {
            core.reporter.push(error);
        }
        match result {
            Err(error) if error.kind == ErrorKind::NotFound => Err(Error { kind: ErrorKind::Lost, ..error }),
            other => other.map(|_| None),
        }
    }

    /// Waits until the lease holds the lock, and returns its token.
    fn contend(&self, lease: &Keeper, path: &str, wait: bool, left: &dyn Fn() -> Duration) -> Result<Option<u64>> {
        let (id, value) = (lease.id.to_string(), STANDARD.encode(&self.value));
        let mut body = json!({"lease": id, "limit": self.permits, "value": value, "stay_queued": true});
        let mut patience = PATIENCE;
        loop {
            let mut persist = Persist::new(&lease.core, patience, left());
            persist.lease = Some(lease);
            let reply = persist.call(&lease.core.post(path, body.clone()))?;
            lease.wait(Duration::ZERO)?;
            if reply["acquired"] == true {
                return Ok(Some(number(&reply["token"])));
            }
            if !wait {
                return Ok(None);
            }
            (body["wait"], patience) = (seconds(POLL).into(), POLL + PATIENCE);
        }
    }
}
