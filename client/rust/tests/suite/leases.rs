//! What the scenario suite cannot show: exact times, and requests that are never answered.

use std::sync::atomic::{AtomicBool, Ordering};
use std::sync::mpsc::channel;
use std::sync::{Arc, Mutex};
use std::thread::sleep;
use std::time::{Duration, Instant};

use serde_json::json;
use supercluster::{Cancel, Client, ErrorKind};

use crate::{PATIENCE, fake, kind, next};

fn connect(url: String) -> Client {
    Client::builder([url]).timeout(PATIENCE).build().unwrap()
}

#[test]
fn a_slow_response_does_not_extend_the_lease() {
    let (renewed, granted) = (Arc::new(Mutex::new(Instant::now())), Arc::new(AtomicBool::new(false)));
    let (arrived, started, silent) = (renewed.clone(), granted.clone(), AtomicBool::new(false));
    let client = connect(fake::serve(move |exchange| {
        let keep_alive = exchange.head.contains("keep-alives");
        if keep_alive && silent.load(Ordering::SeqCst) {
            return exchange.wait_closed();
        }
        *arrived.lock().unwrap() = Instant::now();
        if keep_alive {
            sleep(Duration::from_millis(150));
            silent.store(started.load(Ordering::SeqCst), Ordering::SeqCst);
        }
        exchange.respond(200, json!({}));
    }));
    let lease = client.grant(Duration::from_secs(1)).unwrap();
    granted.store(true, Ordering::SeqCst);
    while let (now, Ok(())) = (Instant::now(), lease.wait(Duration::from_millis(1))) {
        assert!(now < *renewed.lock().unwrap() + Duration::from_millis(900));
    }
    assert!(lease.expiry() <= *renewed.lock().unwrap() + Duration::from_secs(1));
    assert_eq!(kind(lease.check()), ErrorKind::Lost);
}

#[test]
fn a_canceled_request_revokes_its_lease() {
    let (cancel, (sender, revoked)) = (Cancel::new(), channel());
    let trigger = cancel.clone();
    let client = connect(fake::serve(move |exchange| {
        if exchange.head.contains("lock-acquire") {
            trigger.cancel();
            return exchange.wait_closed();
        }
        if exchange.head.starts_with("delete /api/v1/leases/") {
            let _ = sender.send(());
        }
        exchange.respond(200, json!({}));
    }));
    assert_eq!(kind(client.lock("a").cancel_with(&cancel).acquire()), ErrorKind::Canceled);
    next(&revoked);
    assert_eq!(kind(client.lock("a").permits(0).try_acquire()), ErrorKind::Invalid);
    assert_eq!(kind(client.lock("a").permits(2).campaign()), ErrorKind::Invalid);
    assert_eq!(kind(client.lock("a").ttl(Duration::ZERO).acquire()), ErrorKind::Invalid);
}
