//! Handles for one entry and for a prefix.

use std::collections::BTreeMap;
use std::sync::Arc;

use serde::de::DeserializeOwned;

use crate::target::{Change, View, ViewState};
use crate::wire::{Record, Selector};
use crate::{Client, Error, ErrorKind, Handle, Map, Result, decode};

impl Client {
    /// Loads a config entry and keeps it current. JSON, YAML and TOML all decode into `T`.
    ///
    /// The call fails with [`NotFound`](ErrorKind::NotFound) if the entry does not exist, and with
    /// [`Decode`](ErrorKind::Decode) if it is not a `T`. If either happens later, the handle keeps
    /// its value and reports the error.
    pub fn watch<T: DeserializeOwned + Send + Sync + 'static>(&self, name: &str) -> Result<Handle<T>> {
        self.handle(Selector::name("config", name), EntryView::new(name, None))
    }

    /// Like [`watch`](Self::watch), but holds `default` while the entry does not exist.
    pub fn watch_or<T: DeserializeOwned + Send + Sync + 'static>(&self, name: &str, default: T) -> Result<Handle<T>> {
        self.handle(Selector::name("config", name), EntryView::new(name, Some(default)))
    }

    /// Like [`watch`](Self::watch), but holds the text as it is stored, whatever its format.
    pub fn watch_raw(&self, name: &str) -> Result<Handle<String>> {
        let view = EntryView { decode: |record| Ok(record.value.clone()), ..EntryView::new(name, None) };
        self.handle(Selector { raw: true, ..Selector::name("config", name) }, view)
    }

    /// Loads all config entries whose names start with `prefix`, and keeps them current.
    ///
    /// The map is replaced once per revision, so it never shows part of a transaction. An entry
    /// that is not a `T` keeps its previous value or is left out, and is reported.
    pub fn watch_prefix<T: DeserializeOwned + Send + Sync + 'static>(&self, prefix: &str) -> Result<Handle<Map<T>>> {
        self.handle(Selector::prefix("config", prefix), PrefixView::new())
    }

    pub(crate) fn handle<V: View>(&self, selector: Selector, view: V) -> Result<Handle<V::Value>> {
        Ok(Handle::new(self.core().subscribe(selector, view)?, self))
    }
}

pub(crate) fn not_found(name: &str) -> Error {
    Error::new(ErrorKind::NotFound, format!("{name} does not exist"))
}

pub(crate) struct EntryView<T> {
    name: String,
    default: Option<Arc<T>>,
    decode: fn(&Record) -> Result<T>,
    /// The record that the handle holds: `Some(None)` for the default, and `None` at the start.
    held: Option<Option<Arc<Record>>>,
}

impl<T: DeserializeOwned> EntryView<T> {
    pub fn new(name: &str, default: Option<T>) -> Self {
        Self { name: name.into(), default: default.map(Arc::new), decode: decode::record, held: None }
    }
}

impl<T: Send + Sync + 'static> View for EntryView<T> {
    type Value = T;

    fn update(&mut self, change: &Change<'_>, state: &mut ViewState) -> Option<Arc<T>> {
        let record = change.records.get(&self.name);
        state.exists = record.is_some();
        let unchanged = match (&self.held, record) {
            (Some(Some(held)), Some(record)) => held.same_value(record),
            (Some(None), None) => true,
            _ => false,
        };
        let value = match record {
            _ if unchanged => Ok(None),
            Some(record) => (self.decode)(record).map(|value| Some(Arc::new(value))),
            None => self.default.clone().map(Some).ok_or_else(|| not_found(&self.name)),
        };
        if value.is_ok() || record.is_none() {
            state.decoded = change.records.clone();
        }
        let value = value.map_err(|error| state.fail(error)).ok()?;
        state.revision = match record {
            Some(record) if record.revision > 0 => record.revision,
            None if self.held.is_none() => 0,
            _ => change.revision, // a service, or the deletion of an entry
        };
        (state.error, self.held) = (None, Some(record.cloned()));
        value
    }
}

pub(crate) struct PrefixView<T> {
    /// Absent at the start.
    map: Option<Map<T>>,
    errors: BTreeMap<String, Error>,
}

impl<T> PrefixView<T> {
    pub fn new() -> Self {
        Self { map: None, errors: BTreeMap::new() }
    }
}

impl<T: DeserializeOwned + Send + Sync + 'static> View for PrefixView<T> {
    type Value = Map<T>;

    fn update(&mut self, change: &Change<'_>, state: &mut ViewState) -> Option<Arc<Map<T>>> {
        let mut changed = self.map.is_none();
        let map = self.map.get_or_insert_default();
        for name in change.names {
            self.errors.remove(name);
            let Some(record) = change.records.get(name) else {
                changed |= state.decoded.remove(name).is_some();
                map.remove(name);
                continue;
            };
            if !state.decoded.get(name).is_some_and(|held| held.same_value(record)) {
                match decode::record(record) {
                    Ok(value) => map.insert(name, Arc::new(value)),
                    Err(error) => {
                        state.reports.push(error.clone());
                        self.errors.insert(name.clone(), error);
                        continue;
                    }
                }
                changed = true;
            }
            state.decoded.insert(name.clone(), record.clone());
        }
        state.error = self.errors.values().next().cloned();
        (state.revision, state.exists) = (change.revision, !change.records.is_empty());
        changed.then(|| Arc::new(map.clone()))
    }
}
