//! The targets of a client: their first load, sharing between handles, and release.

use std::cell::RefCell;
use std::collections::HashMap;
use std::io;
use std::sync::{Arc, Mutex};
use std::time::{Duration, Instant};

use ureq::http::Method;

use crate::budget::Budget;
use crate::cache::Cache;
use crate::callback::Reporter;
use crate::handle::Subscription;
use crate::sync::{Monitor, lock, spawn};
use crate::target::{Progress, Target, View};
use crate::transport::{Call, Limits, Response, Transport, escape};
use crate::wire::{self, Message, Position, RequestTarget, Selector};
use crate::{Error, ErrorKind, Result, Status, stream};

/// How long a new handle waits for a server if the cache file has its target.
const CACHE_WAIT: Duration = Duration::from_secs(2);
/// The servers share that time, but each has at least this much.
const MIN_PATIENCE: Duration = Duration::from_secs(1);

/// The part of a client that its threads share.
pub(crate) struct Core {
    pub tenant: String,
    pub namespace: String,
    pub transport: Arc<Transport>,
    pub reporter: Reporter,
    pub cache: Option<Cache>,
    pub state: Monitor<State>,
}

#[derive(Default)]
pub(crate) struct State {
    /// The targets, with their numbers of leases.
    targets: HashMap<Selector, (Arc<Target>, usize)>,
    budget: Budget,
    /// The targets differ from those of the stream.
    pub changed: bool,
    /// A server has served a new target since the stream was opened.
    pub reachable: bool,
    pub closed: bool,
    pub stream: stream::Events,
    started: bool,
    /// The last time that a load waited for all servers in vain, and its error.
    silent: Option<(Instant, Error)>,
}

impl State {
    pub fn targets(&self) -> Vec<Arc<Target>> {
        self.targets.values().map(|(target, _)| target.clone()).collect()
    }

    fn share(&mut self, selector: &Selector) -> Result<Option<Arc<Target>>> {
        if self.closed {
            return Err(Error::closed());
        }
        Ok(self.targets.get_mut(selector).map(|(target, leases)| {
            *leases += 1;
            target.clone()
        }))
    }
}

impl Core {
    /// Returns the query parameters that select the tenant and namespace.
    pub fn scope(&self) -> String {
        format!("tenant={}&namespace={}", escape(&self.tenant), escape(&self.namespace))
    }

    pub fn subscribe_call(&self, targets: Vec<RequestTarget<'_>>, once: bool) -> Result<Call> {
        let request = wire::Request { tenant: &self.tenant, namespace: &self.namespace, targets, once };
        let body = serde_json::to_vec(&request).map_err(|e| Error::invalid(e.to_string()))?;
        Ok(Call { method: Method::POST, path: "subscribe".into(), body, write: false })
    }

    /// Reads the current state of a target from a server. That of a stale server is the last resort,
    /// unless it is older than the position in the cache file.
    fn fetch(&self, selector: &Selector, saved: Option<&Position>) -> Result<Message> {
        let call = self.subscribe_call(vec![RequestTarget { selector, position: None }], true)?;
        let wait = CACHE_WAIT.max(MIN_PATIENCE * self.transport.servers.len() as u32);
        let limits = Limits { total: self.transport.timeout, probe: saved.map(|_| wait) };
        let stale = RefCell::new(None::<Message>);
        let read = |response: &mut Response| {
            let mut message = wire::read_message(&mut response.body, 1)?;
            // A connection is reused only if the response was read to its end.
            let _ = io::copy(&mut response.body, &mut io::sink());
            if message.updates.is_empty() {
                return Err(Error::new(ErrorKind::Unavailable, "the response omits the target"));
            }
            if let Some(failure) = message.updates.iter_mut().find_map(|update| update.error.take()) {
                return Err(failure.into());
            }
            if saved.is_some_and(|saved| message.updates.iter().any(|update| message.undoes(update, saved))) {
                return Err(Error::new(ErrorKind::Unavailable, "the server is out of date and behind the cache file"));
            }
            if !message.is_stale() || self.transport.servers.len() == 1 {
                return Ok(message);
            }
            stale.replace(stale.take().into_iter().chain([message]).min_by_key(|message| message.age_ms));
            Err(Error::new(ErrorKind::Unavailable, "the server is more than 5s out of date"))
        };
        self.transport.retry_or(&call, limits, read, || stale.take()).map_err(|mut error| {
            error.message = match selector.names.first() {
                Some(name) => format!("cannot load {name}: {}", error.message),
                None => format!("cannot load the prefix {:?}: {}", selector.prefix, error.message),
            };
            error
        })
    }

    fn load(&self, selector: &Selector) -> Result<Target> {
        let stored = self.cache.as_ref().and_then(|cache| cache.get(selector));
        // A program with many handles waits only once for servers that do not respond.
        let silent = self.state.lock().silent.clone().filter(|(at, _)| at.elapsed() < CACHE_WAIT);
        let start = Instant::now();
        let fetched = match silent {
            Some((_, error)) if stored.is_some() => Err(error),
            _ => self.fetch(selector, stored.as_ref().map(|stored| &stored.position)),
        };
        match (fetched, stored) {
            (Ok(message), _) => {
                let target = Target::new(selector.clone(), self.reporter.clone(), Progress::of(&message));
                target.apply(message.updates, &message.epoch, None);
                self.state.update(|state| (state.reachable, state.silent) = (true, None));
                Ok(target)
            }
            (Err(error), Some(stored)) if error.kind.is_retryable() => {
                if start.elapsed() >= CACHE_WAIT / 2 {
                    self.state.lock().silent = Some((Instant::now(), error.clone()));
                }
                Ok(Target::from_cache(stored, self.reporter.clone(), error))
            }
            (Err(error), _) => Err(error),
        }
    }

    /// Returns the target for a selector, loading it if necessary, and counts one more lease.
    fn acquire(self: &Arc<Self>, selector: &Selector) -> Result<Arc<Target>> {
        if let Some(target) = self.state.lock().share(selector)? {
            return Ok(target);
        }
        let target = Arc::new(self.load(selector)?);
        self.state.update(|state| {
            if let Some(target) = state.share(selector)? {
                return Ok(target);
            }
            if !state.started {
                let core = self.clone();
                spawn("stream", move || stream::run(&core))?;
                state.started = true;
            }
            state.budget.add(selector)?;
            state.targets.insert(selector.clone(), (target.clone(), 1));
            state.changed = true;
            Ok(target)
        })
    }

    fn release(&self, selector: &Selector) {
        self.state.update(|state| match state.targets.get_mut(selector) {
            Some((_, leases)) if *leases > 1 => *leases -= 1,
            Some(_) => {
                state.targets.remove(selector);
                state.budget.remove(selector);
                state.changed = true;
            }
            None => {}
        });
    }

    pub fn subscribe<V: View>(self: &Arc<Self>, selector: Selector, view: V) -> Result<Subscription<V::Value>> {
        let target = self.acquire(&selector)?;
        let result = target.rejected().map_or_else(|| self.lease(target, view), Err);
        match (&result, &self.cache) {
            (Err(_), _) => self.release(&selector),
            (Ok(_), Some(cache)) => cache.touch(),
            (Ok(_), None) => {}
        }
        result
    }

    /// Returns a subscription that has no records and never changes.
    pub fn constant<V: View>(self: &Arc<Self>, view: V) -> Result<Subscription<V::Value>> {
        let progress = Progress::new(Position::default(), Duration::ZERO);
        self.lease(Arc::new(Target::new(Selector::default(), self.reporter.clone(), progress)), view)
    }

    fn lease<V: View>(self: &Arc<Self>, target: Arc<Target>, view: V) -> Result<Subscription<V::Value>> {
        let (view, slot) = target.attach(view)?;
        let lease = Lease { core: self.clone(), target, view, closed: Mutex::new(None) };
        Ok(Subscription { slot, lease: Arc::new(lease) })
    }

    /// Stops the threads, interrupts calls and saves the cache file.
    pub fn close(&self) -> Result<()> {
        let targets = self.state.update(|state| {
            state.closed = true;
            state.targets()
        });
        self.transport.close();
        let saved = self.cache.as_ref().map_or(Ok(()), |cache| cache.close(&targets));
        targets.iter().for_each(|target| target.stop_callbacks());
        saved
    }
}

/// Keeps a target subscribed for one view.
pub(crate) struct Lease {
    core: Arc<Core>,
    target: Arc<Target>,
    view: u64,
    /// The time and the status at which the lease was closed.
    closed: Mutex<Option<(Instant, Status)>>,
}

impl Lease {
    fn is_constant(&self) -> bool {
        self.target.selector.kind.is_empty()
    }

    pub fn overrides(&self) -> Vec<String> {
        self.target.overrides()
    }

    pub fn status(&self) -> Status {
        let mut status = match &*lock(&self.closed) {
            Some((at, last)) => Status {
                age: last.age.saturating_add(at.elapsed()),
                connected: false,
                error: Some(Error::new(ErrorKind::Closed, "the handle is closed")),
                ..last.clone()
            },
            None if self.is_constant() => Status { age: Duration::ZERO, ..self.target.status(self.view) },
            None => self.target.status(self.view),
        };
        if self.core.state.lock().closed {
            (status.connected, status.error) = (false, Some(Error::closed()));
        }
        status
    }

    pub fn close(&self) {
        match &mut *lock(&self.closed) {
            Some(_) => return,
            open => *open = Some((Instant::now(), self.target.status(self.view))),
        }
        if !self.is_constant() {
            if let Some(cache) = &self.core.cache {
                cache.keep(&self.target);
            }
            self.core.release(&self.target.selector);
        }
        self.target.detach(self.view);
    }
}

impl Drop for Lease {
    fn drop(&mut self) {
        self.close();
    }
}
