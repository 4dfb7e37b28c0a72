//! Configuration that is merged from several layers.

use std::fmt;
use std::marker::PhantomData;
use std::ops::Deref;
use std::sync::Arc;

use arc_swap::ArcSwap;
use serde::Serialize;
use serde::de::DeserializeOwned;
use serde_json::Value;

use crate::target::{Change, View, ViewState};
use crate::wire::{Record, Selector};
use crate::{Client, Error, ErrorKind, Handle, Result, decode};

type Object = serde_json::Map<String, Value>;

/// A layer of configuration. Later layers take precedence.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub enum Layer {
    /// The defaults of the program.
    Defaults,
    /// The entry that all services share.
    Shared,
    /// The entry of the service.
    Service,
    /// The entry of the region.
    Region,
}

impl fmt::Display for Layer {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(match self {
            Self::Defaults => "defaults",
            Self::Shared => "shared",
            Self::Service => "service",
            Self::Region => "region",
        })
    }
}

/// The layers for [`Client::watch_layers`]. Each is optional, and its entry may be missing.
///
/// The server replaces `{region}` in a name with the name of its region.
#[derive(Clone, Debug, Default)]
#[must_use]
pub struct Layers {
    defaults: Option<Result<Object>>,
    names: [Option<String>; 3],
}

impl Layers {
    /// Returns an empty list of layers.
    pub fn new() -> Self {
        Self::default()
    }

    /// Sets the lowest layer, which must serialize to an object.
    pub fn defaults(mut self, defaults: impl Serialize) -> Self {
        self.defaults = Some(match serde_json::to_value(defaults) {
            Ok(Value::Object(object)) => Ok(object),
            Ok(_) => Err(Error::invalid("the defaults must be an object")),
            Err(e) => Err(Error::invalid(format!("cannot serialize the defaults: {e}"))),
        });
        self
    }

    /// Names the entry that overrides the defaults.
    pub fn shared(mut self, name: impl Into<String>) -> Self {
        self.names[0] = Some(name.into());
        self
    }

    /// Names the entry that overrides the shared layer.
    pub fn service(mut self, name: impl Into<String>) -> Self {
        self.names[1] = Some(name.into());
        self
    }

    /// Names the entry that overrides all other layers.
    pub fn region(mut self, name: impl Into<String>) -> Self {
        self.names[2] = Some(name.into());
        self
    }
}

/// A [`Handle`] that also knows which layer each value came from.
pub struct Layered<T> {
    handle: Handle<T>,
    merged: Arc<ArcSwap<Merged>>,
}

impl<T> Layered<T> {
    /// Returns the highest layer that sets a path of keys, or `None` if the value lacks that path.
    pub fn origin(&self, path: &[&str]) -> Option<Layer> {
        let has =
            |value: &Value| path.iter().try_fold(value, |value, key| value.get(key)).is_some_and(|v| !v.is_null());
        let merged = self.merged.load();
        let highest = merged.layers.iter().rev().find(|(_, value)| has(value));
        highest.filter(|_| has(&merged.value)).map(|(layer, _)| *layer)
    }
}

impl<T> Deref for Layered<T> {
    type Target = Handle<T>;

    fn deref(&self) -> &Handle<T> {
        &self.handle
    }
}

impl<T> Clone for Layered<T> {
    fn clone(&self) -> Self {
        Self { handle: self.handle.clone(), merged: self.merged.clone() }
    }
}

impl<T> fmt::Debug for Layered<T> {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_tuple("Layered").field(&self.handle).finish()
    }
}

impl Client {
    /// Merges layers of configuration into a `T`, and keeps the result current.
    ///
    /// Layers must be objects. Objects are merged recursively, any other value replaces the lower
    /// one, and null sets nothing. An empty entry is an empty layer.
    pub fn watch_layers<T: DeserializeOwned + Send + Sync + 'static>(&self, layers: Layers) -> Result<Layered<T>> {
        let mut names = Vec::new();
        for name in layers.names.iter().flatten() {
            if !names.contains(name) {
                names.push(name.clone());
            }
        }
        let merged = Arc::<ArcSwap<Merged>>::default();
        let defaults = layers.defaults.transpose()?;
        let view = LayersView { defaults, names: layers.names, merged: merged.clone(), value: PhantomData };
        let handle = if names.is_empty() {
            Handle::new(self.core().constant(view)?, self)
        } else {
            let selector = Selector { kind: "config".into(), names, expand_region: true, ..Selector::default() };
            self.handle(selector, view)?
        };
        Ok(Layered { handle, merged })
    }
}

#[derive(Default)]
struct Merged {
    layers: Vec<(Layer, Value)>,
    /// Null at the start.
    value: Value,
}

struct LayersView<T> {
    defaults: Option<Object>,
    names: [Option<String>; 3],
    merged: Arc<ArcSwap<Merged>>,
    value: PhantomData<T>,
}

impl<T: DeserializeOwned> LayersView<T> {
    fn rebuild(&self, change: &Change<'_>) -> Result<Option<Arc<T>>> {
        let mut layers = Vec::from_iter(self.defaults.clone().map(|d| (Layer::Defaults, Value::Object(d))));
        for (layer, name) in [Layer::Shared, Layer::Service, Layer::Region].into_iter().zip(&self.names) {
            if let Some(record) = name.as_ref().and_then(|name| change.records.get(name)) {
                layers.push((layer, Value::Object(object(record)?)));
            }
        }
        let mut value = Value::Object(Object::new());
        layers.iter().for_each(|(_, layer)| merge(&mut value, layer));
        let changed = value != self.merged.load().value;
        let decoded = changed.then(|| decode::guarded::<T>(&value)).transpose();
        let decoded = decoded.map_err(|reason| {
            let names = self.names.iter().flatten().cloned().collect::<Vec<_>>();
            Error::new(ErrorKind::Decode, format!("cannot decode the merged layers {names:?}: {reason}"))
        })?;
        self.merged.store(Arc::new(Merged { layers, value }));
        Ok(decoded.map(Arc::new))
    }
}

impl<T: DeserializeOwned + Send + Sync + 'static> View for LayersView<T> {
    type Value = T;

    fn update(&mut self, change: &Change<'_>, state: &mut ViewState) -> Option<Arc<T>> {
        state.exists = !change.records.is_empty();
        let value = self.rebuild(change).map_err(|error| state.fail(error)).ok()?;
        (state.revision, state.error, state.decoded) = (change.revision, None, change.records.clone());
        value
    }
}

fn object(record: &Record) -> Result<Object> {
    if record.error.is_empty() && matches!(record.value.trim_start_matches('\u{feff}').trim(), "" | "null") {
        return Ok(Object::new());
    }
    if record.error.is_empty() && record.format == "json" && !record.value.trim_start().starts_with('{') {
        return Err(decode::error(record, "a layer must be an object"));
    }
    decode::record(record)
}

fn merge(lower: &mut Value, upper: &Value) {
    let Value::Object(upper) = upper else {
        *lower = upper.clone();
        return;
    };
    let mut object = match lower.take() {
        Value::Object(object) => object,
        _ => Object::new(),
    };
    for (key, value) in upper {
        if !value.is_null() {
            merge(object.entry(key).or_insert(Value::Null), value);
        }
    }
    *lower = Value::Object(object);
}
