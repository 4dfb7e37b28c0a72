//! The client's copy of one target, and the views that decode it for handles.

use std::collections::{BTreeMap, BTreeSet};
use std::mem;
use std::sync::{Arc, Mutex};
use std::time::{Duration, Instant};

use crate::cache::Stored;
use crate::callback::{Reporter, Stop};
use crate::handle::Slot;
use crate::sync::lock;
use crate::wire::{Message, Millis, Position, Record, Selector, Update};
use crate::{Error, ErrorKind, Result, Status};

pub(crate) type Records = BTreeMap<String, Arc<Record>>;

/// A new state of a target.
pub(crate) struct Change<'a> {
    pub records: &'a Records,
    /// The records that were written or deleted. For a new view, all records.
    pub names: &'a BTreeSet<String>,
    pub revision: u64,
}

/// Turns the records of a target into the value of a handle.
pub(crate) trait View: Send + 'static {
    type Value: Send + Sync + 'static;

    /// Returns the new value, if there is one. Without a first value, it sets `state.error`.
    fn update(&mut self, change: &Change<'_>, state: &mut ViewState) -> Option<Arc<Self::Value>>;

    /// Receives what happens to the target, apart from changes of its records.
    fn notify(&mut self, _event: Event<'_>) {}
}

#[derive(Clone, Copy)]
pub(crate) enum Event<'a> {
    /// The server does not serve the target.
    Rejected(&'a Error),
    /// The server serves the target again.
    Accepted,
    /// The stream has failed.
    Disconnected(&'a Error),
    /// The handle or the client is closed.
    Closed,
}

#[derive(Default)]
pub(crate) struct ViewState {
    pub revision: u64,
    pub exists: bool,
    pub error: Option<Error>,
    /// The last records that could be decoded.
    pub decoded: Records,
    /// Errors for the error hook.
    pub reports: Vec<Error>,
}

impl ViewState {
    fn cannot_decode(&self) -> bool {
        self.error.as_ref().is_some_and(|error| error.kind == ErrorKind::Decode)
    }

    pub fn fail(&mut self, error: Error) {
        if self.error.as_ref() != Some(&error) {
            self.reports.push(error.clone());
            self.error = Some(error);
        }
    }
}

/// A view and the slot that receives its values, whatever their type.
trait Publisher: Send {
    fn publish(&mut self, change: &Change<'_>, state: &mut ViewState);
    fn notify(&mut self, event: Event<'_>);
}

impl<V: View> Publisher for (V, Arc<Slot<V::Value>>) {
    fn publish(&mut self, change: &Change<'_>, state: &mut ViewState) {
        if let Some(value) = self.0.update(change, state) {
            self.1.publish(value);
        }
    }

    fn notify(&mut self, event: Event<'_>) {
        self.0.notify(event);
    }
}

struct Attached {
    publisher: Box<dyn Publisher>,
    slot: Arc<dyn Stop>,
    state: ViewState,
}

/// The last complete message of a stream. Its targets share it, so a heartbeat touches none of them.
#[derive(Clone)]
pub(crate) struct Progress {
    position: Position,
    received: Instant,
    age: Duration,
    /// The stream has not caught up yet, so it says nothing about the age of a target.
    behind: bool,
}

impl Progress {
    pub fn new(position: Position, age: Duration) -> Self {
        Self { position, received: Instant::now(), age, behind: false }
    }

    pub fn of(message: &Message) -> Self {
        let position = Position { epoch: message.epoch.clone(), revision: message.revision };
        Self { behind: message.behind, ..Self::new(position, Duration::from_millis(message.age_ms)) }
    }

    pub fn advance(&mut self, mut next: Self) {
        if next.position.epoch == self.position.epoch {
            next.position.revision = next.position.revision.max(self.position.revision);
        }
        *self = next;
    }

    fn age(&self) -> Duration {
        self.age.saturating_add(self.received.elapsed())
    }
}

pub(crate) struct Target {
    pub selector: Selector,
    reporter: Reporter,
    state: Mutex<State>,
}

struct State {
    records: Records,
    /// The position of the last update, or of the last stream that the target has left.
    position: Position,
    progress: Arc<Mutex<Progress>>,
    /// Gives the age until `progress` has caught up.
    earlier: Progress,
    /// Gives the age of the region's copy from another region, if that copy is old.
    source: Option<Progress>,
    from_cache: bool,
    /// Why the stream is down.
    outage: Option<Error>,
    /// Why the server does not serve this target.
    rejected: Option<Error>,
    views: BTreeMap<u64, Attached>,
    /// The decoded records of a view that rejected the current ones and has since been closed.
    usable: Option<Records>,
    next_view: u64,
}

impl State {
    fn position(&self) -> Position {
        let stream = &lock(&self.progress).position;
        let ahead = stream.revision > self.position.revision;
        if ahead { stream.clone() } else { self.position.clone() }
    }

    /// Returns the last progress that confirmed the records.
    fn confirmed(&self) -> Progress {
        let progress = lock(&self.progress);
        let stream = if progress.behind { &self.earlier } else { &*progress };
        self.source.as_ref().filter(|source| source.age() > stream.age()).unwrap_or(stream).clone()
    }

    fn notify(&mut self, event: Event<'_>) {
        self.views.values_mut().for_each(|view| view.publisher.notify(event));
    }

    /// Applies an update to the records, and adds the names that it changes to `names`.
    fn merge(&mut self, update: Update, names: &mut BTreeSet<String>) {
        let mut discarded = if update.replace { mem::take(&mut self.records) } else { Records::new() };
        for record in update.entries {
            let name = record.name.clone();
            let previous = self.records.remove(&name).or(discarded.remove(&name));
            let current = Some(record).filter(|record| !record.deleted);
            if previous != current {
                names.insert(name.clone());
            }
            self.records.extend(current.map(|record| (name, record)));
        }
        names.extend(discarded.into_keys());
    }
}

impl Target {
    pub fn new(selector: Selector, reporter: Reporter, progress: Progress) -> Self {
        let state = State {
            records: Records::new(),
            position: progress.position.clone(),
            earlier: progress.clone(),
            source: None,
            progress: Arc::new(Mutex::new(progress)),
            from_cache: false,
            outage: None,
            rejected: None,
            views: BTreeMap::new(),
            usable: None,
            next_view: 0,
        };
        Self { selector, reporter, state: Mutex::new(state) }
    }

    pub fn from_cache(stored: Stored, reporter: Reporter, outage: Error) -> Self {
        let progress = Progress::new(stored.position.clone(), stored.age());
        let target = Self::new(stored.target, reporter, progress);
        let mut state = lock(&target.state);
        state.records = stored.entries.into_iter().map(|r| (r.name.clone(), r)).collect();
        (state.from_cache, state.outage) = (true, Some(outage));
        drop(state);
        target
    }

    /// Returns the position to resume from.
    pub fn position(&self) -> Option<Position> {
        let state = lock(&self.state);
        Some(state.position()).filter(|position| !state.from_cache && position.revision > 0)
    }

    /// Reports whether an update would replace the records from the cache file with older ones.
    pub fn undone_by(&self, message: &Message, update: &Update) -> bool {
        let state = lock(&self.state);
        state.from_cache && message.undoes(update, &state.position)
    }

    pub fn rejected(&self) -> Option<Error> {
        lock(&self.state).rejected.clone()
    }

    pub fn disconnect(&self, error: &Error) {
        let mut state = lock(&self.state);
        state.outage = Some(error.clone());
        state.notify(Event::Disconnected(error));
    }

    /// Applies the updates of one complete message. With `stream`, it is the first of that stream.
    pub fn apply(&self, updates: Vec<Update>, epoch: &str, stream: Option<&Arc<Mutex<Progress>>>) {
        let state = &mut *lock(&self.state);
        state.position = state.position();
        let mut names = BTreeSet::new();
        let (mut rejected, mut announced) = (None, false);
        let mut source_age = stream.map(|_| Millis(0));
        for mut update in updates {
            if let Some(failure) = update.error.take() {
                rejected = Some(Error::from(failure));
                continue;
            }
            state.position = Position { epoch: epoch.into(), revision: update.revision };
            state.from_cache &= !update.replace;
            source_age = update.source_age_ms.or(source_age);
            announced |= self.selector.is_secret() && (update.replace || !update.entries.is_empty());
            state.merge(update, &mut names);
        }
        state.outage = None;
        if let Some(error) = &rejected {
            // The target stays where it is while the stream advances.
            let frozen = Progress { position: Position::default(), ..state.confirmed() };
            state.progress = Arc::new(Mutex::new(frozen));
            if rejected != state.rejected {
                self.reporter.push(error.clone());
            }
        } else if let Some(stream) = stream {
            state.earlier = state.confirmed();
            state.progress = stream.clone();
        }
        if let Some(Millis(age)) = source_age {
            state.source = (age > 0).then(|| Progress::new(Position::default(), Duration::from_millis(age)));
        }
        match &rejected {
            Some(error) => state.notify(Event::Rejected(error)),
            None if state.rejected.is_some() => state.notify(Event::Accepted),
            None => {}
        }
        state.rejected = rejected;
        if names.is_empty() && !announced {
            return;
        }
        state.usable = None;
        let change = Change { records: &state.records, names: &names, revision: state.position.revision };
        for view in state.views.values_mut() {
            view.publisher.publish(&change, &mut view.state);
            view.state.reports.drain(..).for_each(|error| self.reporter.push(error));
        }
    }

    /// Adds a view, and returns its ID and the slot that receives its values.
    pub fn attach<V: View>(&self, mut view: V) -> Result<(u64, Arc<Slot<V::Value>>)> {
        let target = &mut *lock(&self.state);
        let names = target.records.keys().cloned().collect();
        let change = Change { records: &target.records, names: &names, revision: target.position.revision };
        let mut state = ViewState::default();
        let Some(first) = view.update(&change, &mut state) else {
            return Err(state.error.unwrap_or_else(|| Error::new(ErrorKind::Internal, "no first value")));
        };
        state.reports.drain(..).for_each(|error| self.reporter.push(error));
        let slot = Arc::new(Slot::new(first, self.reporter.clone()));
        let publisher = Box::new((view, slot.clone()));
        target.next_view += 1;
        target.views.insert(target.next_view, Attached { publisher, slot: slot.clone(), state });
        Ok((target.next_view, slot))
    }

    pub fn detach(&self, view: u64) {
        let mut state = lock(&self.state);
        let Some(mut view) = state.views.remove(&view) else { return };
        if view.state.cannot_decode() {
            state.usable = Some(mem::take(&mut view.state.decoded));
        }
        drop(state);
        view.publisher.notify(Event::Closed);
        view.slot.stop();
    }

    pub fn stop_callbacks(&self) {
        lock(&self.state).notify(Event::Closed);
        let slots: Vec<_> = lock(&self.state).views.values().map(|view| view.slot.clone()).collect();
        slots.iter().for_each(|slot| slot.stop());
    }

    pub fn overrides(&self) -> Vec<String> {
        lock(&self.state).records.values().filter(|record| record.is_override).map(|r| r.name.clone()).collect()
    }

    pub fn status(&self, view: u64) -> Status {
        let state = lock(&self.state);
        let view = state.views.get(&view).map(|view| &view.state);
        let cause = state.outage.as_ref().or(state.rejected.as_ref());
        Status {
            revision: view.map_or(0, |view| view.revision),
            age: state.confirmed().age(),
            connected: cause.is_none(),
            exists: view.is_some_and(|view| view.exists),
            from_cache: state.from_cache,
            error: cause.or(view.and_then(|view| view.error.as_ref())).cloned(),
        }
    }

    /// Returns what the cache file keeps of this target, or nothing if no view has accepted it.
    pub fn snapshot(&self) -> Option<Stored> {
        let state = lock(&self.state);
        let views = || state.views.values().map(|view| &view.state);
        let strictest = views().find(|view| view.cannot_decode()).or(views().next())?;
        let records = state.usable.as_ref().unwrap_or(&strictest.decoded);
        // Without an earlier value, a record that has no JSON form must not look missing.
        let broken = state.records.values().filter(|r| !r.error.is_empty() && !records.contains_key(&r.name));
        let (position, entries) = (state.position(), records.values().chain(broken).cloned().collect());
        let age = state.confirmed().age();
        Some(Stored::new(self.selector.clone(), position, age, entries))
    }
}
