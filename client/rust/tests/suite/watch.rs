//! Handles for entries and prefixes, against a real server.

use serde::Deserialize;
use serde_json::{Value, json};
use supercluster::{ErrorKind, Expect, Format};

use crate::server::PLAIN;
use crate::*;

#[derive(Clone, Debug, PartialEq, Deserialize)]
struct Limits {
    max: u32,
}

#[test]
fn every_format_decodes() {
    let client = PLAIN.client();
    client.put("formats", &json!({"max": 1})).unwrap();
    let (limits, raw) = (client.watch::<Limits>("formats").unwrap(), client.watch_raw("formats").unwrap());
    let (values, mut reader) = (changes(&limits), limits.reader());
    assert_eq!(reader.get().max, 1);
    let versions = [(Format::Yaml, "max: 2\r\n"), (Format::Toml, "max = 3"), (Format::Text, "\u{feff}{\"max\": 4}\n")];
    for (max, (format, text)) in (2..).zip(versions) {
        let revision = client.put_entry("formats", text, format, Expect::Any).unwrap();
        assert_eq!(next(&values), Limits { max });
        assert_eq!((limits.get().max, limits.load().max, reader.get().max), (max, max, max));
        assert_eq!(limits.status().revision, revision);
        assert_eq!(client.get("formats"), Ok(Limits { max }));
        eventually(|| *raw.get() == text);
    }
}

#[test]
fn text_is_a_string_unless_another_type_is_requested() {
    let client = PLAIN.client();
    client.put_entry("text", "42", Format::Text, Expect::Any).unwrap();
    assert_eq!(*client.watch::<String>("text").unwrap().get(), "42");
    assert_eq!(*client.watch::<Value>("text").unwrap().get(), json!("42"));
    assert_eq!(*client.watch::<u8>("text").unwrap().get(), 42);
}

#[test]
fn a_missing_entry_fails_or_has_its_default() {
    let client = PLAIN.client();
    assert_eq!(kind(client.watch::<u32>("missing")), ErrorKind::NotFound);
    let handle = client.watch_or("missing", 7).unwrap();
    let values = changes(&handle);
    assert_eq!((*handle.get(), handle.status().exists, error_of(&handle)), (7, false, None));
    client.put("missing", &8).unwrap();
    assert_eq!((next(&values), handle.status().exists), (8, true));
    client.delete("missing").unwrap();
    assert_eq!((next(&values), handle.status().exists, error_of(&handle)), (7, false, None));
}

#[test]
fn a_deleted_entry_keeps_its_last_value() {
    let (client, errors) = with_errors(PLAIN.builder());
    client.put("deleted", &1).unwrap();
    let handle = client.watch::<u32>("deleted").unwrap();
    client.delete("deleted").unwrap();
    assert_eq!(next(&errors).kind(), ErrorKind::NotFound);
    assert_eq!((*handle.get(), handle.status().exists, error_of(&handle)), (1, false, Some(ErrorKind::NotFound)));
    client.put("deleted", &1).unwrap();
    eventually(|| handle.status().exists && error_of(&handle).is_none());
}

#[test]
fn a_wrong_type_keeps_the_previous_value() {
    let (client, errors) = with_errors(PLAIN.builder());
    let good = client.put("typed", &json!({"max": 1})).unwrap();
    assert_eq!(kind(client.watch::<Vec<u8>>("typed")), ErrorKind::Decode);
    let (limits, any) = (client.watch::<Limits>("typed").unwrap(), client.watch::<Value>("typed").unwrap());
    let values = changes(&limits);
    client.put("typed", &json!({"max": "hunter2"})).unwrap();
    let error = next(&errors).to_string();
    assert!(
        error.starts_with("decode: cannot decode typed") && error.contains("field max: invalid type, expected u32"),
        "{error}"
    );
    assert!(!error.contains("hunter2"), "{error}");
    assert_eq!((limits.get().max, limits.status().revision, error_of(&limits)), (1, good, Some(ErrorKind::Decode)));
    assert_eq!((error_of(&any), &any.get()["max"]), (None, &json!("hunter2")));
    client.put("typed", &json!({"max": 2})).unwrap();
    assert_eq!((next(&values).max, error_of(&limits)), (2, None));
}

#[test]
fn a_value_can_have_1_mib() {
    let client = PLAIN.client();
    let handle = client.watch_or("large", String::new()).unwrap();
    let mut text = "\"é\n".repeat(1 << 18);
    client.put_entry("large", &text, Format::Text, Expect::Any).unwrap();
    eventually(|| *handle.get() == text);
    assert!(*PLAIN.client().watch::<String>("large").unwrap().get() == text);
    assert!(client.get_entry("large").unwrap().text == text);
    text.push('x');
    assert_eq!(kind(client.put_entry("large", &text, Format::Text, Expect::Any)), ErrorKind::TooLarge);
}

fn document(name: String, value: u64) -> Value {
    json!({"kind": "config", "name": name, "format": "json", "value": value.to_string()})
}

#[test]
fn a_prefix_changes_by_whole_revisions() {
    let (client, errors) = with_errors(PLAIN.builder());
    client.put("pair/bad", "text").unwrap();
    let handle = client.watch_prefix::<u64>("pair/").unwrap();
    let maps = changes(&handle);
    assert!(handle.get().is_empty());
    assert_eq!((next(&errors).kind(), error_of(&handle)), (ErrorKind::Decode, Some(ErrorKind::Decode)));
    for n in 1..3 {
        PLAIN.apply("pair", &[document("pair/a".into(), n), document("pair/b".into(), n)]);
        assert_eq!(json!(next(&maps)), json!({"pair/a": n, "pair/b": n}));
    }
    client.put("pair/b", "text").unwrap();
    client.delete("pair/a").unwrap();
    assert_eq!(json!(next(&maps)), json!({"pair/b": 2}));
    client.delete("pair/bad").unwrap();
    client.put("pair/b", &3).unwrap();
    assert_eq!((next(&maps).get("pair/b"), error_of(&handle)), (Some(&3), None));
}

#[test]
fn ten_thousand_entries_and_handles() {
    let name = |n: u64| format!("many/{n}");
    let client = PLAIN.client();
    let growing = client.watch_prefix::<u64>("many/").unwrap();
    PLAIN.apply("many", &Vec::from_iter((0..10_000).map(|n| document(name(n), n))));
    eventually(|| growing.get().len() == 10_000);
    drop(growing);
    let map = client.watch_prefix::<u64>("many/").unwrap().get();
    assert!((0..10_000).all(|n| map.get(&name(n)) == Some(&n)));

    let watch = |start: u64| Vec::from_iter((start..start + 2500).map(|n| client.watch::<u64>(&name(n)).unwrap()));
    let handles: Vec<_> = std::thread::scope(|scope| {
        let threads = [0, 2500, 5000, 7500].map(|start| scope.spawn(move || watch(start)));
        threads.into_iter().flat_map(|thread| thread.join().unwrap()).collect()
    });
    assert_eq!(kind(client.watch_or("one-too-many", 0)), ErrorKind::Exhausted);
    for n in [0, 5000, 9999] {
        client.put(&name(n), &(n + 1)).unwrap();
        eventually(|| *handles[n as usize].get() == n + 1);
    }
}

#[test]
fn a_namespace_has_its_own_entries() {
    PLAIN.cli("namespace create other");
    let (other, default) = (PLAIN.builder().namespace("other").build().unwrap(), PLAIN.client());
    other.put("scoped", &1).unwrap();
    assert_eq!((*other.watch::<u8>("scoped").unwrap().get(), other.get("scoped")), (1, Ok(1)));
    assert_eq!(kind(default.watch::<u8>("scoped")), ErrorKind::NotFound);
    other.delete("scoped").unwrap();
    assert_eq!(kind(other.get::<u8>("scoped")), ErrorKind::NotFound);
}
