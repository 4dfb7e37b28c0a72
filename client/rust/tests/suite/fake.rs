//! A scripted HTTP server, for behavior that a real server does not show on demand.

use std::io::{BufRead, BufReader, Read, Write};
use std::net::{SocketAddr, TcpListener, TcpStream};
use std::sync::Arc;
use std::sync::mpsc::{Receiver, channel};
use std::thread;

use serde_json::{Value, json};

use crate::PATIENCE;

/// A request and its connection, which closes when this value is dropped.
pub struct Exchange {
    /// The request line and the headers, in lowercase.
    pub head: String,
    pub body: Value,
    socket: TcpStream,
    streaming: bool,
}

impl Exchange {
    pub fn read(socket: TcpStream) -> Option<Self> {
        socket.set_read_timeout(Some(PATIENCE)).ok()?;
        let (mut reader, mut head) = (BufReader::new(&socket), String::new());
        while !head.ends_with("\r\n\r\n") {
            reader.read_line(&mut head).ok().filter(|&length| length > 0)?;
        }
        let head = head.to_lowercase();
        let length = head.lines().find_map(|line| line.strip_prefix("content-length: ")?.parse().ok());
        let mut body = vec![0; length.unwrap_or(0)];
        reader.read_exact(&mut body).ok()?;
        Some(Self { head, body: serde_json::from_slice(&body).unwrap_or_default(), socket, streaming: false })
    }

    pub fn write(&mut self, text: &str) {
        // The client may have gone, which the test notices in other ways.
        let _ = self.socket.write_all(text.as_bytes());
    }

    pub fn respond(mut self, status: u16, body: Value) {
        self.write(&format!("HTTP/1.1 {status} X\r\nConnection: close\r\n\r\n{body}\n"));
    }

    /// Sends one line of a stream.
    pub fn send(&mut self, message: Value) {
        if !std::mem::replace(&mut self.streaming, true) {
            self.write("HTTP/1.1 200 OK\r\nTransfer-Encoding: chunked\r\n\r\n");
        }
        let line = format!("{message}\n");
        self.write(&format!("{:x}\r\n{line}\r\n", line.len()));
    }

    /// Waits until the client closes the connection.
    #[track_caller]
    pub fn wait_closed(mut self) {
        let result = self.socket.read(&mut [0]).map_err(|e| e.kind());
        assert!(matches!(result, Ok(0) | Err(std::io::ErrorKind::ConnectionReset)), "{result:?}");
    }
}

/// Serves each connection on its own thread.
pub fn listen(serve: impl Fn(TcpStream) + Send + Sync + 'static) -> SocketAddr {
    let (listener, serve) = (TcpListener::bind("127.0.0.1:0").unwrap(), Arc::new(serve));
    let address = listener.local_addr().unwrap();
    thread::spawn(move || {
        for socket in listener.incoming().flatten() {
            let serve = serve.clone();
            thread::spawn(move || serve(socket));
        }
    });
    address
}

/// Starts a server and returns its URL.
pub fn serve(handle: impl Fn(Exchange) + Send + Sync + 'static) -> String {
    format!("http://{}", listen(move |socket| Exchange::read(socket).into_iter().for_each(&handle)))
}

/// Returns an address that refuses connections. The port stays taken, by a connected socket.
pub fn refusing() -> SocketAddr {
    let listener = TcpListener::bind("127.0.0.1:0").unwrap();
    let socket = TcpStream::connect(listener.local_addr().unwrap()).unwrap();
    let address = socket.local_addr().unwrap();
    std::mem::forget((socket, listener.accept().unwrap()));
    address
}

pub fn down() -> String {
    format!("http://{}", refusing())
}

/// Starts a server on which every named entry is 1 at revision 1, and prefixes are empty. The test
/// receives the streams.
pub fn region() -> (String, Receiver<Exchange>) {
    let (sender, streams) = channel();
    let url = serve(move |exchange| {
        if exchange.body["once"] != true {
            return drop(sender.send(exchange));
        }
        let name = exchange.body["targets"][0]["names"][0].as_str();
        let entries = Vec::from_iter(name.map(|name| entry(name, 1, 1)));
        exchange.respond(200, replace(1, "a", entries));
    });
    (url, streams)
}

pub fn entry(name: &str, revision: u64, value: impl Into<Value>) -> Value {
    json!({"name": name, "revision": revision.to_string(), "format": "json", "value": value.into().to_string()})
}

/// Returns a message that changes the first target.
pub fn update(revision: u64, entries: Vec<Value>) -> Value {
    let revision = revision.to_string();
    json!({"updates": [{"revision": revision, "entries": entries}], "revision": revision, "epoch": "a"})
}

pub fn replace(revision: u64, epoch: &str, entries: Vec<Value>) -> Value {
    let mut message = update(revision, entries);
    message["updates"][0]["replace"] = true.into();
    message["epoch"] = epoch.into();
    message
}

pub fn heartbeat(revision: u64) -> Value {
    json!({"revision": revision.to_string(), "epoch": "a"})
}
