//! Locks and threads. A panic on another thread never stops the client from serving values.

use std::sync::{Condvar, Mutex, MutexGuard, PoisonError};
use std::thread;
use std::time::Duration;

use crate::{Error, ErrorKind, Result};

pub(crate) fn lock<T>(mutex: &Mutex<T>) -> MutexGuard<'_, T> {
    mutex.lock().unwrap_or_else(PoisonError::into_inner)
}

/// A value whose changes other threads can wait for.
#[derive(Default)]
pub(crate) struct Monitor<T> {
    value: Mutex<T>,
    changed: Condvar,
}

impl<T> Monitor<T> {
    pub fn new(value: T) -> Self {
        Self { value: Mutex::new(value), changed: Condvar::new() }
    }

    pub fn lock(&self) -> MutexGuard<'_, T> {
        lock(&self.value)
    }

    /// Changes the value and wakes all waiting threads.
    pub fn update<R>(&self, change: impl FnOnce(&mut T) -> R) -> R {
        let result = change(&mut self.lock());
        self.changed.notify_all();
        result
    }

    /// Waits until `done` is true or the time is up. `Duration::MAX` waits without a limit.
    pub fn wait(&self, limit: Duration, done: impl Fn(&T) -> bool) -> MutexGuard<'_, T> {
        let result = self.changed.wait_timeout_while(self.lock(), limit, |value| !done(value));
        result.unwrap_or_else(PoisonError::into_inner).0
    }
}

pub(crate) fn spawn<T: Send + 'static>(
    name: &str,
    run: impl FnOnce() -> T + Send + 'static,
) -> Result<thread::JoinHandle<T>> {
    let started = thread::Builder::new().name(format!("sc-{name}")).spawn(run);
    started.map_err(|e| Error::new(ErrorKind::Exhausted, format!("cannot start a thread: {e}")))
}
