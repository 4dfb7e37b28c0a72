#![doc = include_str!("../README.md")]
#![forbid(unsafe_code)]
#![warn(missing_docs)]

mod budget;
mod builder;
mod cache;
mod callback;
mod claim;
mod client;
mod config;
mod connections;
mod current;
mod decode;
mod detour;
mod discovery;
mod error;
mod fence;
pub mod flags;
mod handle;
mod http;
mod keys;
mod layers;
mod lease;
mod lock;
mod lock_watch;
mod map;
mod persist;
mod random;
mod regions;
mod register;
mod secret;
mod stream;
mod subscriptions;
mod sync;
mod target;
mod tls;
mod token;
mod transport;
mod watch;
mod wire;

pub use builder::Builder;
pub use callback::Callback;
pub use claim::{Cancel, LockRequest};
pub use client::Client;
pub use config::{Entry, Expect, Format};
pub use discovery::{Endpoint, Service, ServiceOptions};
pub use error::{Error, ErrorKind, Result};
pub use fence::Fence;
pub use handle::{Guard, Handle, Reader, Status};
pub use keys::{KeyOptions, KeyValue};
pub use layers::{Layer, Layered, Layers};
pub use lease::Lease;
pub use lock::{Leadership, Lock};
pub use lock_watch::{Holder, Observer};
pub use map::Map;
pub use register::{Instance, Registration};
pub use secret::{Secret, SecretHandle};
pub use tls::Tls;
/// The HTTP client that [`Client::http_agent`] configures.
pub use ureq;
