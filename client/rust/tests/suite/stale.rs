//! Servers that are replaying changes or have no leader, and the limits of a request.

use serde_json::{Value, json};

use crate::fake::{Exchange, down, entry, heartbeat, region, replace, serve, update};
use crate::server::PLAIN;
use crate::*;

/// Returns a state in which the value of `a` is its revision.
fn state(revision: u64, age_ms: u64) -> Value {
    let mut message = replace(revision, "a", vec![entry("a", revision, revision)]);
    message["age_ms"] = age_ms.into();
    message
}

fn behind(mut message: Value) -> Value {
    message["behind"] = true.into();
    message
}

/// Starts a server that responds to first loads with a message. The test receives the streams.
fn loading(message: Value) -> (String, Receiver<Exchange>) {
    let (sender, streams) = channel();
    let url = serve(move |exchange| {
        if exchange.body["once"] == true { exchange.respond(200, message.clone()) } else { drop(sender.send(exchange)) }
    });
    (url, streams)
}

#[test]
fn a_replay_is_not_interrupted_and_does_not_refresh_the_age() {
    let (url, streams) = loading(state(1, 600_000));
    let client = Client::builder([url]).build().unwrap();
    let handle = client.watch::<u64>("a").unwrap();
    let mut stream = next(&streams);
    stream.send(behind(heartbeat(1)));
    let _other = client.watch_prefix::<u64>("").unwrap();
    for revision in 2..20 {
        stream.send(behind(update(revision, vec![entry("a", revision, revision)])));
        eventually(|| *handle.get() == revision);
        assert!(handle.status().age.as_secs() >= 600);
    }
    stream.send(heartbeat(20));
    assert_eq!(next(&streams).body["targets"].as_array().unwrap().len(), 2);
    assert!(handle.status().age.as_secs() < 600);
}

#[test]
fn the_first_load_prefers_a_server_that_is_up_to_date() {
    let [fresh, old, older] = [state(3, 0), state(2, 6000), state(1, 9000)].map(|message| loading(message).0);
    let load = |urls: &[&String]| {
        let client = Client::builder(urls.iter().map(|url| url.to_string())).build().unwrap();
        client.watch::<u64>("a").map(|handle| *handle.get())
    };
    assert_eq!(load(&[&old, &down(), &fresh]).unwrap(), 3);
    assert_eq!(load(&[&old, &older, &down()]).unwrap(), 2);
    assert_eq!(load(&[&older, &old]).unwrap(), 2);
    let denying = serve(|exchange| exchange.respond(403, json!({"kind": "denied", "message": "no"})));
    assert_eq!(kind(load(&[&old, &denying])), ErrorKind::Denied);
}

#[test]
fn only_a_current_server_can_undo_the_cache_file() {
    let path = PLAIN.file("caches/stale");
    let cached = |url| Client::builder([url]).cache_file(&path).build().unwrap();
    cached(loading(state(5, 0)).0).watch::<u64>("a").unwrap();
    let (url, streams) = loading(state(3, 6000));
    let client = cached(url);
    let handle = client.watch::<u64>("a").unwrap();
    next(&streams).send(state(3, 6000));
    let mut stream = next(&streams);
    assert_eq!((*handle.get(), handle.status().from_cache), (5, true));
    stream.send(state(3, 0));
    eventually(|| *handle.get() == 3);
}

#[test]
fn an_entry_without_a_json_form_does_not_look_missing() {
    let path = PLAIN.file("caches/no-json");
    let cached = |url| Client::builder([url]).cache_file(&path).build().unwrap();
    let (url, streams) = loading(replace(1, "a", vec![]));
    let client = cached(url);
    let handle = client.watch_or("a", 1).unwrap();
    let mut stream = next(&streams);
    stream.send(update(2, vec![json!({"name": "a", "revision": "2", "format": "json", "error": "it has NaN"})]));
    eventually(|| error_of(&handle) == Some(ErrorKind::Decode));
    drop((handle, client));
    assert_eq!(kind(cached(down()).watch_or("a", 1)), ErrorKind::Decode);
}

#[test]
fn a_prefix_that_would_displace_another_is_rejected() {
    let client = Client::builder([region().0]).build().unwrap();
    let watch = |length| client.watch_prefix::<u64>(&"p".repeat(length));
    let mut handles: Vec<_> = (2..18).map(|length| watch(length).unwrap()).collect();
    assert_eq!(kind(watch(1)), ErrorKind::Exhausted);
    handles.pop();
    watch(1).unwrap();
}
