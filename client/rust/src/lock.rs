//! Locks, semaphores and elections that the program holds.

use std::ops::Deref;
use std::sync::Arc;
use std::time::Duration;

use crate::lease::Keeper;
use crate::lock_watch::LockWatch;
use crate::sync::spawn;
use crate::{Error, ErrorKind, Fence, KeyOptions, Lease, Result};

const MAX_VALUE: usize = 2048;

/// A lock, or a permit of a semaphore, that the program has acquired. Dropping it releases it,
/// which blocks like a call.
///
/// Each has a lease of its own, so threads exclude each other as processes do, and a lock is not
/// reentrant. It is lost when its key is deleted or its lease is lost.
#[derive(Debug)]
#[must_use = "dropping a lock releases it"]
pub struct Lock {
    lease: Lease,
    fence: Fence,
}

impl Lock {
    pub(crate) fn new(lease: Lease, fence: Fence) -> Result<Self> {
        let (keeper, held) = (lease.keeper.clone(), fence.clone());
        spawn("lock", move || monitor(&keeper, &held))?;
        Ok(Self { lease, fence })
    }

    /// Returns the fencing token, which is higher for each later holder.
    pub fn token(&self) -> u64 {
        self.fence.token
    }

    /// Returns the condition that makes a write fail unless this holder still has the lock.
    pub fn fence(&self) -> &Fence {
        &self.fence
    }

    /// Returns the lease of the lock. Keys that are attached to it are deleted with the release.
    pub fn lease(&self) -> &Lease {
        &self.lease
    }

    /// Fails once the lock is lost. See [`Lease::check`].
    pub fn check(&self) -> Result<()> {
        self.lease.check()
    }

    /// Waits for the loss of the lock, for at most `limit`. See [`Lease::wait`].
    pub fn wait(&self, limit: Duration) -> Result<()> {
        self.lease.wait(limit)
    }

    /// Calls `callback` if the lock is lost. See [`Lease::on_lost`].
    pub fn on_lost(&self, callback: impl FnOnce(Error) + Send + 'static) -> Result<()> {
        self.lease.on_lost(callback)
    }

    /// Releases the lock by revoking its lease. See [`Lease::revoke`].
    pub fn release(self) -> Result<()> {
        self.lease.revoke()
    }
}

/// Ends the lease when the region no longer lists it as a holder, or refuses to tell.
fn monitor(keeper: &Arc<Keeper>, fence: &Fence) {
    let mut watch = LockWatch::new(keeper.core.clone(), &fence.lock, Some(keeper.clone()));
    let reason = loop {
        match watch.receive() {
            Ok(holders) if holders.iter().any(|holder| holder.token == fence.token) => {}
            Ok(_) => break "its key was deleted or overwritten, or its lease has ended".into(),
            Err(error) => break error.message,
        }
    };
    keeper.end(Error::new(ErrorKind::Lost, format!("lock {:?} was lost: {reason}", fence.lock)));
}

/// The lock of an election, which the program has won. Dropping it resigns.
#[derive(Debug)]
#[must_use = "dropping the leadership resigns"]
pub struct Leadership(pub(crate) Lock);

impl Leadership {
    /// Replaces the value that observers see. It fails with [`Conflict`](ErrorKind::Conflict) if
    /// the leadership has ended.
    pub fn proclaim(&self, value: impl AsRef<[u8]>) -> Result<()> {
        let Lock { lease, fence } = &self.0;
        if value.as_ref().len() > MAX_VALUE {
            return Err(Error::new(ErrorKind::TooLarge, "the value must have at most 2,048 bytes"));
        }
        let ended = |e: Error| format!("no longer the leader of {:?}: {}", fence.lock, e.message);
        lease.check().map_err(|e| Error::new(ErrorKind::Conflict, ended(e)))?;
        let options = KeyOptions::new().lease(lease.id()).fence(fence);
        lease.client.put_key(format!("{}/{:x}", fence.lock, lease.id()), value, options).map(drop)
    }

    /// The same as [`Lock::release`].
    pub fn resign(self) -> Result<()> {
        self.0.release()
    }
}

impl Deref for Leadership {
    type Target = Lock;

    fn deref(&self) -> &Lock {
        &self.0
    }
}
