//! The current value of a handle, which threads read without a lock.
//!
//! Taking an `Arc` from an `ArcSwap` costs more than twice as much as cloning one. Each thread
//! therefore remembers weak references to the values that it read last. While the version of a
//! value is unchanged, a read only upgrades that reference. Old values are still dropped promptly.

use std::any::Any;
use std::cell::RefCell;
use std::sync::atomic::AtomicU64;
use std::sync::atomic::Ordering::{Relaxed, SeqCst};
use std::sync::{Arc, Weak};

use arc_swap::ArcSwap;

const REMEMBERED: usize = 64;
/// The version during a store, which threads never remember.
const CHANGING: u64 = 0;

/// A version and its value.
type Seen = Option<(u64, Weak<dyn Any + Send + Sync>)>;

thread_local! {
    static SEEN: RefCell<[Seen; REMEMBERED]> = const { RefCell::new([const { None }; REMEMBERED]) };
}

static VERSIONS: AtomicU64 = AtomicU64::new(CHANGING + 1);
static PLACES: AtomicU64 = AtomicU64::new(0);

pub(crate) struct Current<T> {
    value: ArcSwap<T>,
    /// Unique within the process, so that handles can share a place.
    version: AtomicU64,
    /// Selects the element of `SEEN`.
    place: usize,
}

impl<T> Current<T> {
    /// Returns the underlying cell, for reads that need no `Arc`.
    #[inline]
    pub fn cell(&self) -> &ArcSwap<T> {
        &self.value
    }
}

impl<T: Send + Sync + 'static> Current<T> {
    pub fn new(value: Arc<T>) -> Self {
        let (version, place) = (VERSIONS.fetch_add(1, Relaxed), PLACES.fetch_add(1, Relaxed));
        Self { value: ArcSwap::new(value), version: version.into(), place: place as usize }
    }

    /// Replaces the value. Calls must not overlap.
    pub fn set(&self, value: Arc<T>) {
        // Once any thread can see the new value, no thread may return the old one.
        self.version.store(CHANGING, SeqCst);
        self.value.store(value);
        self.version.store(VERSIONS.fetch_add(1, Relaxed), SeqCst);
    }

    #[inline]
    pub fn get(&self) -> Arc<T> {
        let version = self.version.load(SeqCst);
        let remembered = SEEN.try_with(|seen| match &seen.borrow()[self.place % REMEMBERED] {
            Some((seen, value)) if *seen == version => value.upgrade(),
            _ => None,
        });
        remembered.ok().flatten().and_then(|value| value.downcast().ok()).unwrap_or_else(|| self.remember(version))
    }

    #[cold]
    fn remember(&self, version: u64) -> Arc<T> {
        let value = self.value.load_full();
        if version != CHANGING {
            let weak: Weak<T> = Arc::downgrade(&value);
            // This fails only while the thread exits.
            let _ = SEEN.try_with(|seen| seen.borrow_mut()[self.place % REMEMBERED] = Some((version, weak)));
        }
        value
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn values_that_share_a_place_stay_apart_and_old_ones_are_dropped() {
        let all: Vec<_> = (0..3 * REMEMBERED).map(|n| Current::new(Arc::new(n))).collect();
        for (n, current) in all.iter().enumerate() {
            let old = current.get();
            assert_eq!((*old, *current.get()), (n, n));
            current.set(Arc::new(0));
            assert_eq!((*current.get(), Arc::strong_count(&old)), (0, 1));
        }
    }

    #[test]
    fn a_read_never_goes_back() {
        const LAST: u32 = 50_000;
        let current = Current::new(Arc::new(0));
        std::thread::scope(|scope| {
            scope.spawn(|| (1..=LAST).for_each(|n| current.set(Arc::new(n))));
            let mut held = current.get();
            while *held < LAST {
                let visible = **current.cell().load();
                held = current.get();
                assert!(*held >= visible);
            }
        });
    }
}
