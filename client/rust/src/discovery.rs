//! The endpoints of services.

use std::net::{IpAddr, SocketAddr};
use std::sync::Arc;

use serde::{Deserialize, Deserializer};
use serde_json::Value;

use crate::watch::EntryView;
use crate::wire::Selector;
use crate::{Client, Handle, Result, random};

/// The endpoints of a service, according to its failover plan.
#[derive(Clone, Debug, Default, PartialEq, Deserialize)]
#[serde(default)]
#[non_exhaustive]
pub struct Service {
    /// The endpoints, sorted by priority. The list is empty if the service is unknown. It omits
    /// instances whose address is a host name.
    #[serde(deserialize_with = "without_host_names")]
    pub endpoints: Vec<Endpoint>,
    /// The protocol of the port, such as `http`.
    pub protocol: String,
    /// Whether no instance is healthy, and these are the last known endpoints.
    pub last_known: bool,
}

fn without_host_names<'de, D: Deserializer<'de>>(from: D) -> std::result::Result<Vec<Endpoint>, D::Error> {
    let is_host_name = |entry: &Value| entry["address"].as_str().is_some_and(|a| a.parse::<IpAddr>().is_err());
    let entries = Vec::<Value>::deserialize(from)?.into_iter().filter(|entry| !is_host_name(entry));
    entries.map(|entry| Endpoint::deserialize(entry).map_err(serde::de::Error::custom)).collect()
}

/// An address of a service.
#[derive(Clone, Debug, PartialEq, Deserialize)]
#[non_exhaustive]
pub struct Endpoint {
    /// The ID of the instance.
    #[serde(default)]
    pub instance: String,
    /// The IP address.
    pub address: IpAddr,
    /// The port.
    pub port: u16,
    /// The weight with which the instance was registered.
    #[serde(default)]
    pub weight: u32,
    /// The fraction of the requests to its priority that the endpoint should receive.
    #[serde(default)]
    pub share: f64,
    /// Endpoints are used only if none with a lower number accepts a connection.
    #[serde(default)]
    pub priority: u32,
    /// The health of the instance, such as `passing`.
    #[serde(default)]
    pub health: String,
    /// The region of the instance.
    #[serde(default)]
    pub region: String,
    /// The zone of the instance.
    #[serde(default)]
    pub zone: String,
}

impl Endpoint {
    /// Returns the address and the port.
    pub fn socket_addr(&self) -> SocketAddr {
        SocketAddr::new(self.address, self.port)
    }
}

impl Service {
    /// Returns the endpoints with the lowest priority, which should receive the requests.
    pub fn preferred(&self) -> &[Endpoint] {
        self.endpoints.chunk_by(|a, b| a.priority == b.priority).next().unwrap_or_default()
    }

    /// Chooses one of the preferred endpoints at random, in proportion to its share.
    pub fn pick(&self) -> Option<&Endpoint> {
        let endpoints = self.preferred();
        let mut point = random::fraction() * endpoints.iter().map(|e| e.share).sum::<f64>();
        let chosen = endpoints.iter().find(|endpoint| {
            point -= endpoint.share;
            point < 0.0
        });
        chosen.or(endpoints.first())
    }
}

/// Selects the endpoints for [`Client::watch_service`].
#[derive(Clone, Debug, Default)]
#[must_use]
pub struct ServiceOptions {
    port: String,
    tag: String,
    zone: String,
}

impl ServiceOptions {
    /// Selects the default port of all instances.
    pub fn new() -> Self {
        Self::default()
    }

    /// Selects a named port.
    pub fn port(mut self, name: impl Into<String>) -> Self {
        self.port = name.into();
        self
    }

    /// Selects only the instances with a tag.
    pub fn tag(mut self, tag: impl Into<String>) -> Self {
        self.tag = tag.into();
        self
    }

    /// Sets the zone of this client, for zone-aware load balancing.
    pub fn zone(mut self, zone: impl Into<String>) -> Self {
        self.zone = zone.into();
        self
    }
}

impl Client {
    /// Returns the endpoints of a service. The first call for a name subscribes to it for the life
    /// of the client, and later calls read memory.
    pub fn lookup(&self, name: &str) -> Result<Arc<Service>> {
        let subscribe = || self.core().subscribe(Selector::name("service", name), EntryView::new(name, None));
        self.shared.services.read(name, subscribe, |subscription| subscription.slot.value.get())
    }

    /// Loads the endpoints of a service and keeps them current.
    pub fn watch_service(&self, name: &str, options: ServiceOptions) -> Result<Handle<Service>> {
        let ServiceOptions { port, tag, zone } = options;
        self.handle(Selector { port, tag, zone, ..Selector::name("service", name) }, EntryView::new(name, None))
    }
}

#[cfg(test)]
mod tests {
    use super::Service;

    #[test]
    fn host_names_do_not_hide_the_other_endpoints() {
        let text = r#"{"endpoints": [{"address": "db.example", "port": 1}, {"address": "10.0.0.1", "port": 2}]}"#;
        let service: Service = serde_json::from_str(text).unwrap();
        assert_eq!(service.endpoints.len(), 1);
        assert_eq!(service.pick().unwrap().socket_addr().to_string(), "10.0.0.1:2");
    }
}
