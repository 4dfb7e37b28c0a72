//! Which servers belong to the client's own region, and the order in which a call tries them.

use std::net::ToSocketAddrs;
use std::sync::{Arc, Mutex, OnceLock};
use std::time::Duration;

use ureq::http::Uri;

use crate::sync::{lock, spawn};
use crate::transport::{CONNECT_TIMEOUT, Transport};
use crate::{Error, Result};

pub(crate) const HEADER: &str = "x-failover";
const PROBE_INTERVAL: Duration = Duration::from_secs(1);

/// Separates an entry of a server list, `[REGION=]URL`.
pub(crate) fn split(entry: &str) -> (&str, &str) {
    let valid = |name: &str| !name.is_empty() && name.bytes().all(|b| matches!(b, b'a'..=b'z' | b'0'..=b'9' | b'-'));
    entry.split_once('=').filter(|(name, _)| valid(name)).unwrap_or(("", entry))
}

#[derive(Clone, Copy, PartialEq)]
enum Verdict {
    Pending,
    Own,
    Other,
    Unknown,
}

/// Servers are indexes into the list of the transport. A federated call is one that may fail over.
pub(crate) struct Regions {
    state: Mutex<State>,
    resolved: Vec<OnceLock<String>>,
}

#[derive(Default)]
struct State {
    /// The name of the client's region. It is empty until a server has confirmed it.
    own: String,
    verdicts: Vec<Verdict>,
    current: usize,
    /// The last server of the own region that answered.
    anchor: usize,
    /// The server of another region that gets the federated calls.
    away: Option<usize>,
    probing: bool,
}

impl State {
    fn foreign(&self, server: usize) -> bool {
        matches!(self.verdicts[server], Verdict::Other | Verdict::Unknown)
    }

    /// Skips other regions. The first server is always tried, so that it can explain a wrong region name.
    fn regional(&self, from: usize) -> usize {
        (from..self.verdicts.len()).find(|&i| i == 0 || self.verdicts[i] != Verdict::Other).unwrap_or(0)
    }
}

impl Regions {
    /// `entries` must not be empty.
    pub fn new(entries: &[String]) -> Result<Self> {
        let own = split(&entries[0]).0;
        let verdict =
            |entry: &String| if ["", own].contains(&split(entry).0) { Verdict::Pending } else { Verdict::Other };
        let verdicts: Vec<_> = entries.iter().map(verdict).collect();
        if own.is_empty() && verdicts.contains(&Verdict::Other) {
            return Err(Error::invalid("if any server names its region, the first must too: REGION=URL"));
        }
        let state = Mutex::new(State { own: own.into(), verdicts, ..State::default() });
        Ok(Self { state, resolved: vec![OnceLock::new(); entries.len()] })
    }

    /// Returns what a server needs to decide whether the client belongs to its region.
    pub fn header(&self, urls: &[String], server: usize) -> Option<String> {
        let state = lock(&self.state);
        if state.verdicts[server] == Verdict::Own {
            return None;
        }
        if !state.own.is_empty() {
            return Some(format!("region {}", state.own));
        }
        drop(state);
        if server == 0 {
            return (urls.len() > 1).then(|| "first".into());
        }
        let [first, this] = [0, server].map(|i| self.resolved[i].get_or_init(|| addresses(&urls[i])));
        Some(format!("servers {first} {this}"))
    }

    /// Records the verdict in a response.
    pub fn note(&self, server: usize, header: &str) {
        let Some((verdict, name)) = header.split_once(' ') else { return };
        let mut state = lock(&self.state);
        state.verdicts[server] = match verdict {
            "own" => Verdict::Own,
            "other" => Verdict::Other,
            _ => Verdict::Unknown,
        };
        if verdict == "own" && state.own.is_empty() {
            state.own = name.into();
        }
    }

    /// Whether a server is known to be in another region.
    pub fn several(&self) -> bool {
        lock(&self.state).verdicts.contains(&Verdict::Other)
    }

    /// Whether the client's region is known, and a server can be in another one.
    pub fn may_span(&self) -> bool {
        let state = lock(&self.state);
        !state.own.is_empty() && state.verdicts[1..].iter().any(|&verdict| verdict != Verdict::Own)
    }

    pub fn foreign(&self, server: usize) -> bool {
        lock(&self.state).foreign(server)
    }

    /// Whether a stream on a server has to return to the own region.
    pub fn displaced(&self, server: usize) -> bool {
        let state = lock(&self.state);
        state.foreign(server) && state.away.is_none()
    }

    /// Returns the server for the first attempt of a call.
    pub fn first(&self, federated: bool) -> usize {
        let state = lock(&self.state);
        if federated { state.away.unwrap_or(state.current) } else { state.regional(state.current) }
    }

    /// Moves on from a server that failed, and returns the next one. Other regions come after all of the own.
    pub fn after(&self, failed: usize, federated: bool) -> usize {
        let mut state = lock(&self.state);
        let count = state.verdicts.len();
        let rank = |i: usize| if state.foreign(i) { count + i } else { (i + count - state.anchor) % count };
        let next = if federated {
            (0..count).min_by_key(|&i| (rank(i) <= rank(failed), rank(i))).unwrap_or(0)
        } else {
            state.regional(failed + 1)
        };
        if state.current == failed || !federated && state.regional(state.current) == failed {
            state.current = next;
        }
        next
    }
}

impl Transport {
    /// Records that a server has served a call.
    pub fn answered(self: &Arc<Self>, server: usize, federated: bool) {
        let mut state = lock(&self.regions.state);
        if state.foreign(server) {
            let transport = self.clone();
            state.away = Some(server);
            state.probing = state.probing || spawn("return", move || transport.await_return()).is_ok();
            return;
        }
        state.anchor = server;
        if federated && (state.away.take().is_some() || state.foreign(state.current)) {
            state.current = server;
        }
    }

    /// Sends federated calls to the own region again once one of its servers has a leader.
    fn await_return(self: &Arc<Self>) {
        let ready = |&server: &usize| {
            let request = self.connections.shared().get(format!("{}/readyz", self.servers[server]));
            request
                .config()
                .timeout_global(Some(CONNECT_TIMEOUT))
                .build()
                .call()
                .is_ok_and(|reply| reply.status() == 200)
        };
        while self.pause(PROBE_INTERVAL).is_ok() {
            if let Some(server) = (0..self.servers.len()).filter(|&i| !self.regions.foreign(i)).find(ready) {
                self.answered(server, true);
            }
            let mut state = lock(&self.regions.state);
            if state.away.is_none() {
                state.probing = false;
                return;
            }
        }
    }
}

/// Returns the address in a valid URL, and those that it resolves to.
fn addresses(url: &str) -> String {
    let uri: Uri = url.parse().unwrap_or_default();
    let port = uri.port_u16().unwrap_or(if url.starts_with("https:") { 443 } else { 80 });
    let address = format!("{}:{port}", uri.host().unwrap_or_default());
    let resolved = address.to_socket_addrs().into_iter().flatten().map(|found| found.to_string());
    resolved.chain([address]).collect::<Vec<_>>().join(",")
}
