//! Options, tokens and TLS.

use std::fs;
use std::path::Path;

use serde_json::json;
use supercluster::Tls;

use crate::fake::serve;
use crate::server::SECURE;
use crate::*;

#[test]
fn invalid_options_are_rejected_without_showing_secrets() {
    let local = || Client::builder(["http://127.0.0.1:8500"]);
    let secure = |tls| Client::builder([&SECURE.url]).tls(tls);
    let urls =
        ["", "127.0.0.1:8500", "ftp://host", "http://host:99999", "http://a:secret@host", "http://host?t=secret"];
    let others = [
        Client::builder([""; 0]),
        Client::builder(["http://example.test"]).token("secret"),
        Client::builder(["http://127.0.0.1.example.test"]).token("secret"),
        local().token("secret\r\nX-Other: 1"),
        local().token(""),
        local().token("secret").token_file("token"),
        local().timeout(Duration::ZERO),
        local().tls(Tls::new()),
        secure(Tls::new().ca_file(SECURE.file("missing.pem"))),
        secure(Tls::new().ca_file(SECURE.file("ops.key"))),
        secure(SECURE.trust().client_certificate(SECURE.file("ops.pem"), SECURE.file("n1.key"))),
    ];
    for builder in urls.map(|url| Client::builder([url])).into_iter().chain(others) {
        let error = builder.build().unwrap_err();
        assert!(error.kind() == ErrorKind::Invalid && !format!("{error:?}").contains("secret"), "{error}");
    }
    for url in ["http://localhost:8500/", "http://[::1]:8500"] {
        assert!(!format!("{:?}", Client::builder([url]).token("secret").build().unwrap()).contains("secret"));
    }
}

#[test]
fn a_token_is_neither_redirected_nor_echoed() {
    let (sender, requests) = channel();
    let elsewhere = serve(move |exchange| drop(sender.send(exchange)));
    let redirect = serve(move |mut e| e.write(&format!("HTTP/1.1 302 X\r\nLocation: {elsewhere}\r\n\r\n")));
    let get = |url| Client::builder([url]).token_fn(|| Ok::<_, Error>("secret".into())).build()?.get_entry("a");
    assert!(get(redirect).unwrap_err().message().ends_with("redirects are not followed"));
    assert!(requests.try_recv().is_err());
    let echo = serve(|exchange| {
        let body = json!({"kind": "denied", "message": exchange.head});
        exchange.respond(403, body);
    });
    let error = get(echo).unwrap_err().to_string();
    assert!(error.contains("bearer [token]") && !error.contains("secret"), "{error}");
}

#[test]
fn tls_verifies_both_sides() {
    let windows = SECURE.file("windows.pem");
    fs::write(
        &windows,
        format!("\u{feff}{}", fs::read_to_string(SECURE.file("ca.pem")).unwrap().replace('\n', "\r\n")),
    )
    .unwrap();
    let get = |tls| Client::builder([&SECURE.url]).tls(tls).build().unwrap().get::<bool>("ready");
    let identified = |tls: Tls| tls.client_certificate(SECURE.file("ops.pem"), SECURE.file("ops.key"));
    assert_eq!(get(identified(Tls::new().ca_file(windows))), Ok(true));
    assert_eq!(kind(get(SECURE.trust())), ErrorKind::Unauthenticated);
    let untrusted = get(identified(Tls::new())).unwrap_err();
    assert!(untrusted.kind() == ErrorKind::Unauthenticated && untrusted.message().contains("certificate"));
}

#[test]
fn a_rotated_client_certificate_is_used() {
    let [chain, key] = ["pem", "key"].map(|extension| SECURE.file(&format!("rotated.{extension}")));
    let install = |name: &str, path: &Path| {
        fs::copy(SECURE.file(name), path).unwrap();
        let issued = fs::metadata(SECURE.file(name)).unwrap().modified().unwrap();
        fs::File::open(path).unwrap().set_modified(issued).unwrap();
    };
    install("ops.pem", &chain);
    install("ops.key", &key);
    let client = SECURE.builder().tls(SECURE.trust().client_certificate(&chain, &key)).build().unwrap();
    install("secure.pem", &chain);
    assert_eq!(client.get("ready"), Ok(true), "a pair that does not match is not used");
    install("secure.key", &key);
    assert!(matches!(kind(client.get::<bool>("ready")), ErrorKind::Denied | ErrorKind::Unauthenticated));
    install("ops.pem", &chain);
    install("ops.key", &key);
    assert_eq!(client.get("ready"), Ok(true));
}

#[test]
fn a_revoked_token_is_replaced_through_its_file() {
    let (operator, path) = (SECURE.client(), SECURE.file("token"));
    let issue = |name: &str| {
        let token = SECURE.cli(&format!("token create {name}"));
        SECURE.apply(
            name,
            &[json!({"kind": "binding", "name": name, "roles": ["reader"], "subjects": [{"token": name}]})],
        );
        fs::write(&path, format!("\u{feff}{}\r\n", token.trim())).unwrap();
    };
    issue("first");
    operator.put("guarded", &1).unwrap();
    let client = Client::builder([&SECURE.url]).tls(SECURE.trust()).token_file(&path).build().unwrap();
    let handle = client.watch::<u8>("guarded").unwrap();
    assert_eq!(kind(client.put("guarded", &0)), ErrorKind::Denied);
    SECURE.cli("token revoke first");
    eventually(|| error_of(&handle) == Some(ErrorKind::Unauthenticated));
    operator.put("guarded", &2).unwrap();
    assert_eq!((*handle.get(), handle.status().connected), (1, false));
    issue("second");
    eventually(|| *handle.get() == 2 && handle.status().connected);
}
