//! Lets the scenario suite in `client/scenario` control a client. It reads one JSON command per
//! line from stdin, and writes responses and events as JSON lines to stdout.

mod locks;

use std::collections::HashMap;
use std::io::{self, Write};
use std::net::SocketAddr;
use std::sync::mpsc::{Receiver, channel};
use std::time::Duration;

use base64::Engine;
use base64::engine::general_purpose::STANDARD;
use serde::de::DeserializeOwned;
use serde_json::{Value, json};
use supercluster::flags::Flags;
use supercluster::{
    Client, Error, Handle, Instance, Layered, Layers, Map, Registration, Secret, Service, ServiceOptions, Status, Tls,
};

/// The `error` of a response.
struct Failure(Value);

impl From<Error> for Failure {
    fn from(error: Error) -> Self {
        Self(json!({"kind": error.kind().as_str(), "message": error.message()}))
    }
}

fn invalid(message: impl ToString) -> Failure {
    Failure(json!({"kind": "invalid", "message": message.to_string()}))
}

fn emit(line: Value) {
    // The suite may have stopped reading, in which case stdin ends too.
    let _ = io::stdout().write_all(format!("{line}\n").as_bytes());
}

fn field<T: DeserializeOwned>(command: &Value, name: &str) -> Result<T, Failure> {
    T::deserialize(&command[name]).map_err(|e| invalid(format!("{name}: {e}")))
}

fn text<'a>(command: &'a Value, name: &str) -> &'a str {
    command[name].as_str().unwrap_or_default()
}

fn optional<'a>(command: &'a Value, name: &str) -> Option<&'a str> {
    command[name].as_str().filter(|text| !text.is_empty())
}

#[derive(Default)]
struct Driver {
    client: Option<Client>,
    readers: HashMap<String, Box<dyn Fn() -> Value>>,
    layers: HashMap<String, Layered<Value>>,
    registrations: HashMap<String, Registration>,
    locks: locks::Locks,
}

impl Driver {
    /// Returns the result, or nothing if a callback responds.
    fn run(&mut self, command: &Value) -> Result<Option<Value>, Failure> {
        if command["op"] == "connect" {
            self.client = Some(connect(command)?);
            return Ok(Some(Value::Null));
        }
        let client = self.client.clone().ok_or_else(|| invalid("not connected"))?;
        let (name, key) = (text(command, "name"), command["handle"].to_string());
        let unknown = || invalid("unknown handle");
        Ok(Some(match text(command, "op") {
            "watch" | "prefix" | "layers" | "service" | "secret" => return self.open(&client, command).map(|()| None),
            "get" => self.readers.get(&key).ok_or_else(unknown)?(),
            "origin" => {
                let path: Vec<String> = field(command, "path")?;
                let path: Vec<_> = path.iter().map(String::as_str).collect();
                json!(self.layers.get(&key).ok_or_else(unknown)?.origin(&path).map(|layer| layer.to_string()))
            }
            "flag" => flag(&client.flags()?, name, &command["context"], &command["fallback"]),
            "overrides" => client.flags()?.overrides().into(),
            "reveal" => revealed(Some(&match command["version"].as_u64() {
                Some(version) => client.get_secret_version(name, version)?,
                None if command["previous"] == true => client.get_previous_secret(name)?,
                None => client.get_secret(name)?,
            })),
            "put" => client.put(name, &command["value"])?.into(),
            "register" => {
                let address = SocketAddr::new(field(command, "address")?, field(command, "port")?);
                let mut instance = Instance::new(text(command, "service"), address).id(text(command, "instance"));
                if let Some(ttl) = command["ttl_ms"].as_u64() {
                    instance = instance.ttl(Duration::from_millis(ttl));
                }
                self.registrations.insert(key, client.register(instance)?);
                Value::Null
            }
            "close" => {
                self.readers.remove(&key);
                self.layers.remove(&key);
                self.locks.waits.remove(&key).inspect(|wait| wait.cancel());
                self.registrations.remove(&key).map(Registration::close).transpose()?;
                Value::Null
            }
            _ => self.locks.run(&client, command)?,
        }))
    }

    fn open(&mut self, client: &Client, command: &Value) -> Result<(), Failure> {
        match text(command, "op") {
            "watch" if command["type"] == "int" => self.serve(command, watch::<i64>(client, command)?, |n| json!(n)),
            "watch" => self.serve(command, watch(client, command)?, Value::clone),
            "prefix" => {
                let show: fn(&Map<Value>) -> Value =
                    if command["summary"] == true { summary } else { |map| json!(map) };
                self.serve(command, client.watch_prefix(text(command, "prefix"))?, show);
            }
            "layers" => {
                let layered = client.watch_layers(layers(command))?;
                self.serve(command, Handle::clone(&layered), Value::clone);
                self.layers.insert(command["handle"].to_string(), layered);
            }
            "secret" => {
                let watch =
                    if command["optional"] == true { Client::watch_optional_secret } else { Client::watch_secret };
                let handle = watch(client, text(command, "name"))?;
                let (mut print, responded) = printer(command);
                handle.follow(move |secret| print(revealed(secret.as_deref())));
                let _ = responded.recv();
                let read = move || {
                    let status = handle.status();
                    state(revealed(handle.get().as_deref()), status)
                };
                self.readers.insert(command["handle"].to_string(), Box::new(read));
            }
            _ => self.serve(command, client.watch_service(text(command, "name"), ServiceOptions::new())?, addresses),
        }
        Ok(())
    }

    fn serve<T: Send + Sync + 'static>(&mut self, command: &Value, handle: Handle<T>, show: fn(&T) -> Value) {
        let (mut print, responded) = printer(command);
        handle.follow(move |value| print(show(&value)));
        let _ = responded.recv();
        let read = move || loop {
            let (before, value, status) = (handle.status(), handle.get(), handle.status());
            if before.revision == status.revision {
                return state(show(&value), status);
            }
        };
        self.readers.insert(command["handle"].to_string(), Box::new(read));
    }
}

/// Returns a function that responds with the first value of a handle, and prints the later ones as
/// events. The receiver signals the response.
fn printer(command: &Value) -> (impl FnMut(Value) + use<>, Receiver<()>) {
    let (mut id, name) = (Some(command["id"].clone()), command["handle"].clone());
    let (sender, responded) = channel();
    let print = move |value| match id.take() {
        Some(id) => {
            emit(json!({"id": id, "result": value}));
            let _ = sender.send(());
        }
        None => emit(json!({"event": "change", "handle": name, "value": value})),
    };
    (print, responded)
}

fn state(value: Value, status: Status) -> Value {
    json!({
        "value": value, "revision": status.revision, "age_ms": status.age.as_millis() as u64,
        "connected": status.connected, "exists": status.exists, "from_cache": status.from_cache,
        "error": status.error.map(|error| error.kind().as_str()),
    })
}

fn revealed(secret: Option<&Secret>) -> Value {
    let Some(secret) = secret else { return Value::Null };
    let encode = |name| (name, secret.bytes(name).ok().map(|data| STANDARD.encode(data)));
    json!({"version": secret.version(), "fields": secret.names().map(encode).collect::<HashMap<_, _>>()})
}

fn connect(command: &Value) -> Result<Client, Failure> {
    let mut builder = Client::builder(field::<Vec<String>>(command, "servers")?)
        .tenant(text(command, "tenant"))
        .namespace(text(command, "namespace"))
        .on_error(|e| emit(json!({"event": "error", "kind": e.kind().as_str(), "message": e.message()})));
    if let Some(path) = optional(command, "token_file") {
        builder = builder.token_file(path);
    }
    if let Some(path) = optional(command, "ca_file") {
        builder = builder.tls(Tls::new().ca_file(path));
    }
    if let Some(path) = optional(command, "cache_file") {
        builder = builder.cache_file(path);
    }
    Ok(builder.build()?)
}

fn watch<T: DeserializeOwned + Send + Sync + 'static>(client: &Client, command: &Value) -> Result<Handle<T>, Failure> {
    Ok(match command.get("default") {
        Some(_) => client.watch_or(text(command, "name"), field(command, "default")?)?,
        None => client.watch(text(command, "name"))?,
    })
}

fn layers(command: &Value) -> Layers {
    let mut layers = Layers::new();
    if !command["defaults"].is_null() {
        layers = layers.defaults(&command["defaults"]);
    }
    if let Some(name) = optional(command, "shared") {
        layers = layers.shared(name);
    }
    if let Some(name) = optional(command, "service") {
        layers = layers.service(name);
    }
    if let Some(name) = optional(command, "region") {
        layers = layers.region(name);
    }
    layers
}

fn summary(map: &Map<Value>) -> Value {
    json!({"count": map.len(), "sum": map.iter().filter_map(|(_, value)| value.as_i64()).sum::<i64>()})
}

fn addresses(service: &Service) -> Value {
    let mut list: Vec<_> = service.preferred().iter().map(|e| e.socket_addr().to_string()).collect();
    list.sort();
    json!(list)
}

fn flag(flags: &Flags, name: &str, context: &Value, fallback: &Value) -> Value {
    macro_rules! details {
        ($fallback:expr) => {{
            let details = flags.details(name, context, $fallback);
            json!({"value": details.value, "variant": details.variant, "reason": details.reason.to_string()})
        }};
    }
    match fallback.clone() {
        Value::Bool(fallback) => details!(fallback),
        Value::String(fallback) => details!(fallback),
        Value::Number(n) if n.is_i64() => details!(n.as_i64().unwrap_or_default()),
        Value::Number(n) => details!(n.as_f64().unwrap_or_default()),
        Value::Object(fallback) => details!(fallback),
        Value::Array(fallback) => details!(fallback),
        Value::Null => details!(Value::Null),
    }
}

fn main() -> Result<(), Box<dyn std::error::Error>> {
    let mut driver = Driver::default();
    for line in io::stdin().lines() {
        let command: Value = serde_json::from_str(&line?)?;
        match driver.run(&command) {
            Ok(Some(result)) => emit(json!({"id": command["id"], "result": result})),
            Ok(None) => {}
            Err(Failure(error)) => emit(json!({"id": command["id"], "error": error})),
        }
    }
    if let Some(Err(error)) = driver.client.as_ref().map(Client::close) {
        eprintln!("cannot close the client: {error}");
    }
    Ok(())
}
