//! The cache file.

use std::fs;
use std::os::unix::fs::PermissionsExt;
use std::path::{Path, PathBuf};

use serde_json::{Value, json};

use crate::fake::{Exchange, down, entry, region, replace, serve, update};
use crate::server::PLAIN;
use crate::*;

fn cached(url: String, path: &Path) -> Builder {
    Client::builder([url]).cache_file(path)
}

/// Returns a cache file in which `a` is 1.
fn filled(name: &str) -> PathBuf {
    let path = PLAIN.file(&format!("caches/{name}"));
    cached(region().0, &path).build().unwrap().watch::<u64>("a").unwrap();
    path
}

#[test]
fn a_program_starts_while_every_server_is_down() {
    let path = PLAIN.file("caches/all");
    PLAIN.client().put("cached/a", &1).unwrap();
    PLAIN.apply(
        "cached",
        &[json!({"kind": "flag", "name": "cached", "variants": {"on": true}, "default_variant": "on"})],
    );
    let start = |builder: Builder| {
        let client = builder.cache_file(&path).build().unwrap();
        assert_eq!(client.watch_prefix::<u8>("cached/").unwrap().get().get("cached/a"), Some(&1));
        assert_eq!(*client.watch_or("cached/missing", 5).unwrap().get(), 5);
        assert!(client.flags().unwrap().get("cached", false));
        assert!(client.lookup("cached").unwrap().endpoints.is_empty());
        let handle = client.watch::<u8>("cached/a").unwrap();
        (*handle.get(), handle.status().from_cache, handle.status().connected)
    };
    assert_eq!(start(PLAIN.builder()), (1, false, true));
    assert_eq!(fs::metadata(&path).unwrap().permissions().mode() & 0o777, 0o600);
    for _ in 0..2 {
        assert_eq!(start(Client::builder([down(), down()])), (1, true, false));
    }
    let client = cached(down(), &path).timeout(Duration::from_millis(100)).build().unwrap();
    assert_eq!(kind(client.watch::<u8>("never-cached")), ErrorKind::Unavailable);
}

#[test]
fn a_cached_target_joins_the_stream_without_a_position() {
    let (sender, streams) = channel();
    let hanging = serve(move |e: Exchange| if e.body["once"] == true { e.wait_closed() } else { drop(sender.send(e)) });
    let handle = cached(hanging, &filled("joins")).timeout(PATIENCE * 2).build().unwrap().watch::<u64>("a").unwrap();
    assert!(handle.status().from_cache && handle.status().age >= Duration::from_secs(1));
    let mut stream = next(&streams);
    assert_eq!(stream.body["targets"], json!([{"kind": "config", "names": ["a"]}]));
    stream.send(replace(5, "b", vec![entry("a", 5, 5)]));
    eventually(|| *handle.get() == 5 && !handle.status().from_cache);
}

#[test]
fn rejected_credentials_do_not_fall_back_to_the_file() {
    let rejecting = serve(|e| e.respond(401, json!({"kind": "unauthenticated", "message": "no"})));
    let client = cached(rejecting, &filled("rejected")).build().unwrap();
    assert_eq!(kind(client.watch::<u64>("a")), ErrorKind::Unauthenticated);
}

#[test]
fn the_file_keeps_the_last_value_that_decoded() {
    let (path, (url, streams)) = (PLAIN.file("caches/decoded"), region());
    let (client, errors) = with_errors(cached(url, &path));
    let (_any, _number) = (client.watch::<Value>("a").unwrap(), client.watch::<u64>("a").unwrap());
    let mut stream = next(&streams);
    stream.send(update(2, vec![entry("a", 2, 77)]));
    eventually(|| fs::read_to_string(&path).is_ok_and(|text| text.contains(r#""value":"77""#)));
    stream.send(update(3, vec![entry("a", 3, "text")]));
    assert_eq!(next(&errors).kind(), ErrorKind::Decode);
    drop((client, _number, _any));
    assert_eq!(*cached(down(), &path).build().unwrap().watch::<u64>("a").unwrap().get(), 77);
}

#[test]
fn a_corrupt_file_is_reported_ignored_and_replaced() {
    let path = filled("corrupt");
    let (good, mut random) = (fs::read(&path).unwrap(), Random(0x5eed));
    for round in 0..40 {
        let (mut bytes, at) = (good.clone(), random.below(good.len() as u64) as usize);
        match round % 2 {
            0 => bytes.truncate(at),
            _ => bytes[at] ^= 1 << random.below(8),
        }
        fs::write(&path, bytes).unwrap();
        let (client, errors) = with_errors(cached(down(), &path).timeout(Duration::from_millis(1)));
        assert_eq!((next(&errors).kind(), kind(client.watch::<u64>("a"))), (ErrorKind::Cache, ErrorKind::Unavailable));
    }
    filled("corrupt");
    assert_eq!(*cached(down(), &path).build().unwrap().watch::<u64>("a").unwrap().get(), 1);
}

#[test]
fn a_file_of_another_tenant_is_ignored() {
    let builder = cached(down(), &filled("tenant")).tenant("other").timeout(Duration::from_millis(1));
    let (client, errors) = with_errors(builder);
    assert_eq!((next(&errors).kind(), kind(client.watch::<u64>("a"))), (ErrorKind::Cache, ErrorKind::Unavailable));
}

#[test]
fn an_unwritable_file_does_not_stop_the_client() {
    let (url, _streams) = region();
    let client = cached(url, &filled("not-a-directory").join("cache")).build().unwrap();
    assert_eq!(*client.watch::<u64>("a").unwrap().get(), 1);
    assert_eq!(kind(client.close()), ErrorKind::Cache);
}

#[test]
fn the_documented_format_is_read_and_old_targets_expire() {
    let target = |name: &str| {
        json!({"target": {"kind": "config", "names": [name]}, "epoch": "5f0c.1", "revision": "12",
            "confirmed_unix_ms": 1_700_000_000_000u64, "entries": [entry(name, 9, 5)]})
    };
    let body = json!({"tenant": "default", "namespace": "default", "targets": [target("used"), target("unused")]});
    let hash = ring::digest::digest(&ring::digest::SHA256, body.to_string().as_bytes());
    let hash: Vec<_> = hash.as_ref().iter().map(|byte| format!("{byte:02x}")).collect();
    let path = PLAIN.file("documented.cache");
    fs::write(&path, format!("supercluster-cache 1 {}\n{body}", hash.concat())).unwrap();
    for _ in 0..2 {
        let handle = cached(down(), &path).build().unwrap().watch::<u64>("used").unwrap();
        assert_eq!((*handle.get(), handle.status().revision), (5, 9));
        assert!(handle.status().age > Duration::from_secs(365 * 24 * 3600));
    }
    assert!(!fs::read_to_string(&path).unwrap().contains("unused"));
}

#[test]
fn a_file_of_another_tenant_is_not_replaced() {
    let (path, (url, _streams)) = (filled("foreign"), region());
    let before = fs::read(&path).unwrap();
    let client = cached(url, &path).tenant("other").build().unwrap();
    let _handle = client.watch::<u64>("a").unwrap();
    client.close().unwrap();
    assert_eq!(fs::read(&path).unwrap(), before);
}

#[test]
fn every_server_is_asked_before_the_file() {
    let (silent, (healthy, _streams)) = (serve(|e: Exchange| e.wait_closed()), region());
    let servers = [silent.clone(), silent.clone(), silent, healthy];
    let client = Client::builder(servers).cache_file(filled("asked")).build().unwrap();
    assert!(!client.watch::<u64>("a").unwrap().status().from_cache);
}
