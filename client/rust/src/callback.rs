//! Runs callbacks in order, away from the reader of the stream.
//!
//! A callback has a thread only while values are queued for it, so idle handles cost no threads,
//! and a callback that blocks delays no other.

use std::collections::VecDeque;
use std::fmt;
use std::panic::{AssertUnwindSafe, catch_unwind};
use std::sync::{Arc, Mutex, Weak};

use crate::sync::{lock, spawn};
use crate::{Error, ErrorKind};

const MAX_QUEUED: usize = 1024;

pub(crate) type Function<T> = Box<dyn FnMut(T) + Send>;

/// Passes background errors to the error hook.
pub(crate) type Reporter = Arc<Queue<Error>>;

pub(crate) trait Stop: Send + Sync {
    /// Drops callbacks, which can own handles. The caller must not hold a lock.
    fn stop(&self);
}

/// A registered callback. Dropping this value leaves the callback registered.
pub struct Callback(pub(crate) Weak<dyn Stop>);

impl Callback {
    /// Removes the callback and discards the values queued for it. A call in progress continues.
    pub fn cancel(&self) {
        if let Some(queue) = self.0.upgrade() {
            queue.stop();
        }
    }
}

impl fmt::Debug for Callback {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("Callback").finish_non_exhaustive()
    }
}

pub(crate) struct Queue<T> {
    state: Mutex<State<T>>,
    /// Receives panics. The error hook itself has none.
    reporter: Option<Reporter>,
}

struct State<T> {
    values: VecDeque<T>,
    /// Absent during a call.
    function: Option<Function<T>>,
    running: bool,
    stopped: bool,
    last_panic: Option<Error>,
}

impl<T: Send + 'static> Queue<T> {
    pub fn new(function: Function<T>, reporter: Option<Reporter>) -> Arc<Self> {
        let (values, function) = (VecDeque::new(), Some(function));
        let state = State { values, function, running: false, stopped: false, last_panic: None };
        Arc::new(Self { state: Mutex::new(state), reporter })
    }

    pub fn is_stopped(&self) -> bool {
        lock(&self.state).stopped
    }

    pub fn push(self: &Arc<Self>, value: T) {
        let mut state = lock(&self.state);
        if state.stopped {
            return;
        }
        if state.values.len() == MAX_QUEUED {
            state.values.pop_front();
        }
        state.values.push_back(value);
        if !std::mem::replace(&mut state.running, true) {
            drop(state);
            let queue = self.clone();
            if let Err(error) = spawn("callback", move || queue.drain()) {
                log::error!("a callback is delayed until its next value: {error}");
                lock(&self.state).running = false;
            }
        }
    }

    fn drain(&self) {
        loop {
            let mut state = lock(&self.state);
            let Some(value) = state.values.pop_front() else {
                state.running = false;
                return;
            };
            let Some(mut function) = state.function.take() else { return };
            drop(state);
            let panic = catch_unwind(AssertUnwindSafe(|| function(value))).err().map(|panic| {
                let text = panic.downcast_ref::<String>().map(String::as_str);
                let text = text.or(panic.downcast_ref::<&str>().copied()).unwrap_or("no message");
                Error::new(ErrorKind::Callback, format!("a callback panicked: {text}"))
            });
            let mut state = lock(&self.state);
            if let (Some(reporter), Some(error)) = (&self.reporter, &panic)
                && panic != state.last_panic
            {
                reporter.push(error.clone());
            }
            state.last_panic = panic;
            if state.stopped {
                drop(state); // before the function, which may cancel callbacks when it is dropped
                return;
            }
            state.function = Some(function);
        }
    }
}

impl<T: Send> Stop for Queue<T> {
    fn stop(&self) {
        let mut state = lock(&self.state);
        state.stopped = true;
        let discarded = (state.function.take(), std::mem::take(&mut state.values));
        drop(state);
        drop(discarded);
    }
}
