//! An HTTP client whose URLs name services.
//!
//! ureq pools connections by host, which would tie a service to its first endpoint. Instead, a
//! middleware picks an endpoint for each request, and each endpoint has an agent with its own pool.

use std::collections::HashMap;
use std::iter;
use std::net::SocketAddr;
use std::sync::{Arc, Mutex};
use std::time::Instant;

use ureq::config::{Config, ConfigBuilder};
use ureq::http::{Request, Response, Uri};
use ureq::middleware::{Middleware, MiddlewareNext};
use ureq::typestate::AgentScope;
use ureq::unversioned::resolver::{ResolvedSocketAddrs, Resolver};
use ureq::unversioned::transport::{ConnectionDetails, Connector, NextTimeout, RustlsConnector, TcpConnector};
use ureq::{Agent, Body, SendBody, Timeout};

use crate::sync::lock;
use crate::transport::CONNECT_TIMEOUT;
use crate::{Client, Endpoint, Error, ErrorKind, Result, Service, Tls, random};

impl Client {
    /// Returns an HTTP client for URLs such as `http://web/cart`, whose host is a service name.
    ///
    /// Each request goes to a [picked](Service::pick) endpoint. If that accepts no connection, the
    /// others are tried in order of priority. A request is never sent twice, and redirects are not
    /// followed. The service name stays in the `Host` header, and is the TLS server name.
    ///
    /// If the lookup fails, the result is a [`ureq::Error::Other`] that contains an [`Error`].
    pub fn http_agent(&self) -> Result<Agent> {
        self.http_agent_with(&Tls::new(), |config| config)
    }

    /// Like [`http_agent`](Self::http_agent), with TLS settings for the services, and a function
    /// that sets other options, such as timeouts.
    pub fn http_agent_with(
        &self,
        tls: &Tls,
        configure: impl Fn(ConfigBuilder<AgentScope>) -> ConfigBuilder<AgentScope>,
    ) -> Result<Agent> {
        let tls = tls.load()?;
        let defaults = || Agent::config_builder().proxy(None).max_redirects(0).tls_config(tls.clone());
        let config = configure(defaults()).build();
        if config.proxy().is_some() {
            return Err(Error::invalid("requests to services cannot use a proxy"));
        }
        let balancer = Balancer { client: self.clone(), config, pools: Mutex::default() };
        // The options of a single request start as a copy of these.
        Ok(configure(defaults().middleware(balancer)).build().new_agent())
    }
}

/// The agents for one list of endpoints. Their connections close when the list changes.
#[derive(Default)]
struct Pool {
    service: Arc<Service>,
    agents: HashMap<SocketAddr, Agent>,
}

struct Balancer {
    client: Client,
    config: Config,
    pools: Mutex<HashMap<String, Pool>>,
}

impl Balancer {
    fn agent(&self, uri: &Uri) -> Result<Agent> {
        let name = uri.host().unwrap_or_default().to_ascii_lowercase();
        if uri.port().is_some() {
            return Err(Error::invalid(format!("the URL of the service {name} cannot have a port")));
        }
        let service = self.client.lookup(&name)?;
        let Some(first) = service.pick().map(Endpoint::socket_addr) else {
            let error = Error::new(ErrorKind::Unavailable, format!("the service {name} has no endpoints"));
            return Err(Error {
                hint: "check the names of the service and the port, and the health of its instances".into(),
                ..error
            });
        };
        let mut pools = lock(&self.pools);
        let pool = pools.entry(name.clone()).or_default();
        if !Arc::ptr_eq(&pool.service, &service) {
            *pool = Pool { service: service.clone(), agents: HashMap::new() };
        }
        let agent = pool.agents.entry(first).or_insert_with(|| {
            let route = Route { name, first, service };
            Agent::with_parts(self.config.clone(), route.clone().chain(RustlsConnector::default()), route)
        });
        Ok(agent.clone())
    }
}

impl Middleware for Balancer {
    fn handle(&self, request: Request<SendBody>, _: MiddlewareNext) -> Result<Response<Body>, ureq::Error> {
        self.agent(request.uri()).map_err(|error| ureq::Error::Other(error.into()))?.run(request)
    }
}

/// Connects to one endpoint, or to the others if that fails.
#[derive(Clone, Debug)]
struct Route {
    name: String,
    first: SocketAddr,
    service: Arc<Service>,
}

impl Route {
    fn only(&self, address: SocketAddr) -> ResolvedSocketAddrs {
        let mut addresses = self.empty();
        addresses.push(address);
        addresses
    }

    /// Returns the other endpoints by priority, and in random order within a priority.
    fn others(&self) -> Vec<SocketAddr> {
        let mut others: Vec<_> = self.service.endpoints.iter().collect();
        others.sort_by_cached_key(|endpoint| (endpoint.priority, random::fraction().to_bits()));
        others.into_iter().map(Endpoint::socket_addr).filter(|address| *address != self.first).collect()
    }
}

impl Resolver for Route {
    fn resolve(&self, uri: &Uri, _: &Config, _: NextTimeout) -> Result<ResolvedSocketAddrs, ureq::Error> {
        // If the caller enables redirects, they must stay within the service.
        match uri.host() {
            Some(host) if host.eq_ignore_ascii_case(&self.name) => Ok(self.only(self.first)),
            _ => Err(ureq::Error::HostNotFound),
        }
    }
}

impl Connector for Route {
    type Out = <TcpConnector as Connector>::Out;

    fn connect(&self, details: &ConnectionDetails, _: Option<()>) -> Result<Option<Self::Out>, ureq::Error> {
        let start = Instant::now();
        let mut result = Err(ureq::Error::ConnectionFailed);
        for address in iter::once(self.first).chain(iter::once_with(|| self.others()).flatten()) {
            let left = details.timeout.after.saturating_sub(start.elapsed());
            if left.is_zero() {
                return Err(ureq::Error::Timeout(details.timeout.reason));
            }
            let attempt = ConnectionDetails {
                addrs: self.only(address),
                now: (details.current_time)(),
                timeout: NextTimeout {
                    after: left.min(CONNECT_TIMEOUT).into(),
                    reason: Timeout::Connect,
                    ..details.timeout
                },
                current_time: details.current_time.clone(),
                run_connector: details.run_connector.clone(),
                register_shutdown: details.register_shutdown.clone(),
                ..*details
            };
            result = TcpConnector::default().connect(&attempt, None::<()>);
            if result.is_ok() {
                break;
            }
        }
        result
    }
}
