//! The stream: resuming, failover, and its end.

use std::collections::BTreeMap;
use std::sync::mpsc::RecvTimeoutError;

use serde_json::json;

use crate::fake::{entry, heartbeat, region, replace, update};
use crate::*;

#[test]
fn it_resumes_from_the_last_complete_message() {
    let ((first, streams), (second, resumed)) = (region(), region());
    let (client, errors) = with_errors(Client::builder([first, second]));
    let handle = client.watch::<u64>("a").unwrap();
    let (values, mut stream) = (changes(&handle), next(&streams));
    stream.send(update(2, vec![entry("a", 2, 2)]));
    stream.send(heartbeat(7));
    stream.send(heartbeat(0));
    let mut partial = update(8, vec![entry("a", 8, 8)]);
    partial["more"] = true.into();
    stream.send(partial);
    drop(stream);

    let mut stream = next(&resumed);
    assert_eq!(stream.body["targets"], json!([{"kind": "config", "names": ["a"], "epoch": "a", "revision": "7"}]));
    assert_eq!(next(&errors).kind(), ErrorKind::Unavailable);
    assert_eq!((next(&values), *handle.get(), handle.status().connected), (2, 2, false));

    // After a restore, the position goes back.
    stream.send(replace(3, "b", vec![entry("a", 1, 1)]));
    assert_eq!((next(&values), handle.status().connected, error_of(&handle)), (1, true, None));
    drop(stream);
    let target = &next(&streams).body["targets"][0];
    assert_eq!((&target["epoch"], &target["revision"]), (&json!("b"), &json!("3")));
}

/// etcd-rs 22: a watch used a whole core after the server stopped, and never reconnected.
#[test]
fn it_backs_off_and_reports_a_repeated_error_once() {
    let (url, streams) = region();
    let (client, errors) = with_errors(Client::builder([url]));
    let handle = client.watch::<u64>("a").unwrap();
    let (start, mut attempts) = (Instant::now(), 0);
    while attempts < 2 || start.elapsed() < Duration::from_millis(500) {
        next(&streams).respond(401, json!({"kind": "unauthenticated", "message": "revoked"}));
        attempts += 1;
    }
    assert!(attempts < 12, "{attempts} attempts");
    let mut stream = next(&streams);
    assert_eq!((*handle.get(), error_of(&handle)), (1, Some(ErrorKind::Unauthenticated)));
    assert!(handle.status().age >= Duration::from_millis(500));
    stream.send(update(2, vec![entry("a", 2, "text")]));
    assert_eq!([next(&errors).kind(), next(&errors).kind()], [ErrorKind::Unauthenticated, ErrorKind::Decode]);
}

/// etcd 8980: a watch on a frozen server blocked forever.
#[test]
fn it_leaves_a_silent_server() {
    let ((first, streams), (second, resumed)) = (region(), region());
    let handle = Client::builder([first, second]).build().unwrap().watch::<u64>("a").unwrap();
    let mut silent = next(&streams);
    silent.send(heartbeat(1));
    let _stream = next(&resumed);
    assert!(handle.status().age >= Duration::from_secs(11) && !handle.status().connected);
}

/// etcd-rs 79: a watch stayed on a server in a minority partition.
#[test]
fn it_leaves_a_stale_server_only_if_there_are_others() {
    let stale = json!({"revision": "1", "epoch": "a", "age_ms": "6000"});
    let ((first, streams), (second, resumed)) = (region(), region());
    let _handle = Client::builder([first, second]).build().unwrap().watch::<u64>("a").unwrap();
    let mut stream = next(&streams);
    stream.send(stale.clone());
    resumed.recv_timeout(Duration::from_secs(11)).expect("the client stayed until the stall timeout");

    let (only, streams) = region();
    let handle = Client::new(only).unwrap().watch::<u64>("a").unwrap();
    let mut stream = next(&streams);
    stream.send(stale);
    eventually(|| handle.status().age >= Duration::from_secs(6));
    stream.send(update(2, vec![entry("a", 2, 2)]));
    eventually(|| *handle.get() == 2);
}

#[test]
fn a_rejected_target_keeps_its_position_and_is_tried_again() {
    let (url, streams) = region();
    let (client, errors) = with_errors(Client::builder([url]));
    let handle = client.watch::<u64>("a").unwrap();
    let mut stream = next(&streams);
    stream.send(json!({"updates": [{"error": {"kind": "denied", "message": "no"}}], "revision": "5", "epoch": "a"}));
    assert_eq!((next(&errors).kind(), error_of(&handle)), (ErrorKind::Denied, Some(ErrorKind::Denied)));
    assert_eq!(kind(client.watch::<u64>("a")), ErrorKind::Denied);
    stream.send(heartbeat(6));
    let mut again = next(&streams);
    assert_eq!(again.body["targets"][0]["revision"], "1");
    again.send(heartbeat(6));
    eventually(|| handle.status().connected);
    assert!(errors.try_recv().is_err(), "the client ended the first stream, so that is no error");
}

#[test]
fn equal_targets_are_shared_and_unused_ones_leave() {
    let (url, streams) = region();
    let client = Client::new(url).unwrap();
    let next_stream = |targets: usize| {
        let mut stream = next(&streams);
        assert_eq!(stream.body["targets"].as_array().unwrap().len(), targets);
        stream.send(heartbeat(1));
        stream
    };
    let a = client.watch::<u64>("a").unwrap();
    let _first = next_stream(1);
    let (also_a, b) = (client.watch::<f64>("a").unwrap(), client.watch::<u64>("b").unwrap());
    let _second = next_stream(2);
    drop((a, b));
    let mut third = next_stream(1);
    third.send(update(2, vec![entry("a", 2, 2)]));
    eventually(|| *also_a.get() == 2.0);
    also_a.close();
    third.wait_closed();
    assert_eq!((*also_a.get(), also_a.status().revision, error_of(&also_a)), (2.0, 2, Some(ErrorKind::Closed)));
}

/// LaunchDarkly java-server-sdk 93: the threads of a streaming client outlived it.
#[test]
fn dropping_the_last_handle_stops_every_thread() {
    let (url, streams) = region();
    let (client, errors) = with_errors(Client::builder([url]).cache_file(server::PLAIN.file("dropped.cache")));
    let handle = client.watch::<u64>("a").unwrap();
    drop(client);
    let mut stream = next(&streams);
    stream.send(update(2, vec![entry("a", 2, 2)]));
    eventually(|| *handle.get() == 2);
    drop(handle);
    // Every thread shares the error hook. The limit is below the stall timeout.
    assert_eq!(errors.recv_timeout(Duration::from_secs(10)), Err(RecvTimeoutError::Disconnected));
    stream.wait_closed();
}

#[test]
fn a_closed_client_keeps_values_and_rejects_calls() {
    let (url, _streams) = region();
    let client = Client::new(url).unwrap();
    let handle = client.watch::<u64>("a").unwrap();
    assert_eq!((client.close(), client.close()), (Ok(()), Ok(())));
    assert_eq!((*handle.get(), error_of(&handle)), (1, Some(ErrorKind::Closed)));
    assert_eq!([kind(client.watch::<u64>("a")), kind(client.put("a", &1))], [ErrorKind::Closed; 2]);
}

#[test]
fn random_revisions_produce_exactly_the_states_of_a_model() {
    for seed in 1..=5u64 {
        let mut random = Random(seed.wrapping_mul(0x9e37_79b9_7f4a_7c15));
        let (url, streams) = region();
        let handle = Client::new(url).unwrap().watch_prefix::<u64>("").unwrap();
        let (maps, mut stream, mut model) = (changes(&handle), next(&streams), BTreeMap::new());
        for revision in 2..200 {
            let before = model.clone();
            for lines_left in (0..=random.below(3)).rev() {
                let (name, value, reset) = (format!("k{}", random.below(6)), random.below(4), random.below(8) == 0);
                let mut record = entry(&name, revision, value);
                if reset {
                    model.clear();
                }
                if value == 0 {
                    record["deleted"] = true.into();
                    model.remove(&name);
                } else {
                    model.insert(name, value);
                }
                let mut message = update(revision, vec![record]);
                message["updates"][0]["replace"] = reset.into();
                message["more"] = (lines_left > 0).into();
                stream.send(message);
            }
            if model != before {
                assert_eq!(json!(next(&maps)), json!(model), "seed {seed}, revision {revision}");
            }
        }
    }
}

#[test]
fn the_age_includes_that_of_the_source() {
    let ((first, streams), (second, resumed)) = (region(), region());
    let handle = Client::builder([first, second]).build().unwrap().watch::<u64>("a").unwrap();
    let (values, mut stream) = (changes(&handle), next(&streams));
    let old = || handle.status().age >= Duration::from_secs(3600);
    for age in [3_600_000, 0, 3_600_000] {
        let mut message = update(1, vec![]);
        message["updates"][0]["source_age_ms"] = age.to_string().into();
        stream.send(message);
        eventually(|| old() == (age > 0));
    }
    stream.send(update(2, vec![entry("a", 2, 2)]));
    assert_eq!((next(&values), old(), handle.status().connected), (2, true, true));
    drop(stream);
    let mut stream = next(&resumed);
    stream.send(heartbeat(2));
    eventually(|| !old());
}
