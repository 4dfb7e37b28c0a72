//! Tests of the public API. They form one binary, which is quicker to build and shares its servers.

mod cache;
mod callbacks;
mod calls;
mod discovery;
mod fake;
mod flags;
mod layers;
mod leases;
mod secrets;
mod security;
mod server;
mod stale;
mod stream;
mod watch;

use std::sync::mpsc::{Receiver, channel};
use std::thread::sleep;
use std::time::{Duration, Instant};

use supercluster::{Builder, Client, Error, ErrorKind, Handle};

/// The limit of every wait. Only a failing test reaches it.
const PATIENCE: Duration = Duration::from_secs(60);

#[track_caller]
fn eventually(condition: impl Fn() -> bool) {
    let start = Instant::now();
    while !condition() {
        assert!(start.elapsed() < PATIENCE, "the condition never became true");
        sleep(Duration::from_millis(5));
    }
}

#[track_caller]
fn next<T>(receiver: &Receiver<T>) -> T {
    receiver.recv_timeout(PATIENCE).expect("nothing arrived")
}

#[track_caller]
fn kind<T>(result: supercluster::Result<T>) -> ErrorKind {
    result.err().expect("the call succeeded").kind()
}

/// Builds a client, and returns it with its background errors.
fn with_errors(builder: Builder) -> (Client, Receiver<Error>) {
    let (sender, errors) = channel();
    (builder.on_error(move |error| drop(sender.send(error))).build().unwrap(), errors)
}

/// Returns the values that a callback of the handle receives.
fn changes<T: Clone + Send + Sync + 'static>(handle: &Handle<T>) -> Receiver<T> {
    let (sender, values) = channel();
    handle.on_change(move |value| drop(sender.send(T::clone(&value))));
    values
}

fn error_of<T: Send + Sync + 'static>(handle: &Handle<T>) -> Option<ErrorKind> {
    handle.status().error.map(|error| error.kind())
}

/// A xorshift generator for property tests.
struct Random(u64);

impl Random {
    fn below(&mut self, limit: u64) -> u64 {
        self.0 ^= self.0 << 13;
        self.0 ^= self.0 >> 7;
        self.0 ^= self.0 << 17;
        self.0 % limit
    }
}

#[test]
fn handles_can_be_shared_between_threads() {
    fn check<T: Send + Sync + Clone>() {}
    struct NotClone;
    check::<Client>();
    check::<Handle<NotClone>>();
    check::<supercluster::Layered<NotClone>>();
    check::<supercluster::flags::Flags>();
    check::<supercluster::SecretHandle>();
    check::<Error>();
}
