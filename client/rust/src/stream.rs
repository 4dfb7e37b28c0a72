//! The stream that keeps all targets of a client current.
//!
//! One thread decides when to connect and when to disconnect. Each connection has a second thread
//! that blocks on the socket, and is interrupted by shutting the socket down.

use std::collections::{BTreeMap, HashMap};
use std::convert::Infallible;
use std::sync::{Arc, Mutex};
use std::time::{Duration, Instant};

use ureq::Agent;

use crate::subscriptions::{Core, State};
use crate::sync::{lock, spawn};
use crate::target::{Progress, Target};
use crate::wire::{self, Message, RequestTarget, Update};
use crate::{Error, ErrorKind, Result, random};

/// A server that sends nothing for this long has missed two heartbeats.
const STALL: Duration = Duration::from_secs(12);
/// A stream that stays open for this long resets the backoff.
const STABLE: Duration = Duration::from_secs(1);
const RETRY_REJECTED: Duration = Duration::from_secs(10);

/// What the reader of the current connection has seen.
#[derive(Default)]
pub(crate) struct Events {
    /// The arrival of the first message after the replay, from a server that is up to date.
    established: Option<Instant>,
    /// The server does not serve one of the targets.
    rejected: bool,
    ended: bool,
}

/// Runs until the client is closed.
pub(crate) fn run(core: &Arc<Core>) {
    let transport = &core.transport;
    let (mut failures, mut server) = (0, transport.regions.first(true));
    let mut reported = HashMap::new();
    while let Some(targets) = next_targets(core) {
        if failures == 0 {
            server = transport.regions.first(true);
        }
        let result = connect(core, server, targets);
        let established = core.state.lock().stream.established;
        if established.is_some() {
            reported.clear();
        }
        if established.is_some_and(|at| at.elapsed() >= STABLE) {
            failures = 0;
        }
        let Err(error) = result else { continue };
        let targets = core.state.lock().targets();
        targets.iter().for_each(|target| target.disconnect(&error));
        if reported.insert(server, error.clone()).as_ref() != Some(&error) {
            core.reporter.push(error);
        }
        server = transport.regions.after(server, true);
        failures += 1;
        if failures % transport.servers.len() == 0 {
            let pause = random::backoff(failures / transport.servers.len() - 1);
            drop(core.state.wait(pause, |state| state.closed || state.reachable));
        }
    }
}

/// Waits until there are targets to subscribe to. Returns nothing once the client is closed.
fn next_targets(core: &Core) -> Option<Vec<Arc<Target>>> {
    loop {
        let mut state = core.state.lock();
        (state.changed, state.reachable, state.stream) = (false, false, Events::default());
        let targets = state.targets();
        if state.closed || !targets.is_empty() {
            return (!state.closed).then_some(targets);
        }
        drop(state);
        drop(core.state.wait(Duration::MAX, |state| state.closed || state.changed));
    }
}

/// Runs one connection. It returns `Ok` if the client ended it.
fn connect(core: &Arc<Core>, server: usize, targets: Vec<Arc<Target>>) -> Result<()> {
    let pace = Duration::from_micros(100 * targets.len() as u64).max(Duration::from_millis(10));
    let agent = core.transport.connections.separate();
    let reader = spawn("reader", {
        let (core, agent) = (core.clone(), agent.clone());
        move || {
            let _ended = Ended(&core);
            read(&core, &agent, server, &targets)
        }
    })?;
    let over = |state: &State| state.closed || state.stream.ended;
    // A connection catches up first, so that frequent changes cannot starve handles.
    drop(core.state.wait(Duration::MAX, |state| over(state) || state.stream.established.is_some()));
    drop(core.state.wait(pace, over));
    let due = |state: &State| over(state) || state.changed;
    drop(core.state.wait(Duration::MAX, |state| due(state) || state.stream.rejected));
    let state = core.state.wait(RETRY_REJECTED, due);
    let failed = state.stream.ended && !state.closed;
    drop(state);
    agent.shutdown();
    match reader.join() {
        Ok(Err(error)) if failed => Err(error),
        Ok(_) => Ok(()),
        Err(_) => Err(Error::new(ErrorKind::Internal, "the reader of the stream panicked")),
    }
}

/// Signals the end of a reader, even after a panic.
struct Ended<'a>(&'a Core);

impl Drop for Ended<'_> {
    fn drop(&mut self) {
        self.0.state.update(|state| state.stream.ended = true);
    }
}

fn read(core: &Core, agent: &Agent, server: usize, targets: &[Arc<Target>]) -> Result<Infallible> {
    let requested = targets.iter().map(|t| RequestTarget { selector: &t.selector, position: t.position() });
    let call = core.subscribe_call(requested.collect(), false)?;
    let mut response = core.transport.send(agent, server, &call, STALL, None).map_err(|f| f.error)?;
    let url = &core.transport.servers[server];
    let (mut progress, mut established) = (None, false);
    loop {
        let message = wire::read_message(&mut response.body, targets.len()).map_err(|mut error| {
            error.message = format!("{url}: {}", error.message);
            response.redact(error)
        })?;
        if message.is_stale() && message.updates.iter().any(|u| targets[u.target].undone_by(&message, u)) {
            return Err(Error::new(ErrorKind::Unavailable, format!("{url} is out of date and behind the cache file")));
        }
        let first = !established && !message.behind;
        established |= first;
        let stale = message.is_stale() && core.transport.servers.len() > 1;
        let rejected = message.updates.iter().any(|update| update.error.is_some());
        let changed = !message.updates.is_empty();
        apply(message, targets, &mut progress);
        if changed && let Some(cache) = &core.cache {
            cache.touch();
        }
        if stale {
            return Err(Error::new(ErrorKind::Unavailable, format!("{url} is more than 5s out of date")));
        }
        if first {
            core.transport.answered(server, true);
        } else if established && core.transport.regions.displaced(server) {
            core.state.update(|state| state.changed = true);
        }
        if first || rejected {
            core.state.update(|state| {
                if first {
                    state.stream.established = Some(Instant::now());
                }
                state.stream.rejected |= rejected;
            });
        }
    }
}

fn apply(message: Message, targets: &[Arc<Target>], progress: &mut Option<Arc<Mutex<Progress>>>) {
    let next = Progress::of(&message);
    let mut updates = BTreeMap::<usize, Vec<Update>>::new();
    for update in message.updates {
        updates.entry(update.target).or_default().push(update);
    }
    if let Some(progress) = progress {
        for (index, updates) in updates {
            targets[index].apply(updates, &message.epoch, None);
        }
        lock(progress).advance(next);
    } else {
        let progress = progress.insert(Arc::new(Mutex::new(next)));
        for (index, target) in targets.iter().enumerate() {
            target.apply(updates.remove(&index).unwrap_or_default(), &message.epoch, Some(progress));
        }
    }
}
