//! HTTP requests to the servers of a region, with failover and retries.

use std::io::{self, BufReader, Read};
use std::net::IpAddr;
use std::sync::Arc;
use std::time::{Duration, Instant};

use percent_encoding::{AsciiSet, NON_ALPHANUMERIC, utf8_percent_encode};
use serde::de::DeserializeOwned;
use serde_json::Value;
use ureq::http::{Method, Request, Uri};
use ureq::{Agent, BodyReader, Timeout};

use crate::connections::Connections;
use crate::detour::{Data, Detour};
use crate::regions::{self, Regions};
use crate::sync::Monitor;
use crate::token::Token;
use crate::wire::Failure;
use crate::{Error, ErrorKind, Result, Tls, random};

pub(crate) const CONNECT_TIMEOUT: Duration = Duration::from_secs(2);
pub(crate) const MAX_RESPONSE: u64 = 8 << 20;
const RESERVED: &AsciiSet = &NON_ALPHANUMERIC.remove(b'-').remove(b'.').remove(b'_').remove(b'~');

pub(crate) fn escape(text: &str) -> String {
    utf8_percent_encode(text, RESERVED).to_string()
}

pub(crate) struct Call {
    pub method: Method,
    pub path: String,
    pub body: Vec<u8>,
    /// A lost response leaves the outcome unknown.
    pub write: bool,
}

impl Call {
    pub fn new(method: Method, path: impl Into<String>, body: Option<Value>) -> Self {
        let body = body.map(|body| body.to_string().into_bytes()).unwrap_or_default();
        Self { write: method != Method::GET, method, path: path.into(), body }
    }

    /// Whether another region may serve the call. Its server also checks the request.
    fn may_fail_over(&self) -> bool {
        self.path == "subscribe" || self.path.starts_with("config/")
    }

    /// Returns what the call is about, if another member of a group may serve it.
    fn in_group(&self) -> Option<Data> {
        if self.path.starts_with("secrets/") {
            return Some(Data::Secrets);
        }
        ["kv/", "lease", "lock"].iter().any(|prefix| self.path.starts_with(prefix)).then_some(Data::Keys)
    }
}

/// The time limits of a call.
#[derive(Clone, Copy)]
pub(crate) struct Limits {
    pub total: Duration,
    /// If set, each server is tried once, and all share this time to start their response.
    pub probe: Option<Duration>,
}

/// A successful response whose body has not been read.
pub(crate) struct Response {
    pub body: BufReader<BodyReader<'static>>,
    token: Option<String>,
}

impl Response {
    /// Removes the token from an error, in case a proxy has echoed it.
    pub fn redact(&self, mut error: Error) -> Error {
        if let Some(token) = &self.token {
            for text in [&mut error.message, &mut error.hint, &mut error.field] {
                *text = text.replace(token, "[token]");
            }
        }
        error
    }
}

/// The failure of one attempt.
pub(crate) struct Failed {
    pub error: Error,
    /// A TLS failure, which may be limited to one server.
    tls: bool,
    /// The API responded with the error, so the server is running.
    refused: bool,
    retry_after: Duration,
}

impl From<Error> for Failed {
    fn from(error: Error) -> Self {
        Self { error, tls: false, refused: false, retry_after: Duration::ZERO }
    }
}

pub(crate) struct Transport {
    pub servers: Vec<String>,
    pub timeout: Duration,
    pub token: Option<Token>,
    pub connections: Connections,
    pub regions: Regions,
    pub detour: Detour,
    closed: Monitor<bool>,
}

impl Transport {
    pub fn new(
        urls: &[String],
        tls: Option<Tls>,
        token: Option<Token>,
        timeout: Duration,
        detour: Detour,
    ) -> Result<Self> {
        let check = |url: &String| server_url(regions::split(url).1, tls.is_some(), token.is_some());
        let servers = urls.iter().map(check).collect::<Result<Vec<_>>>()?;
        if servers.is_empty() {
            return Err(Error::invalid("a client requires at least one server"));
        }
        let secure = servers.iter().any(|url| url.starts_with("https:"));
        let connections = Connections::new(secure.then(|| tls.unwrap_or_default()))?;
        Ok(Self {
            servers,
            timeout,
            token,
            connections,
            regions: Regions::new(urls)?,
            detour,
            closed: Monitor::default(),
        })
    }

    /// Interrupts all calls and fails later ones.
    pub fn close(&self) {
        self.closed.update(|closed| *closed = true);
        self.connections.close();
    }

    /// Sleeps, and fails as soon as the client is closed.
    pub fn pause(&self, pause: Duration) -> Result<()> {
        if *self.closed.wait(pause, |closed| *closed) { Err(Error::closed()) } else { Ok(()) }
    }

    /// Makes one attempt. `stall` limits each read and write, and `total` the whole exchange.
    pub fn send(
        &self,
        agent: &Agent,
        server: usize,
        call: &Call,
        stall: Duration,
        total: Option<Duration>,
    ) -> Result<Response, Failed> {
        let (index, server) = (server, &self.servers[server]);
        let token = self.token.as_ref().map(Token::read).transpose()?;
        let mut request = Request::builder()
            .method(call.method.clone())
            .uri(format!("{server}/api/v1/{}", call.path))
            .header("Content-Type", "application/json");
        if let Some(token) = &token {
            request = request.header("Authorization", format!("Bearer {token}"));
        }
        if let Some(region) = self.regions.header(&self.servers, index) {
            request = request.header(regions::HEADER, region);
        }
        let request = request.body(&call.body[..]).map_err(|e| Error::invalid(e.to_string()))?;
        let request = agent
            .configure_request(request)
            .timeout_global(total)
            .timeout_resolve(Some(stall))
            .timeout_connect(Some(stall.min(CONNECT_TIMEOUT)))
            .timeout_per_read(Some(stall))
            .timeout_per_write(Some(stall))
            .build();
        let reply = agent.run(request).map_err(|e| connection_error(server, e, call.write))?;
        if let Some(verdict) = reply.headers().get(regions::HEADER) {
            self.regions.note(index, verdict.to_str().unwrap_or_default());
        }
        let status = reply.status().as_u16();
        let mut response = Response { body: BufReader::new(reply.into_body().into_reader()), token };
        if status == 200 {
            return Ok(response);
        }
        let failed = match serde_json::from_reader::<_, Failure>((&mut response.body).take(64 << 10)) {
            // A URL with a wrong path must not be mistaken for a missing entry.
            Ok(failure) if status == 404 && failure.is_unknown_path() => {
                let message = format!("{server} does not support this request: {}", failure.message);
                Error::new(ErrorKind::Unsupported, message).into()
            }
            Ok(failure) if !failure.kind.is_empty() => Failed {
                refused: true,
                retry_after: Duration::try_from_secs_f64(failure.retry_after_seconds).unwrap_or_default(),
                ..Error::from(failure).into()
            },
            _ => status_error(server, status, call.write).into(),
        };
        Err(Failed { error: response.redact(failed.error), ..failed })
    }

    /// Sends a call with the default timeout and decodes its response.
    pub fn call<T: DeserializeOwned>(self: &Arc<Self>, call: &Call) -> Result<T> {
        self.call_within(call, self.timeout)
    }

    pub fn call_within<T: DeserializeOwned>(self: &Arc<Self>, call: &Call, total: Duration) -> Result<T> {
        self.retry(call, Limits { total, probe: None }, |response| {
            serde_json::from_reader((&mut response.body).take(MAX_RESPONSE))
                .map_err(|e| Error::new(lost(call.write), format!("cannot read the response: {e}")))
        })
    }

    /// Sends a call to one server after another, until `read` accepts a response.
    pub fn retry<T>(
        self: &Arc<Self>,
        call: &Call,
        limits: Limits,
        read: impl Fn(&mut Response) -> Result<T>,
    ) -> Result<T> {
        self.retry_or(call, limits, read, || None)
    }

    /// Like `retry`, but returns the value of `last_resort`, if it has one, once all servers have
    /// been tried or the time is up.
    pub fn retry_or<T>(
        self: &Arc<Self>,
        call: &Call,
        limits: Limits,
        read: impl Fn(&mut Response) -> Result<T>,
        last_resort: impl Fn() -> Option<T>,
    ) -> Result<T> {
        let (start, count, federated) = (Instant::now(), self.servers.len(), call.may_fail_over());
        let left = || limits.total.saturating_sub(start.elapsed());
        // A server that hangs must leave time for the others.
        let window = limits.probe.unwrap_or(limits.total);
        let sharing = if limits.probe.is_some() || federated && self.regions.several() { count } else { count.min(3) };
        let stall = window.min(limits.total) / sharing as u32;
        let (mut turn, mut attempts, mut last) = (self.regions.first(federated), 0, None::<Error>);
        let (mut recovering, mut refusal) = (false, String::new());
        let grouped = call.in_group();
        loop {
            let server = grouped.map_or(turn, |data| self.choose(data, turn));
            let attempt = self.send(&self.connections.shared(), server, call, stall, Some(left()));
            let failed = match attempt.and_then(|mut r| Ok(read(&mut r).map_err(|e| r.redact(e))?)) {
                Ok(value) => {
                    if server == turn {
                        self.answered(server, federated);
                    }
                    return Ok(value);
                }
                Err(failed) => failed,
            };
            attempts += 1;
            if failed.error.kind == ErrorKind::Unavailable && failed.error.field == "servers" {
                refusal.clone_from(&failed.error.message);
            } else {
                recovering |= failed.refused && failed.error.kind != ErrorKind::Sealed;
            }
            let again = failed.error.kind.is_retryable() || failed.tls && attempts < count;
            if !again && !failed.tls && grouped.is_none() && self.regions.foreign(server) {
                self.answered(server, federated);
                // Another region may not know the request ID.
                return Err(last.filter(|earlier| earlier.kind == ErrorKind::OutcomeUnknown).unwrap_or(failed.error));
            }
            let error = last.insert(final_error(last.clone(), failed.error, left().is_zero()));
            let round_over = attempts % count == 0;
            if (again || failed.tls)
                && (round_over || start.elapsed() >= window.min(limits.total))
                && let Some(value) = last_resort()
            {
                return Ok(value);
            }
            // A server stays sealed until an operator acts, so only the others are waited for.
            let sealed = error.kind == ErrorKind::Sealed && !recovering;
            let final_round = round_over && (limits.probe.is_some() || sealed);
            recovering &= !round_over;
            let mut pause = Duration::ZERO;
            if again {
                turn = self.regions.after(turn, federated);
                if let Some(data) = grouped {
                    self.survey(data, left());
                }
                if round_over && !final_round {
                    pause = random::backoff((attempts / count - 1).min(3)).max(failed.retry_after);
                }
            }
            let closed = *self.closed.wait(pause.min(left()), |closed| *closed);
            if closed && error.kind != ErrorKind::OutcomeUnknown {
                return Err(Error::closed());
            }
            let expired = start.elapsed() >= window.min(limits.total);
            if closed || !again || expired || final_round {
                let survives = grouped.is_some_and(|data| self.detour.survives(data));
                if refusal.is_empty() && !federated && self.regions.several() && !survives {
                    refusal = "this call cannot fail over to another region".into();
                }
                let unanswered = matches!(error.kind, ErrorKind::Unavailable | ErrorKind::OutcomeUnknown);
                if unanswered && !error.message.contains(&refusal) {
                    error.message = format!("{}; {refusal}", error.message);
                }
                return Err(error.clone());
            }
        }
    }
}

/// Chooses the error to return. An unknown outcome stays unknown until the region has looked up
/// the request ID, and an attempt that the deadline cut short says less than the one before it.
fn final_error(earlier: Option<Error>, error: Error, cut_short: bool) -> Error {
    use ErrorKind::*;
    let decided = matches!(
        error.kind,
        Invalid | NotFound | Exists | Conflict | TooLarge | Exhausted | IdempotencyExpired | NotHome
    );
    match earlier {
        Some(earlier) if earlier.kind == OutcomeUnknown && !decided => earlier,
        Some(earlier) if earlier.kind == Sealed && error.kind.is_retryable() => earlier,
        Some(earlier) if cut_short && error.kind == Unavailable => earlier,
        _ => error,
    }
}

fn lost(write: bool) -> ErrorKind {
    if write { ErrorKind::OutcomeUnknown } else { ErrorKind::Unavailable }
}

fn connection_error(server: &str, error: ureq::Error, write: bool) -> Failed {
    use io::ErrorKind::*;
    let (tls, unsent) = match &error {
        ureq::Error::Tls(_) | ureq::Error::Rustls(_) => (true, true),
        ureq::Error::HostNotFound | ureq::Error::Timeout(Timeout::Resolve | Timeout::Connect) => (false, true),
        ureq::Error::Io(e) => (
            e.get_ref().is_some_and(|cause| cause.is::<rustls::Error>()),
            matches!(e.kind(), ConnectionRefused | HostUnreachable | NetworkUnreachable | NotConnected),
        ),
        _ => (false, false),
    };
    let kind = if tls { ErrorKind::Unauthenticated } else { lost(write && !unsent) };
    let hint = connection_hint(&error).into();
    Failed { tls, ..Error { hint, ..Error::new(kind, format!("the request to {server} failed: {error}")) }.into() }
}

/// Names the mistake in a URL that is likely to cause an error.
fn connection_hint(error: &ureq::Error) -> &'static str {
    use io::ErrorKind::*;
    const NOT_TLS: &str = "this port does not seem to use TLS; check the port, or use http://";
    const NOT_HTTP: &str =
        "check that the port is that of the HTTP API (8500 by default), not of gRPC, and whether it requires https://";
    let plain = |cause: &rustls::Error| matches!(cause, rustls::Error::InvalidMessage(_));
    match error {
        ureq::Error::Rustls(cause) if plain(cause) => NOT_TLS,
        ureq::Error::Io(e) if e.get_ref().and_then(|cause| cause.downcast_ref()).is_some_and(plain) => NOT_TLS,
        ureq::Error::Io(e) if matches!(e.kind(), BrokenPipe | ConnectionReset | UnexpectedEof) => NOT_HTTP,
        ureq::Error::Protocol(_) => NOT_HTTP,
        _ => "",
    }
}

/// Converts a response that is not from the API, such as the error page of a load balancer.
fn status_error(server: &str, status: u16, write: bool) -> Error {
    let (kind, note) = match status {
        300..=399 => (ErrorKind::Invalid, "; redirects are not followed"),
        401 => (ErrorKind::Unauthenticated, ""),
        403 => (ErrorKind::Denied, ""),
        413 => (ErrorKind::TooLarge, ""),
        429 => (ErrorKind::Busy, ""),
        408 | 500.. => (lost(write), ""),
        _ => (ErrorKind::Invalid, "; check that this is the URL of the HTTP API"),
    };
    let hint = if status == 400 && server.starts_with("http:") { "if this port uses TLS, use https://" } else { "" };
    Error { hint: hint.into(), ..Error::new(kind, format!("{server} responded with HTTP status {status}{note}")) }
}

/// Checks the URL of a server. Errors omit a URL that could contain a password or a token.
fn server_url(url: &str, tls: bool, token: bool) -> Result<String> {
    if url.contains(['@', '?', '#']) {
        return Err(Error::invalid("a server URL cannot contain a user name, a query or a fragment"));
    }
    let malformed = || Error::invalid(format!("{url:?} is not a URL such as http://127.0.0.1:8500"));
    let uri: Uri = url.parse().map_err(|_| malformed())?;
    let (Some(scheme @ ("http" | "https")), Some(authority)) = (uri.scheme_str(), uri.authority()) else {
        return Err(malformed());
    };
    let host = authority.host();
    if host.is_empty() || authority.port_u16().is_none() && authority.as_str() != host {
        return Err(malformed());
    }
    let address = host.trim_matches(['[', ']']).parse::<IpAddr>();
    let loopback = host == "localhost" || address.is_ok_and(|address| address.is_loopback());
    if scheme == "http" && tls {
        return Err(Error::invalid(format!("TLS settings require an https URL, not {url}")));
    }
    if scheme == "http" && token && !loopback {
        return Err(Error::invalid(format!("a token is not sent to {url} without TLS; use https")));
    }
    Ok(format!("{scheme}://{authority}{}", uri.path().trim_end_matches('/')))
}
