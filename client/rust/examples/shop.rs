//! A tour of the client. Start `supercluster dev`, then run `cargo run --example shop [URL]`.

use std::error::Error;
use std::io::{BufRead, BufReader, Write};
use std::net::TcpListener;
use std::sync::mpsc;
use std::time::Duration;
use std::{env, thread};

use serde::{Deserialize, Serialize};
use serde_json::json;
use supercluster::{Client, Instance, Layers};

#[derive(Serialize, Deserialize)]
struct Limits {
    max: u32,
}

fn main() -> Result<(), Box<dyn Error>> {
    let server = env::args().nth(1).unwrap_or("http://127.0.0.1:8500".into());
    let client = Client::builder([server]).on_error(|error| eprintln!("{error}")).build()?;

    // A handle holds the decoded value, and a callback receives each change.
    client.put("shop/limits", &Limits { max: 5 })?;
    let limits = client.watch::<Limits>("shop/limits")?;
    println!("max is {}", limits.get().max);
    let (sender, changes) = mpsc::channel();
    limits.on_change(move |limits| drop(sender.send(limits)));
    client.put("shop/limits", &Limits { max: 10 })?;
    println!("max is now {}", changes.recv_timeout(Duration::from_secs(30))?.max);

    let layers = Layers::new().defaults(Limits { max: 1 }).service("shop/limits").region("shop/limits-{region}");
    if let Some(layer) = client.watch_layers::<Limits>(layers)?.origin(&["max"]) {
        println!("max is from the {layer} layer");
    }

    // Until the flag exists, the result is the fallback.
    let checkout = client.flags()?.details("checkout", &json!({"targetingKey": "user-7"}), false);
    println!("checkout is {} ({})", checkout.value, checkout.reason);

    // Register a small web server, and call it by its service name.
    let listener = TcpListener::bind("127.0.0.1:0")?;
    let _registration = client.register(Instance::new("greeter", listener.local_addr()?))?;
    thread::spawn(move || greet(&listener));
    let greeting = client.http_agent()?.get("http://greeter/").call()?.body_mut().read_to_string()?;
    println!("greeter says {greeting}");

    Ok(client.close()?)
}

fn greet(listener: &TcpListener) -> std::io::Result<()> {
    let (mut socket, _) = listener.accept()?;
    BufReader::new(&socket).lines().map_while(Result::ok).find(String::is_empty);
    socket.write_all(b"HTTP/1.1 200 OK\r\nContent-Length: 5\r\n\r\nhello")
}
