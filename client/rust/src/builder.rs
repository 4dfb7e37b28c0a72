//! The options of a client.

use std::fmt;
use std::path::PathBuf;
use std::sync::Arc;
use std::time::Duration;

use crate::cache::Cache;
use crate::callback::{Function, Queue};
use crate::detour::Detour;
use crate::subscriptions::Core;
use crate::sync::{Monitor, spawn};
use crate::token::Token;
use crate::transport::Transport;
use crate::{Client, Error, Result, Tls};

/// Configures a [`Client`]. Start with [`Client::builder`].
#[must_use]
pub struct Builder {
    servers: Vec<String>,
    tenant: String,
    namespace: String,
    tls: Option<Tls>,
    tokens: Vec<Token>,
    timeout: Duration,
    cache_file: Option<PathBuf>,
    on_error: Function<Error>,
}

impl Builder {
    pub(crate) fn new(servers: Vec<String>) -> Self {
        Self {
            servers,
            tenant: String::new(),
            namespace: String::new(),
            tls: None,
            tokens: Vec::new(),
            timeout: Duration::from_secs(10),
            cache_file: None,
            on_error: Box::new(|error| log::warn!(target: "supercluster", "{error}")),
        }
    }

    /// Sets the tenant. The default is `default`.
    pub fn tenant(mut self, tenant: impl Into<String>) -> Self {
        self.tenant = tenant.into();
        self
    }

    /// Sets the namespace. The default is `default`.
    pub fn namespace(mut self, namespace: impl Into<String>) -> Self {
        self.namespace = namespace.into();
        self
    }

    /// Sets the CA and the client certificate. All servers must have `https` URLs.
    pub fn tls(mut self, tls: Tls) -> Self {
        self.tls = Some(tls);
        self
    }

    /// Sends a fixed token. Without TLS, a token is sent only to loopback addresses.
    pub fn token(mut self, token: impl Into<String>) -> Self {
        self.tokens.push(Token::Fixed(token.into()));
        self
    }

    /// Reads the token from a file for each request, so that it can be rotated.
    pub fn token_file(mut self, path: impl Into<PathBuf>) -> Self {
        self.tokens.push(Token::File(path.into()));
        self
    }

    /// Calls a function for the token of each request, possibly from several threads at once.
    pub fn token_fn<E: fmt::Display>(
        mut self,
        function: impl Fn() -> Result<String, E> + Send + Sync + 'static,
    ) -> Self {
        self.tokens.push(Token::Function(Box::new(move || function().map_err(|e| e.to_string()))));
        self
    }

    /// Limits each call, including its retries, and the first load of a handle. The default is 10 s.
    pub fn timeout(mut self, timeout: Duration) -> Self {
        self.timeout = timeout;
        self
    }

    /// Keeps the last values in a file, so that the program can start while every server is down.
    pub fn cache_file(mut self, path: impl Into<PathBuf>) -> Self {
        self.cache_file = Some(path.into());
        self
    }

    /// Receives background errors, on a background thread. An error that repeats is reported once.
    /// By default, errors are logged as warnings with the `log` crate.
    pub fn on_error(mut self, hook: impl FnMut(Error) + Send + 'static) -> Self {
        self.on_error = Box::new(hook);
        self
    }

    /// Checks the options and creates the client. It does not connect yet.
    pub fn build(mut self) -> Result<Client> {
        if self.tokens.len() > 1 {
            return Err(Error::invalid("set only one of token, token_file and token_fn"));
        }
        if let Some(token @ Token::Fixed(_)) = self.tokens.first() {
            token.read()?;
        }
        if !(Duration::from_millis(1)..=Duration::from_secs(24 * 3600)).contains(&self.timeout) {
            return Err(Error::invalid("the timeout must be between 1ms and 24h"));
        }
        let [tenant, namespace] =
            [self.tenant, self.namespace].map(|name| if name.is_empty() { "default".into() } else { name });
        let detour = Detour::new(format!("{tenant}/{namespace}"));
        let transport = Arc::new(Transport::new(&self.servers, self.tls, self.tokens.pop(), self.timeout, detour)?);
        let reporter = Queue::new(self.on_error, None);
        let path = self.cache_file.map(std::path::absolute).transpose();
        let path = path.map_err(|e| Error::invalid(format!("invalid path of the cache file: {e}")))?;
        let cache = path.and_then(|path| Cache::open(path, &tenant, &namespace, &reporter));
        let core = Arc::new(Core { tenant, namespace, transport, reporter, cache, state: Monitor::default() });
        if core.cache.is_some() {
            let core = core.clone();
            spawn("cache", move || core.cache.iter().for_each(|cache| cache.run(&core)))?;
        }
        Ok(Client::from_core(core))
    }
}

impl fmt::Debug for Builder {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("Builder").finish_non_exhaustive()
    }
}
