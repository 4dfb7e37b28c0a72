//! Unary calls: failover, retries and errors.

use serde_json::json;
use supercluster::{Expect, Format};

use crate::fake::{Exchange, down, serve};
use crate::server::{PLAIN, SECURE};
use crate::*;

#[test]
fn conditions_names_and_errors() {
    let client = PLAIN.client();
    let name = "calls/a b?c#d%2Fé+:x";
    let revision = client.put_entry(name, "a: 1", Format::Yaml, Expect::Missing).unwrap();
    let entry = client.get_entry(name).unwrap();
    assert_eq!((&*entry.text, entry.format, entry.revision), ("a: 1", Format::Yaml, revision));
    assert_eq!(client.watch_prefix::<serde_json::Value>("calls/").unwrap().get().get(name), Some(&json!({"a": 1})));
    assert_eq!(kind(client.put_entry(name, "", Format::Text, Expect::Missing)), ErrorKind::Exists);
    assert_eq!(kind(client.put_entry(name, "", Format::Text, Expect::Revision(revision - 1))), ErrorKind::Conflict);
    client.put_entry(name, "", Format::Text, Expect::Revision(revision)).unwrap();
    assert_eq!(client.get(name), Ok(String::new()));
    let invalid = client.put_entry(name, "{", Format::Json, Expect::Any).unwrap_err();
    assert!(invalid.kind() == ErrorKind::Invalid && invalid.field().is_some(), "{invalid:?}");
    assert!(client.delete(name).unwrap() > revision);
    assert_eq!(kind(client.get_entry(name)), ErrorKind::NotFound);
    for name in ["", "a//b", "../whoami"] {
        assert_eq!([kind(client.get_entry(name)), kind(client.watch::<u8>(name))], [ErrorKind::Invalid; 2], "{name}");
    }
}

#[test]
fn a_write_keeps_its_request_id_across_servers() {
    let (sender, ids) = channel();
    let server = |respond: fn(Exchange)| {
        let sender = sender.clone();
        serve(move |exchange| {
            sender.send(exchange.body["options"]["request_id"].as_str().unwrap().to_owned()).unwrap();
            respond(exchange);
        })
    };
    let servers = [
        down(),
        server(drop),
        server(|e| e.respond(502, json!("a proxy's page"))),
        server(|e| e.respond(429, json!({"kind": "busy", "message": "later"}))),
        server(|e| e.respond(200, json!({"header": {"revision": "9"}}))),
    ];
    let client = Client::builder(servers).timeout(PATIENCE).build().unwrap();
    assert_eq!((client.put("a", &1), client.put("a", &2)), (Ok(9), Ok(9)));
    let ids: Vec<_> = ids.try_iter().collect();
    assert_eq!(ids.len(), 5, "the second write starts at the server that worked");
    assert!(ids[..4].iter().all(|id| *id == ids[0]) && ids[4] != ids[0], "{ids:?}");
}

#[test]
fn a_hanging_server_leaves_time_for_the_next() {
    let working = serve(|e| e.respond(200, json!({"header": {"revision": "9"}})));
    let client = Client::builder([serve(Exchange::wait_closed), working]).timeout(Duration::from_secs(6));
    assert_eq!(client.build().unwrap().delete("a"), Ok(9));
}

#[test]
fn a_failed_write_says_whether_it_may_have_been_applied() {
    let put = |servers: &[String]| {
        kind(Client::builder(servers).timeout(Duration::from_secs(2)).build().unwrap().put("a", &1))
    };
    let denying = serve(|e| e.respond(403, json!({"kind": "denied", "message": "no"})));
    assert_eq!(put(&[down()]), ErrorKind::Unavailable);
    assert_eq!(put(&[serve(drop), denying.clone()]), ErrorKind::OutcomeUnknown);
    assert_eq!(put(&[denying, serve(drop)]), ErrorKind::Denied);
}

#[test]
fn an_unknown_outcome_keeps_the_refusal_of_another_region() {
    let refusing = serve(|e| e.respond(503, json!({"kind": "unavailable", "field": "servers", "message": "private"})));
    let denying = serve(|e| e.respond(403, json!({"kind": "denied", "message": "no"})));
    let client = Client::builder([refusing, serve(drop), denying]).timeout(PATIENCE).build().unwrap();
    let error = client.put("a", &1).unwrap_err();
    assert!(error.kind() == ErrorKind::OutcomeUnknown && error.to_string().contains("; private"), "{error}");
}

#[test]
fn closing_interrupts_a_call() {
    let (sender, requests) = channel();
    let client = Client::builder([serve(move |e| drop(sender.send(e)))]).timeout(PATIENCE * 2).build().unwrap();
    let (caller, (sender, results)) = (client.clone(), channel());
    std::thread::spawn(move || sender.send(kind(caller.watch::<u8>("a"))));
    let _request = next(&requests);
    client.close().unwrap();
    assert_eq!(next(&results), ErrorKind::Closed);
}

#[test]
fn a_wrong_path_is_not_a_missing_entry() {
    let current = serve(|e| e.respond(404, json!({"kind": "not-found", "reason": "unknown-path"})));
    let previous =
        serve(|e| e.respond(404, json!({"kind": "not-found", "message": "path /x/api/v1/subscribe not found"})));
    for url in [current, previous] {
        assert_eq!(kind(Client::new(url + "/x").unwrap().watch_or("a", 1)), ErrorKind::Unsupported);
    }
}

#[test]
fn get_converts_without_a_subscription() {
    let url = crate::fake::serve(|exchange| match exchange.head.lines().next().unwrap() {
        line if !line.contains("&as_json=true") => exchange.respond(403, json!({"kind": "denied"})),
        line if line.contains("/nan?") => exchange.respond(400, json!({"kind": "invalid", "field": "as_json"})),
        _ => exchange.respond(200, json!({"config": {"format": "FORMAT_YAML"}, "json": "[5]"})),
    });
    let client = Client::builder([url]).build().unwrap();
    assert_eq!(client.get::<Vec<u8>>("a").unwrap(), [5]);
    assert_eq!(kind(client.get::<f64>("nan")), ErrorKind::Decode);
}

#[test]
fn a_wrong_port_or_scheme_has_a_hint() {
    for (url, expected) in [
        (PLAIN.url.replace("http:", "https:"), "use http://"),
        (SECURE.url.replace("https:", "http:"), "https://"),
        (format!("http://{}", PLAIN.grpc), "not of gRPC"),
    ] {
        let client = Client::builder([url]).timeout(Duration::from_secs(2)).build().unwrap();
        let error = client.get_entry("a").unwrap_err();
        assert!(error.hint().is_some_and(|hint| hint.contains(expected)), "{error}");
    }
}

#[test]
fn an_override_is_marked_or_ignored() {
    let client = PLAIN.client();
    let revision = client.put("overridden", &1).unwrap();
    PLAIN.cli("config put overridden 2 --override 1h");
    let served = client.get_entry("overridden").unwrap();
    assert_eq!((&*served.text, served.is_override), ("2", true));
    let stored = client.get_stored_entry("overridden").unwrap();
    assert_eq!((&*stored.text, stored.is_override, stored.revision), ("1", false, revision));
}

#[test]
fn a_long_list_of_one_region_leaves_time_for_a_slow_server() {
    let mut servers = vec![serve(|e| e.respond(200, json!({"header": {"revision": "1"}}))); 60];
    servers[0] = serve(|e| {
        std::thread::sleep(Duration::from_millis(1500));
        e.respond(200, json!({"header": {"revision": "9"}}));
    });
    assert_eq!(Client::builder(servers).timeout(Duration::from_secs(60)).build().unwrap().delete("a"), Ok(9));
}
