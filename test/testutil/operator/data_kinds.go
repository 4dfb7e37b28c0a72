package operator

import (
	"slices"
	"strings"
)

// The kinds of data that are not documents, and KindConfig. Put uses a kind as the name of its command.
const (
	KindConfig        = "config"
	KindKey           = "kv"
	KindSecret        = "secret"
	KindSecretVersion = "secret-version" // the name is NAME?version=N
	KindTransitKey    = "transit-key"    // an update rotates it, and it is read through its ciphertexts
	KindCiphertext    = "ciphertext"     // the name is the ciphertext, and the value its plaintext
	KindVaultPolicy   = "vault-policy"
	KindInstance      = "instance"
	KindRole          = "role"
	KindFrontend      = "frontend"
	KindSetting       = "setting" // the value is that of Setting
)

// The names of the items.
const (
	// Updated changes in every Update, and exists for each kind.
	Updated = "web"
	// Constant is written only by the first Update, so that each move also meets records that it has copied before.
	Constant = "constant"
	// Toggled is created and deleted in turn.
	Toggled = "toggled"
)

// Item is a piece of data in the namespace `default`. Its value is a number, or empty if the item must not exist.
type Item struct{ Kind, Name string }

func (i Item) String() string { return strings.TrimSpace(i.Kind + " " + i.Name) }

// scope says where an item is stored, and so which actions can lose it.
type scope int

const (
	// replicated items are readable in all regions, which return them to a region that has lost them.
	replicated scope = iota
	// stored items are in the group, or else in one region.
	stored
	// regional items are in the first region.
	regional
)

func (i Item) scope() scope {
	switch i.Kind {
	case KindKey, KindSecret, KindSecretVersion, KindTransitKey, KindCiphertext, KindVaultPolicy:
		return stored
	case KindRole, KindFrontend:
		return regional
	default:
		return replicated
	}
}

// documentKind has the fields of a document in YAML, with # for the value, and the path of the value in the API's JSON.
type documentKind struct{ kind, fields, path string }

const policyTarget = "target: {kind: service, name: web}, "

var documentKinds = []documentKind{
	{KindConfig, `value: "#"`, "value"},
	{"schema", `prefix: "unused#/", document: "type: object"`, "prefix"},
	{"flag", `variants: {"on": #, "off": 0}, default_variant: "on"`, "variants.on"},
	{"service", `metadata: {release: "#"}`, "metadata.release"},
	{"route", `hosts: [shop.example], prefix: "/#", service: web`, "prefix"},
	{"gateway", `listeners: [{name: http, port: #}]`, "listeners.0.port"},
	{KindFrontend, `service: web, addresses: [10.96.0.20], ports: [{port: #}]`, "ports.0.port"},
	{"consumer", `plan: "plan#", keys: [{name: one, hash: "sha256:` + strings.Repeat("a", 64) + `"}]`, "plan"},
	{"intention", `source: shop, destination: web, action: deny, description: "#"`, "description"},
	{"access", `target: {kind: route, name: web}, api_key: {header: "x-key#"}`, "api_key.header"},
	{"limit", `target: {kind: route, name: web}, rates: [{requests: #, per: 1s}]`, "rates.0.requests"},
	{"transform", `target: {kind: route, name: web}, request: {headers: {set: {x-release: "#"}}}`, "request.headers.set.x-release"},
	{"waf", `target: {kind: route, name: web}, mode: block, max_body: #`, "max_body"},
	{"telemetry", `target: {kind: gateway, name: web}, access_log: {to: "/var/log/#"}`, "access_log.to"},
	{"resilience", policyTarget + `bounds: {connections: #}`, "bounds.connections"},
	{"failover", policyTarget + `capacity: #`, "capacity"},
	{KindRole, `rules: [{verbs: [get], kinds: [config], names: ["#"]}]`, "rules.0.names.0"},
}

func (i Item) documentKind() documentKind {
	if n := slices.IndexFunc(documentKinds, func(k documentKind) bool { return k.kind == i.Kind }); n >= 0 {
		return documentKinds[n]
	}
	return documentKind{}
}

// Path returns the dotted path of the field whose digits are the value of a document. It is empty for other items.
func (i Item) Path() string { return i.documentKind().path }

// Placed reports whether an item is a document that has the home of the namespace.
func (i Item) Placed() bool { return i.Path() != "" && i.scope() == replicated }

// Document returns an item with a value as one line of YAML.
func (i Item) Document(value string) string {
	return "{kind: " + i.Kind + ", name: " + i.Name + ", " + strings.ReplaceAll(i.documentKind().fields, "#", value) + "}"
}

// Change is a new value of an item.
type Change struct {
	Item
	Value string
}

// changesOf returns the writes of the nth Update, counted from 0.
func changesOf(n int, value string) (all []Change) {
	for _, k := range documentKinds {
		all = append(all, Change{Item{k.kind, Updated}, value})
	}
	for _, kind := range []string{KindInstance, KindVaultPolicy, KindTransitKey, KindSecret, KindKey} {
		all = append(all, Change{Item{kind, Updated}, value})
	}
	if n == 0 {
		for _, kind := range []string{KindConfig, KindSecret, KindKey} {
			all = append(all, Change{Item{kind, Constant}, value})
		}
	}
	if n%2 == 1 {
		value = ""
	}
	return append(all, Change{Item{KindConfig, Toggled}, value}, Change{Item{KindKey, Toggled}, value})
}
