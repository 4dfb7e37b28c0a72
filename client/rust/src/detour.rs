//! Sends keys, locks and secrets to another member of the group that stores their namespace.

use std::sync::{Arc, Mutex, mpsc};
use std::time::{Duration, Instant};

use crate::sync::{lock, spawn};
use crate::transport::{CONNECT_TIMEOUT, Transport};

const NAMESPACE_HEADER: &str = "x-failover-namespace";
const GROUP_HEADER: &str = "x-failover-group";
const INTERVAL: Duration = Duration::from_secs(1);

/// The answers to a survey, from the worst to the best.
#[derive(Clone, Copy, PartialEq, PartialOrd)]
enum Rank {
    Useless,
    OtherWaiting,
    OwnWaiting,
    OtherServing,
    Own,
}

/// What a call is about. A witness has the keys, but no secrets.
#[derive(Clone, Copy)]
pub(crate) enum Data {
    Keys,
    Secrets,
}

pub(crate) struct Detour {
    /// `TENANT/NAMESPACE`.
    namespace: String,
    keys: Mutex<State>,
    secrets: Mutex<State>,
}

struct State {
    /// The server of another region that gets the calls.
    server: Option<usize>,
    /// Whether a server has said that a group stores the namespace.
    survives: bool,
    due: Instant,
}

impl Detour {
    pub fn new(namespace: String) -> Self {
        let state = || Mutex::new(State { server: None, survives: false, due: Instant::now() });
        Self { namespace, keys: state(), secrets: state() }
    }

    pub fn survives(&self, data: Data) -> bool {
        lock(self.state(data)).survives
    }

    fn state(&self, data: Data) -> &Mutex<State> {
        match data {
            Data::Keys => &self.keys,
            Data::Secrets => &self.secrets,
        }
    }
}

impl Transport {
    /// Returns the server for an attempt, and checks in the background whether the own region is back.
    pub fn choose(self: &Arc<Self>, data: Data, own: usize) -> usize {
        let mut state = lock(self.detour.state(data));
        if state.server.is_some() && Instant::now() >= state.due {
            state.due = Instant::now() + CONNECT_TIMEOUT;
            let transport = self.clone();
            let _ = spawn("survey", move || transport.survey(data, CONNECT_TIMEOUT)); // a later call tries again
        }
        state.server.unwrap_or(own)
    }

    /// Asks all servers, and chooses the best. Among equals, it prefers the one in use.
    pub fn survey(self: &Arc<Self>, data: Data, limit: Duration) {
        if !self.regions.may_span() {
            return;
        }
        let (used, end) = (lock(self.detour.state(data)).server, Instant::now() + limit.min(CONNECT_TIMEOUT));
        let (sender, answers) = mpsc::channel();
        let ask = |&server: &usize| {
            let (transport, sender) = (self.clone(), sender.clone());
            spawn("survey", move || drop(sender.send((server, transport.ask(data, server))))).is_ok()
        };
        let mut pending: Vec<_> = (0..self.servers.len()).filter(ask).collect();
        let (mut best, mut chosen, mut survives) = (Rank::Useless, None, false);
        while !pending.is_empty() && best != Rank::Own {
            let Ok((server, state)) = answers.recv_timeout(end.saturating_duration_since(Instant::now())) else {
                break;
            };
            pending.retain(|&i| i != server);
            survives |= state.as_ref().is_some_and(|state| !state.is_empty());
            let rank = match (state.as_deref(), self.regions.foreign(server)) {
                (Some("serving"), true) => Rank::OtherServing,
                (Some("waiting"), true) => Rank::OtherWaiting,
                (Some("waiting"), false) => Rank::OwnWaiting,
                (Some(_), false) => Rank::Own,
                _ => Rank::Useless,
            };
            if rank > best || rank == best && used == Some(server) {
                (best, chosen) = (rank, Some(server));
            }
            if best == Rank::OtherServing && pending.iter().all(|&i| used != Some(i) && self.regions.foreign(i)) {
                break;
            }
        }
        if !pending.is_empty() && best == Rank::Useless && limit < CONNECT_TIMEOUT {
            return; // the caller's deadline says nothing about the servers
        }
        let server = chosen.filter(|_| matches!(best, Rank::OtherWaiting | Rank::OtherServing));
        *lock(self.detour.state(data)) = State { server, survives, due: Instant::now() + INTERVAL };
    }

    /// Returns what a server says about the group: `serving`, `waiting` or nothing. It sends only the namespace's name.
    fn ask(&self, data: Data, server: usize) -> Option<String> {
        let url = format!("{}/api/v1/tenants?page_size=1&read.consistency=CONSISTENCY_LOCAL", self.servers[server]);
        // A server that is known to be in the own region gets no introduction otherwise.
        let region = self.regions.header(&self.servers, server).unwrap_or_else(|| "first".into());
        let mut request = self.connections.shared().get(url).header(crate::regions::HEADER, region);
        if let Some(token) = &self.token {
            request = request.header("Authorization", format!("Bearer {}", token.read().ok()?));
        }
        let suffix = if matches!(data, Data::Secrets) { "/secrets" } else { "" };
        let request = request.header(NAMESPACE_HEADER, format!("{}{suffix}", self.detour.namespace));
        let reply = request.config().timeout_global(Some(CONNECT_TIMEOUT)).build().call().ok()?;
        let header = |name| reply.headers().get(name).and_then(|value| value.to_str().ok());
        let verdict = header(crate::regions::HEADER).filter(|verdict| verdict.contains(' '))?;
        self.regions.note(server, verdict);
        Some(header(GROUP_HEADER).unwrap_or_default().into())
    }
}
