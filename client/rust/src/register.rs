//! Registers an instance and keeps it alive with heartbeats.

use std::collections::BTreeMap;
use std::fmt;
use std::net::SocketAddr;
use std::sync::{Arc, Mutex};
use std::time::{Duration, Instant};

use serde::de::IgnoredAny;
use serde::{Deserialize, Serialize};
use serde_json::{Value, json};
use ureq::http::Method;

use crate::subscriptions::Core;
use crate::sync::{Monitor, lock, spawn};
use crate::transport::{Call, escape};
use crate::wire::is_default;
use crate::{Client, Error, ErrorKind, Result, random};

/// An instance for [`Client::register`].
#[derive(Clone, Debug, Serialize)]
#[must_use]
pub struct Instance {
    service: String,
    #[serde(skip_serializing_if = "is_default")]
    id: String,
    address: String,
    port: u16,
    ports: BTreeMap<String, u16>,
    zone: String,
    weight: u16,
    tags: Vec<String>,
    metadata: BTreeMap<String, String>,
    #[serde(skip_serializing_if = "is_default")]
    deregister_after: String,
    #[serde(skip_serializing_if = "is_default")]
    sidecar_port: u16,
    #[serde(skip_serializing_if = "is_default")]
    proxyless: bool,
    #[serde(skip)]
    ttl: Duration,
}

pub(crate) fn seconds(duration: Duration) -> String {
    format!("{}.{:09}s", duration.as_secs(), duration.subsec_nanos())
}

impl Instance {
    /// Describes an instance of a service, with the address at which others can reach it.
    pub fn new(service: impl Into<String>, address: SocketAddr) -> Self {
        Self {
            service: service.into(),
            id: String::new(),
            address: address.ip().to_string(),
            port: address.port(),
            ports: BTreeMap::new(),
            zone: String::new(),
            weight: 100,
            tags: Vec::new(),
            metadata: BTreeMap::new(),
            deregister_after: String::new(),
            sidecar_port: 0,
            proxyless: false,
            ttl: Duration::from_secs(15),
        }
    }

    /// Sets the ID, which is unique within the service. Registrations with the same ID share one
    /// instance, which each of them removes when it ends. The default is `ADDRESS-PORT-RANDOM`.
    pub fn id(mut self, id: impl Into<String>) -> Self {
        self.id = id.into();
        self
    }

    /// Adds a named port.
    pub fn port(mut self, name: impl Into<String>, port: u16) -> Self {
        self.ports.insert(name.into(), port);
        self
    }

    /// Sets the availability zone.
    pub fn zone(mut self, zone: impl Into<String>) -> Self {
        self.zone = zone.into();
        self
    }

    /// Sets the load balancing weight, which cannot be 0. The default is 100.
    pub fn weight(mut self, weight: u16) -> Self {
        self.weight = weight;
        self
    }

    /// Adds a tag.
    pub fn tag(mut self, tag: impl Into<String>) -> Self {
        self.tags.push(tag.into());
        self
    }

    /// Adds a pair to the metadata.
    pub fn metadata(mut self, key: impl Into<String>, value: impl Into<String>) -> Self {
        self.metadata.insert(key.into(), value.into());
        self
    }

    /// Sets the port on which the instance's sidecar accepts calls from the mesh.
    pub fn sidecar_port(mut self, port: u16) -> Self {
        self.sidecar_port = port;
        self
    }

    /// Marks the instance as an xDS-enabled gRPC server that terminates mutual TLS itself.
    pub fn proxyless(mut self) -> Self {
        self.proxyless = true;
        self
    }

    /// Sets the time without a heartbeat after which the instance is critical. The default is 15 s.
    pub fn ttl(mut self, ttl: Duration) -> Self {
        self.ttl = ttl;
        self
    }

    /// Lets the region remove the instance once it has been critical for this long, for example
    /// after a crash. The default is one minute, or never if the instance has an [`id`](Self::id).
    pub fn deregister_after(mut self, duration: Duration) -> Self {
        self.deregister_after = seconds(duration);
        self
    }
}

/// A registered instance. Dropping it deregisters the instance, which blocks like a call.
#[must_use = "dropping a registration deregisters the instance"]
pub struct Registration {
    heartbeat: Arc<Heartbeat>,
    client: Client,
}

impl Registration {
    /// Returns the ID of the instance.
    pub fn id(&self) -> &str {
        &self.heartbeat.id
    }

    /// Deregisters the instance. Unlike a drop, it returns the error instead of reporting it.
    pub fn close(self) -> Result<()> {
        self.heartbeat.stop()
    }
}

impl Drop for Registration {
    fn drop(&mut self) {
        if let Err(error) = self.heartbeat.stop() {
            self.client.core().reporter.push(error);
        }
        if let Some(all) = &mut *lock(&self.client.shared.registrations) {
            all.retain(|other| !Arc::ptr_eq(other, &self.heartbeat));
        }
    }
}

impl fmt::Debug for Registration {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("Registration").field("id", &self.id()).finish_non_exhaustive()
    }
}

impl Client {
    /// Registers an instance with a TTL check, and sends a heartbeat after each third of the TTL.
    ///
    /// If the region no longer knows the instance, the client registers it again. Closing or
    /// dropping the result deregisters it, and so does closing the client.
    pub fn register(&self, mut instance: Instance) -> Result<Registration> {
        if instance.ttl < Duration::from_secs(1) || instance.weight == 0 {
            return Err(Error::invalid("the TTL must be at least 1s, and the weight at least 1"));
        }
        if instance.id.is_empty() {
            // During a restart, two processes have the same address, and each must remove only its own instance.
            let host = instance.address.replace(':', "-");
            instance.id = format!("{}-{}-{}", host.trim_start_matches('-'), instance.port, &random::id()?[..8]);
            if instance.deregister_after.is_empty() {
                instance.deregister_after = seconds(Duration::from_secs(60));
            }
        }
        let core = self.core().clone();
        let id = put_instance(&core, &instance)?;
        let heartbeat = Heartbeat { core, instance, id, stopped: Monitor::default(), writing: Mutex::new(()) };
        let heartbeat = Arc::new(heartbeat);
        let registration = Registration { heartbeat: heartbeat.clone(), client: self.clone() };
        lock(&self.shared.registrations).as_mut().ok_or_else(Error::closed)?.push(heartbeat.clone());
        match heartbeat.beat() {
            Err(error) if !error.kind.is_retryable() => return Err(error),
            first => spawn("heartbeat", move || heartbeat.run(first))?,
        };
        Ok(registration)
    }
}

/// Registers an instance and returns its ID.
fn put_instance(core: &Core, instance: &Instance) -> Result<String> {
    let mut fields = json!(instance);
    fields["tenant"] = json!(core.tenant);
    fields["namespace"] = json!(core.namespace);
    fields["checks"] = json!([{"type": "CHECK_TYPE_TTL", "ttl": seconds(instance.ttl)}]);
    let body = json!({"instance": fields, "options": {"request_id": random::id()?}});
    let reply: Value = core.transport.call(&Call::new(Method::POST, "instances", Some(body)))?;
    let id = reply["instance"]["id"].as_str().map(str::to_owned);
    id.ok_or_else(|| Error::new(ErrorKind::Internal, "the response has no instance ID"))
}

pub(crate) struct Heartbeat {
    core: Arc<Core>,
    instance: Instance,
    id: String,
    stopped: Monitor<bool>,
    /// Keeps a new registration from overtaking the deregistration.
    writing: Mutex<()>,
}

impl Heartbeat {
    fn run(&self, first: Result<()>) {
        let interval = self.instance.ttl / 3;
        let (mut result, mut reported, mut sent) = (first, Ok(()), Instant::now());
        while !*self.stopped.lock() {
            if let Err(error) = &result
                && result != reported
            {
                self.core.reporter.push(error.clone());
            }
            if *self.stopped.wait(interval.saturating_sub(sent.elapsed()), |stopped| *stopped) {
                return;
            }
            (reported, sent) = (result, Instant::now());
            result = self.beat();
        }
    }

    fn beat(&self) -> Result<()> {
        if self.send()? {
            return Ok(());
        }
        let writing = lock(&self.writing);
        if *self.stopped.lock() {
            return Ok(());
        }
        put_instance(&self.core, &self.instance)?;
        drop(writing);
        self.send().map(drop)
    }

    /// Sends one heartbeat, and reports whether the region knows the instance.
    fn send(&self) -> Result<bool> {
        #[derive(Deserialize)]
        struct Reply {
            #[serde(default)]
            unknown: Vec<u32>,
        }
        let Core { tenant, namespace, transport, .. } = &*self.core;
        let target =
            json!({"tenant": tenant, "namespace": namespace, "service": self.instance.service, "instance": self.id});
        let call = Call { write: false, ..Call::new(Method::POST, "heartbeat", Some(json!({"targets": [target]}))) };
        let reply: Reply = transport.call_within(&call, transport.timeout.min(self.instance.ttl * 2 / 3))?;
        Ok(reply.unknown.is_empty())
    }

    /// Ends the heartbeats and deregisters the instance. Later calls do nothing.
    pub fn stop(&self) -> Result<()> {
        let _writing = lock(&self.writing);
        if self.stopped.update(|stopped| std::mem::replace(stopped, true)) {
            return Ok(());
        }
        let (service, id, scope) = (escape(&self.instance.service), escape(&self.id), self.core.scope());
        let path = format!("services/{service}/instances/{id}?{scope}&options.request_id={}", random::id()?);
        match self.core.transport.call::<IgnoredAny>(&Call::new(Method::DELETE, path, None)) {
            Err(error) if error.kind != ErrorKind::NotFound => Err(error),
            _ => Ok(()),
        }
    }
}
