// Package crossdc carries requests of the Consul API to the region that `?dc=` names. A Sender runs in
// the region of the client (the origin), and a Receiver in the other one.
//
// A blocking query holds no call between the regions while it waits. The Receiver parks it in the mailbox
// of the sending node. That node polls the mailbox with one call for all of its queries, and repeats
// those that have ended. A poll returns no data, so both regions authorize every response afresh.
//
// Invariants:
//
//	I1 a request carries the caller's name and permissions, and never its credential
//	I2 only blocking queries are sent more than once
//	I3 blocking queries and polls use a bounded share of the calls between nodes and between regions
//
// Sender and Receiver are safe for concurrent use.
package crossdc

import (
	"bytes"
	"encoding/json"
	"net/http"
	"time"

	"supercluster/internal/base/fault"
	"supercluster/registry"
	"supercluster/registry/access"
)

// The methods of the forwarded calls. Other regions depend on them and on the field names below.
const (
	MethodRequest = "/consul.v1.Consul/Forward"
	MethodPoll    = "/consul.v1.Consul/Poll"
)

// Both limits keep a message below the 4 MiB of a call between two nodes.
const (
	maxResponse = 3 << 20
	maxHead     = 1 << 20
)

// request is the head of a call of MethodRequest.
type request struct {
	Verb string
	// Target is the escaped path and query.
	Target       string
	CacheControl string `json:",omitempty"`
	// Partition is the name of the tenant in the origin.
	Partition string
	// Allowed is what the caller may do in the origin.
	Allowed []permission
	// ConsulToken is set if Allowed also has the rules for the names of services and nodes as Consul spells them.
	ConsulToken bool   `json:",omitempty"`
	Block       *block `json:",omitempty"`
}

// block describes a blocking query, and where to park it.
type block struct {
	Index   uint64
	Wait    time.Duration
	Mailbox string
	Ticket  uint64
	// Replaces is a mailbox that the node no longer polls. Its queries still count against their callers' limits.
	Replaces string `json:",omitempty"`
}

// response is the head of the answer to a request.
type response struct {
	// Parked is the epoch of the mailbox if the query waits there. The other fields are then empty.
	Parked string      `json:",omitempty"`
	Status int         `json:",omitempty"`
	Header http.Header `json:",omitempty"`
	// Error is the text of a failure, which Kind and RetryAfter describe further.
	Error      string        `json:",omitempty"`
	Kind       fault.Kind    `json:",omitempty"`
	RetryAfter time.Duration `json:",omitempty"`

	body []byte
}

// poll is a call of MethodPoll.
type poll struct {
	Mailbox string
	// Cancel has the tickets of the queries whose clients no longer wait.
	Cancel []uint64 `json:",omitempty"`
	// Hold asks to delay the answer until a query ends.
	Hold bool
}

// polled is the answer to a poll.
type polled struct {
	// Epoch changes when the mailbox loses its queries, as with a new leader. It is empty without a mailbox.
	Epoch string
	Ended []uint64 `json:",omitempty"`
}

// encode returns a message: one line of JSON, followed by the HTTP body.
func encode(head any, body []byte) ([]byte, error) {
	line, err := json.Marshal(head)
	if err != nil {
		return nil, fault.Wrap(fault.Internal, err, "cannot encode a message for another region")
	}
	if len(line) > maxHead {
		return nil, fault.New(fault.TooLarge, "the URL and the caller's permissions exceed the limit of %s for a request to another datacenter", fault.Size(maxHead)).
			WithHint("use a token whose roles list fewer names")
	}
	return append(append(line, '\n'), body...), nil
}

func decode(message []byte, head any) (body []byte, err error) {
	line, body, ok := bytes.Cut(message, []byte{'\n'})
	if !ok || len(line) > maxHead || json.Unmarshal(line, head) != nil {
		return nil, fault.New(fault.Invalid, "a message from another region is malformed")
	}
	return body, nil
}

// permission is a verb on a name, a prefix or a range. Keys need not be UTF-8.
type permission struct {
	Verb      access.Verb
	Kind      string
	Match     string
	Name, End []byte `json:",omitempty"`
}

var (
	matchNames = map[access.Match]string{access.MatchName: "name", access.MatchPrefix: "prefix", access.MatchRange: "range"}
	matches    = map[string]access.Match{"name": access.MatchName, "prefix": access.MatchPrefix, "range": access.MatchRange}
)

// relevant lists the permissions that the forwarded endpoints can require. All others are denied.
var relevant = []struct {
	kind  access.Thing
	verbs []access.Verb
}{
	{access.KindKV, []access.Verb{access.VerbGet, access.VerbList, access.VerbCreate, access.VerbPut, access.VerbDelete}},
	{access.KindLease, []access.Verb{access.VerbGet, access.VerbList, access.VerbCreate, access.VerbPut, access.VerbDelete, access.VerbHeartbeat}},
	{access.KindInstance, []access.Verb{access.VerbGet, access.VerbList, access.VerbCreate, access.VerbPut, access.VerbDelete, access.VerbHeartbeat}},
	{access.KindService, []access.Verb{access.VerbDiscover}},
	{access.KindConsulACL, []access.Verb{access.VerbGet, access.VerbPut, access.VerbDelete}},
}

func permissionsOf(who *access.Principal, in registry.NamespaceKey) (all []permission) {
	for _, on := range relevant {
		if on.kind == access.KindConsulACL && !who.Credential.Granted {
			continue
		}
		for _, verb := range on.verbs {
			for _, r := range who.Permissions(verb, on.kind, in.Tenant, in.Namespace) {
				all = append(all, permission{Verb: verb, Kind: on.kind.Name(), Match: matchNames[r.Match], Name: []byte(r.Name), End: []byte(r.End)})
			}
		}
	}
	return all
}

func limitOf(region string, in registry.NamespaceKey, allowed []permission) *access.Limit {
	requests := make([]access.Request, len(allowed))
	for i, p := range allowed {
		requests[i] = access.Request{Verb: p.Verb, Kind: access.GrantableNamed(p.Kind), Match: matches[p.Match], Name: string(p.Name), End: string(p.End)}
	}
	return access.NewLimit(region, in.Tenant, in.Namespace, requests)
}
