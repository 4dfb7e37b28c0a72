//! The error type of the crate.

use std::fmt;

/// The result of a fallible call.
pub type Result<T, E = Error> = std::result::Result<T, E>;

macro_rules! kinds {
    ($($(#[$doc:meta])* $kind:ident = $name:literal,)*) => {
        /// The category of an [`Error`]. Programs should check the kind, not the message.
        #[derive(Clone, Copy, Debug, PartialEq, Eq, Hash)]
        #[non_exhaustive]
        pub enum ErrorKind { $($(#[$doc])* $kind,)* }

        impl ErrorKind {
            /// Returns the name that the API uses, such as `not-found`.
            pub fn as_str(self) -> &'static str {
                match self { $(Self::$kind => $name,)* }
            }

            pub(crate) fn parse(name: &str) -> Self {
                match name { $($name => Self::$kind,)* _ => Self::Unknown }
            }
        }
    };
}

kinds! {
    /// A bug in the server or in this library, or a response that cannot be parsed.
    Internal = "internal",
    /// The request or an option is invalid.
    Invalid = "invalid",
    /// The server cannot identify the caller, or the TLS handshake failed.
    Unauthenticated = "unauthenticated",
    /// The caller lacks a permission.
    Denied = "denied",
    /// The resource does not exist.
    NotFound = "not-found",
    /// The resource already exists.
    Exists = "exists",
    /// The record is not at the expected revision, or it is in use.
    Conflict = "conflict",
    /// The requested revision has been compacted.
    Compacted = "compacted",
    /// The requested revision does not exist yet.
    FutureRevision = "future-revision",
    /// A name, value or message exceeds its size limit.
    TooLarge = "too-large",
    /// A quota or another limit is exhausted.
    Exhausted = "exhausted",
    /// The server has too many requests. Nothing was changed.
    Busy = "busy",
    /// No server is reachable, or the region has no leader. Nothing was changed.
    Unavailable = "unavailable",
    /// The write may or may not have been applied.
    OutcomeUnknown = "outcome-unknown",
    /// The region cannot tell whether an earlier attempt was applied.
    IdempotencyExpired = "idempotency-expired",
    /// The server does not support the operation.
    Unsupported = "unsupported",
    /// Data on the server failed an integrity check.
    Corrupt = "corrupt",
    /// The request was canceled.
    Canceled = "canceled",
    /// The server's timeout, or the time to wait for a lock, expired. Nothing was changed.
    Deadline = "deadline",
    /// The client did not keep up with the stream.
    SlowConsumer = "slow-consumer",
    /// Another region is the home of the record.
    NotHome = "not-home",
    /// The server cannot decrypt secrets, and no other server could serve the request.
    Sealed = "sealed",
    /// A value does not have the requested type.
    Decode = "decode",
    /// A callback panicked.
    Callback = "callback",
    /// The cache file cannot be read or written.
    Cache = "cache",
    /// The program can no longer rely on a lease or a lock.
    Lost = "lost",
    /// The client or the handle is closed.
    Closed = "closed",
    /// A kind that a later server release added.
    Unknown = "unknown",
}

impl ErrorKind {
    /// Reports whether the same request can succeed later or on another server.
    pub fn is_retryable(self) -> bool {
        matches!(self, Self::Busy | Self::Unavailable | Self::OutcomeUnknown | Self::SlowConsumer | Self::Sealed)
    }
}

impl fmt::Display for ErrorKind {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(self.as_str())
    }
}

/// An error from a server or from this library. It never contains a token.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Error {
    pub(crate) kind: ErrorKind,
    pub(crate) message: String,
    pub(crate) hint: String,
    pub(crate) field: String,
}

impl Error {
    pub(crate) fn new(kind: ErrorKind, message: impl Into<String>) -> Self {
        Self { kind, message: message.into(), hint: String::new(), field: String::new() }
    }

    pub(crate) fn invalid(message: impl Into<String>) -> Self {
        Self::new(ErrorKind::Invalid, message)
    }

    pub(crate) fn closed() -> Self {
        Self::new(ErrorKind::Closed, "the client is closed")
    }

    /// Returns the category of the error.
    pub fn kind(&self) -> ErrorKind {
        self.kind
    }

    /// Returns what went wrong.
    pub fn message(&self) -> &str {
        &self.message
    }

    /// Returns the fix that the server suggests.
    pub fn hint(&self) -> Option<&str> {
        Some(self.hint.as_str()).filter(|hint| !hint.is_empty())
    }

    /// Returns the path of the field that the server rejected, such as `instance.address`.
    pub fn field(&self) -> Option<&str> {
        Some(self.field.as_str()).filter(|field| !field.is_empty())
    }
}

impl fmt::Display for Error {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{}: {}", self.kind, self.message)?;
        self.hint().map_or(Ok(()), |hint| write!(f, " ({hint})"))
    }
}

impl std::error::Error for Error {}
