//! Handles, which hold the current value of an entry, a prefix, a list of layers or a service.

use std::fmt;
use std::ops::Deref;
use std::sync::{Arc, Mutex};
use std::time::Duration;

use arc_swap::{ArcSwap, Cache};

use crate::callback::{Function, Queue, Reporter, Stop};
use crate::current::Current;
use crate::subscriptions::Lease;
use crate::sync::lock;
use crate::{Callback, Client, Error};

/// The state of a handle.
#[derive(Clone, Debug)]
#[non_exhaustive]
pub struct Status {
    /// The revision of the value, or 0 if the entry has never existed.
    pub revision: u64,
    /// The time since the value was last known to be current. It is normally below 5 s.
    pub age: Duration,
    /// Whether a server keeps the value current.
    pub connected: bool,
    /// Whether the entry exists. For a prefix or layers, whether any entry does.
    pub exists: bool,
    /// Whether the value is from the cache file, and no server has confirmed it yet.
    pub from_cache: bool,
    /// The reason why the value may not be the one that the region stores.
    pub error: Option<Error>,
}

type Callbacks<T> = Vec<Arc<Queue<Arc<T>>>>;

/// The current value and its callbacks.
pub(crate) struct Slot<T> {
    pub value: Current<T>,
    /// Absent once the handle is closed.
    callbacks: Mutex<Option<Callbacks<T>>>,
    reporter: Reporter,
}

impl<T: Send + Sync + 'static> Slot<T> {
    pub fn new(value: Arc<T>, reporter: Reporter) -> Self {
        Self { value: Current::new(value), callbacks: Mutex::new(Some(Vec::new())), reporter }
    }

    pub fn publish(&self, value: Arc<T>) {
        let callbacks = lock(&self.callbacks);
        self.value.set(value.clone());
        callbacks.iter().flatten().for_each(|queue| queue.push(value.clone()));
    }

    fn listen(&self, function: Function<Arc<T>>, with_current: bool) -> Callback {
        let queue = Queue::new(function, Some(self.reporter.clone()));
        if let Some(callbacks) = &mut *lock(&self.callbacks) {
            callbacks.retain(|queue| !queue.is_stopped());
            callbacks.push(queue.clone());
            if with_current {
                queue.push(self.value.get());
            }
        }
        let queue: Arc<dyn Stop> = queue;
        Callback(Arc::downgrade(&queue))
    }
}

impl<T: Send + Sync> Stop for Slot<T> {
    fn stop(&self) {
        let callbacks = lock(&self.callbacks).take();
        callbacks.iter().flatten().for_each(|queue| queue.stop());
    }
}

/// A handle that does not keep its client alive, so that the client can own it.
pub(crate) struct Subscription<T> {
    pub slot: Arc<Slot<T>>,
    pub lease: Arc<Lease>,
}

impl<T> Clone for Subscription<T> {
    fn clone(&self) -> Self {
        Self { slot: self.slot.clone(), lease: self.lease.clone() }
    }
}

/// A value that the client keeps current.
///
/// Reads take no lock and do no I/O, so they are safe in async code. Clones share the value and
/// the callbacks. A handle keeps its client alive, and unsubscribes when its last clone is dropped.
pub struct Handle<T> {
    subscription: Subscription<T>,
    client: Client,
}

impl<T: Send + Sync + 'static> Handle<T> {
    pub(crate) fn new(subscription: Subscription<T>, client: &Client) -> Self {
        Self { subscription, client: client.clone() }
    }

    /// Returns the current value. Later changes do not affect the result.
    #[inline]
    pub fn get(&self) -> Arc<T> {
        self.subscription.slot.value.get()
    }

    /// Borrows the current value without changing its reference count, so that threads do not
    /// contend. Use [`get`](Self::get) for a value that you store or hold across an `await`.
    #[inline]
    pub fn load(&self) -> Guard<T> {
        Guard(self.subscription.slot.value.cell().load())
    }

    /// Returns a reader for one thread or task, which is the fastest way to read.
    pub fn reader(&self) -> Reader<T> {
        Reader { cache: Cache::new(Source(self.clone())) }
    }

    /// Returns the revision and age of the value, and the state of the connection.
    pub fn status(&self) -> Status {
        self.subscription.lease.status()
    }

    /// Returns the sorted names of the entries for which the region serves a temporary override.
    pub fn overrides(&self) -> Vec<String> {
        self.subscription.lease.overrides()
    }

    /// Calls `callback` with each new value, in order, on a background thread.
    ///
    /// A callback that blocks delays only itself. Once 1,024 values are queued for it, the oldest
    /// are dropped. A panic is reported to the error hook, and the callback stays registered.
    ///
    /// Callbacks end with the handle. If one owns a clone of the handle, call
    /// [`close`](Self::close) or [`Callback::cancel`] to release it.
    pub fn on_change(&self, callback: impl FnMut(Arc<T>) + Send + 'static) -> Callback {
        self.subscription.slot.listen(Box::new(callback), false)
    }

    /// Like [`on_change`](Self::on_change), but starts with the current value, so that no change
    /// falls between reading the value and registering the callback.
    pub fn follow(&self, callback: impl FnMut(Arc<T>) + Send + 'static) -> Callback {
        self.subscription.slot.listen(Box::new(callback), true)
    }

    /// Stops the updates and callbacks of this handle and its clones. They keep the last value.
    pub fn close(&self) {
        self.subscription.lease.close();
    }
}

impl<T> Clone for Handle<T> {
    fn clone(&self) -> Self {
        Self { subscription: self.subscription.clone(), client: self.client.clone() }
    }
}

impl<T> fmt::Debug for Handle<T> {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_tuple("Handle").field(&self.subscription.lease.status()).finish()
    }
}

/// A value borrowed by [`Handle::load`]. It does not delay updates.
#[derive(Debug)]
pub struct Guard<T>(arc_swap::Guard<Arc<T>>);

impl<T> Deref for Guard<T> {
    type Target = T;

    #[inline]
    fn deref(&self) -> &T {
        &self.0
    }
}

struct Source<T>(Handle<T>);

impl<T> Deref for Source<T> {
    type Target = ArcSwap<T>;

    #[inline]
    fn deref(&self) -> &ArcSwap<T> {
        self.0.subscription.slot.value.cell()
    }
}

/// Reads a handle with one atomic load. It retains the value that it last returned.
pub struct Reader<T> {
    cache: Cache<Source<T>, Arc<T>>,
}

impl<T> Reader<T> {
    /// Returns the current value.
    #[inline]
    pub fn get(&mut self) -> &T {
        self.cache.load()
    }
}

impl<T> fmt::Debug for Reader<T> {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("Reader").finish_non_exhaustive()
    }
}
