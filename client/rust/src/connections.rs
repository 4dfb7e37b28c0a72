//! The HTTP connections to the servers, which follow changes of the TLS files.

use std::sync::Mutex;
use std::time::SystemTime;

use ureq::Agent;
use ureq::config::Config;
use ureq::http::Uri;
use ureq::unversioned::resolver::{DefaultResolver, ResolvedSocketAddrs, Resolver};
use ureq::unversioned::transport::{DefaultConnector, NextTimeout};

use crate::sync::lock;
use crate::{Result, Tls};

pub(crate) struct Connections {
    tls: Option<Tls>,
    state: Mutex<State>,
}

struct State {
    agent: Agent,
    /// The modification times of the files that the agent uses.
    modified: Vec<Option<SystemTime>>,
    closed: bool,
}

impl Connections {
    pub fn new(tls: Option<Tls>) -> Result<Self> {
        let modified = tls.as_ref().map(Tls::modified).unwrap_or_default();
        let agent = agent(config(tls.as_ref())?);
        Ok(Self { tls, state: Mutex::new(State { agent, modified, closed: false }) })
    }

    /// Returns the agent that calls share.
    pub fn shared(&self) -> Agent {
        let modified = self.tls.as_ref().map(Tls::modified).unwrap_or_default();
        let mut state = lock(&self.state);
        if modified != state.modified && !state.closed {
            // During a rotation, the certificate and the key may not match yet.
            match config(self.tls.as_ref()) {
                Ok(config) => (state.agent, state.modified) = (agent(config), modified),
                Err(error) => log::warn!(target: "supercluster", "using the previous TLS files: {error}"),
            }
        }
        state.agent.clone()
    }

    /// Returns an agent with its own connections, which can be shut down separately.
    pub fn separate(&self) -> Agent {
        agent(self.shared().config().clone())
    }

    /// Interrupts the requests of the shared agent, and fails later ones.
    pub fn close(&self) {
        let mut state = lock(&self.state);
        state.closed = true;
        state.agent.clone().shutdown();
    }
}

fn config(tls: Option<&Tls>) -> Result<Config> {
    let config = Agent::config_builder()
        .http_status_as_error(false)
        .max_redirects(0)
        .proxy(None)
        .user_agent(concat!("supercluster-rust/", env!("CARGO_PKG_VERSION")));
    Ok(match tls {
        Some(tls) => config.tls_config(tls.load()?).build(),
        None => config.build(),
    })
}

fn agent(config: Config) -> Agent {
    Agent::with_parts(config, DefaultConnector::new(), Addresses)
}

/// Resolves IP addresses directly. The default resolver starts a thread for every request.
#[derive(Debug)]
struct Addresses;

impl Resolver for Addresses {
    fn resolve(&self, uri: &Uri, config: &Config, timeout: NextTimeout) -> Result<ResolvedSocketAddrs, ureq::Error> {
        let Some(address) = uri.authority().and_then(|authority| authority.as_str().parse().ok()) else {
            // No request was sent, which the I/O error of a failed lookup does not show.
            let resolved = DefaultResolver::default().resolve(uri, config, timeout);
            return resolved.map_err(|_| ureq::Error::HostNotFound);
        };
        let mut addresses = self.empty();
        addresses.push(address);
        Ok(addresses)
    }
}
