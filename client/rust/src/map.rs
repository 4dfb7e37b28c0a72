//! The immutable map that prefix handles hold.

use std::collections::HashMap;
use std::fmt;
use std::sync::Arc;

use serde::{Serialize, Serializer};

const SHARDS: usize = 64;

type Shard<T> = HashMap<Arc<str>, Arc<T>>;

/// An immutable map from full names to values. The order of iteration is unspecified.
///
/// Successive versions share most of their memory, so a change does not copy every entry.
pub struct Map<T> {
    shards: [Arc<Shard<T>>; SHARDS],
}

fn shard(name: &str) -> usize {
    name.bytes().fold(0usize, |hash, b| hash.wrapping_mul(31).wrapping_add(b.into())) % SHARDS
}

impl<T> Map<T> {
    /// Returns the value with this full name.
    pub fn get(&self, name: &str) -> Option<&T> {
        self.shards[shard(name)].get(name).map(|value| &**value)
    }

    /// Returns the number of entries.
    pub fn len(&self) -> usize {
        self.shards.iter().map(|shard| shard.len()).sum()
    }

    /// Reports whether the map has no entries.
    pub fn is_empty(&self) -> bool {
        self.len() == 0
    }

    /// Iterates over the names and values.
    pub fn iter(&self) -> impl Iterator<Item = (&str, &T)> {
        self.shards.iter().flat_map(|shard| shard.iter()).map(|(name, value)| (&**name, &**value))
    }

    pub(crate) fn insert(&mut self, name: &str, value: Arc<T>) {
        Arc::make_mut(&mut self.shards[shard(name)]).insert(name.into(), value);
    }

    pub(crate) fn remove(&mut self, name: &str) {
        Arc::make_mut(&mut self.shards[shard(name)]).remove(name);
    }
}

impl<T> Default for Map<T> {
    fn default() -> Self {
        let empty = Arc::<Shard<T>>::default();
        Self { shards: std::array::from_fn(|_| empty.clone()) }
    }
}

impl<T> Clone for Map<T> {
    fn clone(&self) -> Self {
        Self { shards: self.shards.clone() }
    }
}

impl<T: fmt::Debug> fmt::Debug for Map<T> {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_map().entries(self.iter()).finish()
    }
}

impl<T: Serialize> Serialize for Map<T> {
    fn serialize<S: Serializer>(&self, to: S) -> Result<S::Ok, S::Error> {
        to.collect_map(self.iter())
    }
}
