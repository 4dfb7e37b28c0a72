//! The client and its lifetime.

use std::fmt;
use std::sync::{Arc, Mutex};
use std::time::Instant;

use arc_swap::ArcSwap;

use crate::flags::Definition;
use crate::handle::Subscription;
use crate::lease::Keeper;
use crate::register::Heartbeat;
use crate::subscriptions::Core;
use crate::sync::lock;
use crate::{Builder, Map, Result, Service};

/// A connection to the servers of a region.
///
/// Clones share one stream. Methods that return a `Result` can block for up to the
/// [timeout](Builder::timeout); in async code, call them at startup or on a blocking thread.
/// The client closes when it and everything created from it have been dropped.
#[derive(Clone)]
pub struct Client {
    pub(crate) shared: Arc<Shared>,
}

/// The part of a client that its background threads do not keep alive.
pub(crate) struct Shared {
    pub core: Arc<Core>,
    pub services: Memo<Service>,
    /// The flags, by prefix.
    pub flags: Memo<Map<Definition>>,
    /// Absent once the client is closing.
    pub registrations: Mutex<Option<Vec<Arc<Heartbeat>>>>,
    /// Absent once the client is closing.
    pub leases: Mutex<Option<Vec<Arc<Keeper>>>>,
}

impl Client {
    /// Creates a client for one server, such as `http://127.0.0.1:8500`. It does not connect yet.
    pub fn new(server: impl Into<String>) -> Result<Self> {
        Self::builder([server]).build()
    }

    /// Starts to configure a client. The region of the first server is its own, and only federated
    /// records and lookups fail over to other regions. `REGION=URL` names the region of a server.
    pub fn builder(servers: impl IntoIterator<Item = impl Into<String>>) -> Builder {
        Builder::new(servers.into_iter().map(Into::into).collect())
    }

    pub(crate) fn from_core(core: Arc<Core>) -> Self {
        let (services, flags) = (Memo(ArcSwap::default()), Memo(ArcSwap::default()));
        let (registrations, leases) = (Mutex::new(Some(Vec::new())), Mutex::new(Some(Vec::new())));
        Self { shared: Arc::new(Shared { core, services, flags, registrations, leases }) }
    }

    pub(crate) fn core(&self) -> &Arc<Core> {
        &self.shared.core
    }

    /// Revokes all leases, deregisters all instances, saves the cache file and stops the
    /// background threads.
    ///
    /// Handles keep their last values, and later calls fail with
    /// [`Closed`](crate::ErrorKind::Closed). The client is closed even if this returns an error.
    pub fn close(&self) -> Result<()> {
        self.shared.close()
    }
}

impl Shared {
    fn close(&self) -> Result<()> {
        // The lock makes a concurrent call wait until the instances are deregistered.
        let mut registrations = lock(&self.registrations);
        let (leases, start) = (lock(&self.leases).take(), Instant::now());
        let left = || self.core.transport.timeout.saturating_sub(start.elapsed());
        let mut results: Vec<_> = leases.iter().flatten().map(|lease| lease.revoke(left())).collect();
        results.extend(registrations.take().iter().flatten().map(|r| r.stop()));
        drop(registrations);
        let closed = self.core.close();
        results.into_iter().chain([closed]).collect()
    }
}

impl Drop for Shared {
    fn drop(&mut self) {
        if let Err(error) = self.close() {
            self.core.reporter.push(error);
        }
    }
}

impl fmt::Debug for Client {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("Client")
            .field("servers", &self.core().transport.servers)
            .field("tenant", &self.core().tenant)
            .field("namespace", &self.core().namespace)
            .finish_non_exhaustive()
    }
}

/// Subscriptions that are made on first use and last as long as the client.
pub(crate) struct Memo<T>(ArcSwap<Map<Subscription<T>>>);

impl<T> Memo<T> {
    pub fn read<R>(
        &self,
        key: &str,
        subscribe: impl FnOnce() -> Result<Subscription<T>>,
        read: impl FnOnce(&Subscription<T>) -> R,
    ) -> Result<R> {
        if let Some(subscription) = self.0.load().get(key) {
            return Ok(read(subscription));
        }
        let created = Arc::new(subscribe()?);
        let previous = self.0.rcu(|map| {
            let mut map = Map::clone(map);
            if map.get(key).is_none() {
                map.insert(key, created.clone());
            }
            map
        });
        Ok(read(previous.get(key).unwrap_or(&created)))
    }
}
