//! Feature flags.

use serde::Deserialize;
use serde_json::{Value, json};
use supercluster::flags::{Definition, ErrorCode, Reason};

use crate::fake::{entry, region, update};
use crate::server::PLAIN;
use crate::*;

fn vectors(section: &str) -> Vec<Value> {
    let text = std::fs::read("../flags/testdata/vectors.json").unwrap();
    let list = Vec::deserialize(&serde_json::from_slice::<Value>(&text).unwrap()[section]).unwrap();
    assert!(!list.is_empty());
    list
}

#[test]
fn evaluations_match_the_shared_vectors() {
    for case in vectors("cases") {
        let flag = Definition::deserialize(&case["flag"]).unwrap_or_else(|e| panic!("{}: {e}", case["name"]));
        for want in case["evaluations"].as_array().unwrap() {
            let got = flag.evaluate(&want["context"]);
            let same_number = got.value.is_number() && got.value.as_f64() == want["value"].as_f64();
            let same = (same_number || *got.value == want["value"]) && got.variant == want["variant"];
            assert!(same && got.reason.to_string() == want["reason"], "{}: got {got:?}, want {want}", case["name"]);
        }
    }
}

#[test]
fn the_invalid_vectors_are_rejected() {
    for case in vectors("invalid") {
        assert!(Definition::deserialize(&case["flag"]).is_err(), "{}", case["name"]);
    }
}

#[test]
fn flags_follow_the_server() {
    let flags = PLAIN.client().flags_with_prefix("live").unwrap();
    let user = json!({"targetingKey": "u", "plan": "pro"});
    assert_eq!(flags.details("live", &user, 7).reason, Reason::Error(ErrorCode::FlagNotFound));
    let (sender, changed) = channel();
    flags.on_change(move |definitions| sender.send(definitions.len()).unwrap());
    let rules = json!([
        {"name": "pro", "when": [{"attribute": "plan", "in": ["pro"]}], "variant": "half"},
        {"split": [{"variant": "one", "percent": 0}, {"variant": "half", "percent": 100}]},
    ]);
    let variants = json!({"one": 1.0, "half": 0.5});
    PLAIN.apply(
        "live",
        &[json!({"kind": "flag", "name": "live", "variants": variants, "default_variant": "one", "rules": rules})],
    );
    assert_eq!(next(&changed), 1);
    assert_eq!((flags.get("live", 7), flags.get("live", 7.0), flags.get("live", false)), (1, 1.0, false));
    let details = flags.details("live", &user, 7.0);
    assert_eq!((details.value, details.variant.as_deref(), details.rule.as_deref()), (0.5, Some("half"), Some("pro")));
    assert_eq!(flags.details("live", &json!({"targetingKey": 5}), 7.0).reason, Reason::Split);
    let mismatch = flags.details("live", &user, 7);
    assert_eq!((mismatch.value, mismatch.reason), (7, Reason::Error(ErrorCode::TypeMismatch)));
    PLAIN.cli("delete flag live");
    assert_eq!((next(&changed), flags.get("live", 7)), (0, 7));
}

#[test]
fn a_bad_definition_is_reported_and_the_previous_one_stays() {
    let (url, streams) = region();
    let (client, errors) = with_errors(Client::builder([url]));
    let (flags, mut stream) = (client.flags().unwrap(), next(&streams));
    let rules = [
        (json!({"variant": "on"}), ""),
        (json!({"split": [{"variant": "off", "percent": 90}]}), "must add up to 100"),
        (json!({"variant": "maybe"}), "no variant \"maybe\""),
        (json!({"when": [{"attribute": "a", "matches": "x"}], "variant": "off"}), "unknown field `matches`"),
    ];
    for (revision, (rule, reason)) in (2..).zip(rules) {
        let flag =
            json!({"name": "f", "variants": {"on": true, "off": false}, "default_variant": "off", "rules": [rule]});
        stream.send(update(revision, vec![entry("f", revision, flag)]));
        if !reason.is_empty() {
            let error = next(&errors);
            assert!(error.kind() == ErrorKind::Decode && error.message().contains(reason), "{error}");
            assert!(flags.get("f", false));
        }
    }
}
