//! Callbacks that block, panic, or use the client.

use std::sync::Arc;

use crate::fake::{entry, region, replace, update};
use crate::*;

#[test]
fn a_blocked_callback_delays_only_itself_and_receives_the_last_values() {
    let (url, streams) = region();
    let handle = Client::new(url).unwrap().watch::<u64>("a").unwrap();
    let ((release, blocked), (sender, slow)) = (channel::<()>(), channel());
    handle.on_change(move |value| {
        sender.send(*value).unwrap();
        let _ = blocked.recv();
    });
    let (quick, mut stream) = (changes(&handle), next(&streams));
    for n in 2..=2000 {
        stream.send(update(n, vec![entry("a", n, n)]));
        assert_eq!(next(&quick), n);
        if n == 2 {
            assert_eq!(next(&slow), 2);
        }
    }
    drop(release);
    for n in 2000 - 1023..=2000 {
        assert_eq!(next(&slow), n);
    }
}

#[test]
fn a_panic_is_reported_and_the_callback_stays() {
    let (url, streams) = region();
    let (client, errors) = with_errors(Client::builder([url]));
    let (handle, (sender, values)) = (client.watch::<u64>("a").unwrap(), channel());
    handle.on_change(move |value| {
        assert!(*value > 3, "too small");
        sender.send(*value).unwrap();
    });
    let mut stream = next(&streams);
    (2..=4).for_each(|n| stream.send(update(n, vec![entry("a", n, n)])));
    assert_eq!(next(&values), 4);
    assert_eq!(next(&errors).to_string(), "callback: a callback panicked: too small");
    stream.send(update(5, vec![entry("a", 5, "text")]));
    assert_eq!(next(&errors).kind(), ErrorKind::Decode, "the repeated panic is reported once");
}

#[test]
fn a_panic_in_deserialize_is_a_decode_error() {
    struct Fragile;
    impl<'de> serde::Deserialize<'de> for Fragile {
        fn deserialize<D: serde::Deserializer<'de>>(_: D) -> Result<Self, D::Error> {
            panic!("fragile")
        }
    }
    assert_eq!(kind(Client::new(region().0).unwrap().watch::<Fragile>("a")), ErrorKind::Decode);
}

#[test]
fn an_unchanged_value_causes_no_call() {
    let (url, streams) = region();
    let handle = Client::new(url).unwrap().watch::<u64>("a").unwrap();
    let (sender, values) = channel();
    let callback = handle.follow(move |value| sender.send(*value).unwrap());
    let mut stream = next(&streams);
    stream.send(replace(2, "a", vec![entry("a", 1, 1)]));
    stream.send(update(3, vec![entry("a", 3, 1)]));
    stream.send(update(4, vec![entry("a", 4, 2)]));
    assert_eq!((next(&values), next(&values)), (1, 2));
    callback.cancel();
    stream.send(update(5, vec![entry("a", 5, 3)]));
    assert!(values.recv().is_err(), "a canceled callback is dropped");
}

#[test]
fn a_callback_can_use_and_close_its_client() {
    let (url, streams) = region();
    let client = Client::new(url).unwrap();
    let (handle, (sender, results)) = (client.watch::<u64>("a").unwrap(), channel());
    let (own, alive) = (handle.clone(), Arc::new(()));
    let witness = Arc::downgrade(&alive);
    handle.on_change(move |_| {
        let _ = &alive;
        sender.send((own.status().revision, client.watch::<u64>("b").map(|b| *b.get()), client.close())).unwrap();
    });
    drop(handle);
    let mut stream = next(&streams);
    stream.send(update(2, vec![entry("a", 2, 2)]));
    assert_eq!(next(&results), (2, Ok(1), Ok(())));
    stream.wait_closed();
    eventually(|| witness.upgrade().is_none());
}
