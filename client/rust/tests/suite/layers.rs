//! Layered configuration.

use serde_json::{Value, json};
use supercluster::{Expect, Format, Layer, Layers};

use crate::server::PLAIN;
use crate::*;

#[test]
fn layers_merge_and_name_their_origin() {
    let (client, errors) = with_errors(PLAIN.builder());
    client.put("layers/shared", &json!({"db": {"host": "shared", "pool": 2}, "tags": [1, 2], "debug": null})).unwrap();
    client.put("layers/web", &json!({"db": {"pool": 3}, "tags": [3], "log": "off"})).unwrap();
    let defaults = json!({"db": {"host": "localhost", "port": 5432}, "debug": true, "log": {"level": 1}});
    let layers = Layers::new().defaults(defaults).shared("layers/shared").service("layers/web");
    let config = client.watch_layers::<Value>(layers.region("layers/in-{region}")).unwrap();
    let values = changes(&config);
    let merged = json!({"db": {"host": "shared", "port": 5432, "pool": 3}, "tags": [3], "log": "off", "debug": true});
    assert_eq!(*config.get(), merged);
    let origins = ["port", "host", "pool", "user"].map(|key| config.origin(&["db", key]));
    assert_eq!(origins, [Some(Layer::Defaults), Some(Layer::Shared), Some(Layer::Service), None]);
    assert_eq!((config.origin(&["debug"]), config.origin(&["log", "level"])), (Some(Layer::Defaults), None));

    // The origin changes although the value does not.
    client.put("layers/in-dc1", &json!({"db": {"pool": 3}})).unwrap();
    eventually(|| config.origin(&["db", "pool"]) == Some(Layer::Region));
    client.put("layers/in-dc1", &[1]).unwrap();
    assert!(next(&errors).message().ends_with("a layer must be an object"));
    assert_eq!((&*config.get(), error_of(&config)), (&merged, Some(ErrorKind::Decode)));
    client.put("layers/in-dc1", &json!({"db": {"pool": 4}})).unwrap();
    assert_eq!((&next(&values)["db"]["pool"], error_of(&config)), (&json!(4), None));
    client.delete("layers/in-dc1").unwrap();
    assert_eq!(next(&values), merged);
}

#[test]
fn defaults_alone_need_no_server() {
    let client = Client::new(fake::down()).unwrap();
    let config = client.watch_layers::<Value>(Layers::new().defaults(json!({"a": 1}))).unwrap();
    assert_eq!((&*config.get(), config.origin(&["a"])), (&json!({"a": 1}), Some(Layer::Defaults)));
    assert_eq!(kind(client.watch_layers::<Value>(Layers::new().defaults(5))), ErrorKind::Invalid);
    assert_eq!(kind(client.watch_layers::<u8>(Layers::new())), ErrorKind::Decode);
}

#[test]
fn empty_layers_and_keys_set_nothing() {
    let (client, defaults) = (PLAIN.client(), json!({"db": {"port": 1}}));
    for (text, format) in [("# none\n", Format::Yaml), ("db:\n  # port: 2\n", Format::Yaml), ("\n", Format::Text)] {
        client.put_entry("layers/empty", text, format, Expect::Any).unwrap();
        let config =
            PLAIN.client().watch_layers::<Value>(Layers::new().defaults(&defaults).shared("layers/empty")).unwrap();
        assert_eq!((&*config.get(), config.origin(&["db"])), (&defaults, Some(Layer::Defaults)));
    }
}
