//! Feature flags, which are evaluated in process.
//!
//! A context is a JSON object, such as `json!({"targetingKey": "user-7", "plan": "pro"})`.

mod condition;
mod definition;
mod version;

use std::fmt;
use std::sync::Arc;

use serde::de::DeserializeOwned;
use serde_json::Value;

pub use self::definition::{Definition, Selection};
use crate::watch::PrefixView;
use crate::wire::Selector;
use crate::{Callback, Client, Handle, Map, Result, Status};

/// Why an evaluation has its value. It is displayed as in OpenFeature, such as `TARGETING_MATCH`.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash)]
#[non_exhaustive]
pub enum Reason {
    /// The flag has no rules.
    Static,
    /// The flag is disabled.
    Disabled,
    /// No rule matches.
    Default,
    /// A rule with a variant matches.
    TargetingMatch,
    /// A rule with a split matches.
    Split,
    /// The value is the caller's fallback.
    Error(ErrorCode),
}

/// Why an evaluation returned the caller's fallback.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash)]
#[non_exhaustive]
pub enum ErrorCode {
    /// The flag does not exist.
    FlagNotFound,
    /// The variant does not have the type of the fallback.
    TypeMismatch,
}

impl fmt::Display for Reason {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(match self {
            Self::Static => "STATIC",
            Self::Disabled => "DISABLED",
            Self::Default => "DEFAULT",
            Self::TargetingMatch => "TARGETING_MATCH",
            Self::Split => "SPLIT",
            Self::Error(_) => "ERROR",
        })
    }
}

impl fmt::Display for ErrorCode {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(match self {
            Self::FlagNotFound => "FLAG_NOT_FOUND",
            Self::TypeMismatch => "TYPE_MISMATCH",
        })
    }
}

/// The value of a flag, and how it was chosen.
#[derive(Clone, Debug, PartialEq)]
#[non_exhaustive]
pub struct Details<T> {
    /// The value of the variant, or the fallback.
    pub value: T,
    /// The name of the variant, unless the value is the fallback.
    pub variant: Option<String>,
    /// Why the flag has this value.
    pub reason: Reason,
    /// The name of the rule that matched, if it has one.
    pub rule: Option<String>,
}

/// The flags of a namespace. Evaluation never fails, takes no lock and does no I/O.
#[derive(Clone, Debug)]
pub struct Flags(Handle<Map<Definition>>);

impl Client {
    /// Returns all flags of the namespace. The first call subscribes to them for the life of the
    /// client, and later calls read memory.
    pub fn flags(&self) -> Result<Flags> {
        self.flags_with_prefix("")
    }

    /// Like [`flags`](Self::flags), but only for the flags whose names start with `prefix`.
    pub fn flags_with_prefix(&self, prefix: &str) -> Result<Flags> {
        let subscribe = || self.core().subscribe(Selector::prefix("flag", prefix), PrefixView::new());
        self.shared.flags.read(prefix, subscribe, |subscription| Flags(Handle::new(subscription.clone(), self)))
    }
}

impl Flags {
    /// Returns the value of a flag without a context. See [`evaluate`](Self::evaluate).
    pub fn get<T: DeserializeOwned>(&self, name: &str, fallback: T) -> T {
        self.evaluate(name, &Value::Null, fallback)
    }

    /// Returns the value of a flag for a context, or `fallback` if the flag does not exist or its
    /// value is not a `T`.
    pub fn evaluate<T: DeserializeOwned>(&self, name: &str, context: &Value, fallback: T) -> T {
        let flags = self.0.load();
        flags.get(name).and_then(|flag| T::deserialize(flag.evaluate(context).value).ok()).unwrap_or(fallback)
    }

    /// Like [`evaluate`](Self::evaluate), but also returns the variant and the reason.
    pub fn details<T: DeserializeOwned>(&self, name: &str, context: &Value, fallback: T) -> Details<T> {
        let failed = |code| Details { value: fallback, variant: None, reason: Reason::Error(code), rule: None };
        let flags = self.0.load();
        let Some(Selection { value, variant, reason, rule }) = flags.get(name).map(|flag| flag.evaluate(context))
        else {
            return failed(ErrorCode::FlagNotFound);
        };
        match T::deserialize(value) {
            Ok(value) => Details { value, variant: Some(variant.into()), reason, rule: rule.map(Into::into) },
            Err(_) => failed(ErrorCode::TypeMismatch),
        }
    }

    /// Returns the current definitions, to list flags or to evaluate several at one revision.
    pub fn definitions(&self) -> Arc<Map<Definition>> {
        self.0.get()
    }

    /// Returns the age of the definitions and the state of the connection.
    pub fn status(&self) -> Status {
        self.0.status()
    }

    /// Returns the sorted names of the flags for which the region serves a temporary override.
    pub fn overrides(&self) -> Vec<String> {
        self.0.overrides()
    }

    /// Calls `callback` after each change of a flag, like [`Handle::on_change`], until it is
    /// canceled or the client closes.
    pub fn on_change(&self, callback: impl FnMut(Arc<Map<Definition>>) + Send + 'static) -> Callback {
        self.0.on_change(callback)
    }
}
