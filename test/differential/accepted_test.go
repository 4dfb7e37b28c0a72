package differential

import (
	"fmt"
	"regexp"
	"strings"
)

// difference is one field of one response. The field "response" is the status with a body that is not JSON.
type difference struct{ request, field, consul, ours string }

// exception accepts the differences that match its regular expressions, which are anchored at the start for the
// request, at the end for the field, and at both for the values. An empty one matches everything.
type exception struct {
	request, field, consul, ours string
	// also is a further condition.
	also   func(difference) bool
	reason string
}

// accepted is every difference from Consul 1.7.3 that the test allows. A reason that starts with a version names
// the place in that version's source which behaves as we do. The others differ on purpose.
var accepted = []exception{
	// Later versions of Consul.
	{field: `\.(ExposedPort|Interval|Timeout)`, consul: absent, ours: `0?`, reason: "1.16.3: structs.HealthCheck"},
	{field: `\.PeerName`, consul: absent, ours: `()`, reason: "1.16.3: structs.NodeService"},
	{field: `Proxy\.Mode`, consul: absent, ours: `()`, reason: "1.16.3: structs.ConnectProxyConfig"},
	{field: `\.Service(Locality|SocketPath)`, consul: absent, ours: `(null)?`, reason: "1.16.3: structs.ServiceNode"},
	{field: `\.Port`, consul: `0`, ours: absent, request: `GET /v1/(catalog|health|query)|PUT /v1/txn`, reason: "1.16.3: structs.NodeService omits port 0"},
	{field: `\.Datacenter`, consul: absent, ours: `dc1`, request: `GET /v1/agent/`, reason: "1.16.3: buildAgentService"},
	{field: `Service\.(Peer|SamenessGroup|Failover\.Targets)`, consul: absent, ours: `(null)?`, reason: "1.16.3: structs.ServiceQuery"},
	{field: `(Meta\.consul-version|TXT "consul-version=1.16.3")`, consul: absent, reason: "1.16.3: handleAliveMember"},
	{field: `Meta\.version`, consul: `1\.7\.3`, ours: `1\.16\.3`, reason: "1.16.3: its version"},
	{request: `PUT /v1/txn`, consul: `413 .*\(129 > 64\)`, ours: `413 .*\(129 > 128\)`, reason: "1.16.3: maxTxnOps"},
	{
		request: `PUT /v1/agent/check/`, consul: `200 |500 CheckID .* does not have associated TTL`, ours: `404 Unknown check ID .*`,
		reason: "1.16.3: vetCheckUpdateWithAuthorizer",
	},
	{request: `PUT /v1/agent/service/`, consul: `200 |404 No service registered .*`, ours: `404 Unknown service ID .*`, reason: "1.16.3: vetServiceUpdateWithAuthorizer"},
	{request: `PUT /v1/agent/check/register`, consul: `500 ServiceID .* does not exist`, ours: `404 .*`, also: sameText, reason: "1.16.3: AgentRegisterCheck"},
	{request: `GET /v1/agent/health/.*format=text`, consul: `404 ".*"`, ours: `404 .*`, also: sameText, reason: "1.16.3: AgentHealthServiceByID sends plain text"},
	{consul: `500 Must provide service name with ID`, ours: `500 Must provide service name \(Service.Service\) when service ID is provided`, reason: "1.16.3: servicePreApply"},
	{consul: `500 failed inserting check: Missing service registration .*`, ours: `500 Unknown service ID 'none' for check ID 'c'`, reason: "1.16.3: vetRegisterWithACL"},
	{consul: `.* invalid duration x`, ours: `.* invalid duration "x"`, also: sameWithoutQuotes, reason: "1.16.3: built with a Go version whose time.ParseDuration quotes"},
	{field: `Results\[\]\.KV\.ModifyIndex`, request: `PUT /v1/txn.*"(set|cas|lock)"`, also: earlierWrite, reason: "1.16.3: kvsSetTxn returns the old index if nothing changes"},

	// Values that describe the process, or that clients only pass back.
	{field: `consul\.Port|Services\[\]\.Port`, consul: `\d{5}`, ours: `\d{5}`, request: `GET /v1/catalog/node(-services)?/[nN]1`, reason: "each server has its own Raft port"},
	{field: `Meta\.(raft_version|serf_protocol_\w+)`, ours: absent, reason: "the servers do not speak Consul's Raft and gossip protocols"},
	{field: `\.ContentHash`, consul: `[0-9a-f]+`, ours: `[0-9a-f]+`, reason: "the hash is opaque"},
	{field: `response|\.What`, consul: `400 Conflicting flags: .*|failed index check .*`, also: sameWithoutDigits, reason: "the text contains indexes"},
	{field: `\.LTime`, consul: `\d+`, ours: `\d+`, reason: "it is the revision"},

	// Indexes.
	{field: `X-Consul-Index`, consul: `moved|decreased|missed a change`, ours: `stayed|moved`, reason: "an index here follows only its own service, node or keys, and never decreases"},
	{
		field: `X-Consul-Index`, consul: `stayed`, ours: `moved`, request: `GET /v1/(catalog/|health/|query/.*/ex)`,
		reason: "a service and its checks are one instance, as are a node and its checks",
	},
	{
		field: afterTreeDelete + `X-Consul-Index`, consul: `stayed`, ours: `moved`, request: `GET /v1/kv/.*(recurse|keys)`,
		reason: "Consul records only the prefix of a recursive delete, so a longer prefix returns to an old index",
	},
	{field: `\.ModifyIndex`, request: `GET /v1/(catalog|health|query/.*/execute)|PUT /v1/txn.*(?i:"(node|service|check)":\{)`, also: laterWrite, reason: "so a change of one raises the indexes of the others"},

	// Behavior that differs on purpose.
	{field: `response`, also: longerText, reason: "an error continues with its cause"},
	{
		request: `GET /v1/agent/checks\?filter=Unknown`, consul: `200 \{\}|500 Selector "Unknown" is not valid`, ours: `500 Failed to create .*: Selector "Unknown" is not valid`,
		reason: "every endpoint validates a filter before it has results; in Consul, only this one does not",
	},
	{field: `\.ServiceTags(\[\])?`, request: `GET /v1/(health|agent|query)`, also: ofCheck, reason: "a check shows the current tags of its service, not those at its last write"},
	{field: `^\.(Index|LastContact|KnownLeader|ConsistencyLevel)`, request: `GET /v1/query/`, ours: absent, reason: "these are only in the headers"},
	{field: `Checks\[\]\.Definition\.\w+`, request: `GET /v1/agent/health/`, consul: `(0s|null|false)?`, ours: absent, reason: "empty fields of a definition are omitted, as in /v1/health"},
	{field: `\.(Checks|Service\.Tags)`, request: `GET /v1/query/.*/execute|PUT /v1/txn`, consul: `null`, ours: `\[\]`, reason: "empty lists are [], as in /v1/health"},
	{field: ` PTR .*\.service\.dc1\.consul\.`, request: `DNS PTR`, reason: "of several services with one address, another one can be named"},
	{
		request: `GET /v1/agent/health/service/name/.*format=text`, consul: `503 (critical|maintenance)`, ours: `503 (critical|maintenance)`,
		reason: "of several instances with status 503, Consul names the state of the first in a map",
	},
	{request: `PUT /v1/kv/.*acquire=`, consul: `200 false`, ours: `500 invalid session .*`, reason: "an unknown session is an error even during a lock delay"},
	{field: `Rcode`, request: `DNS PTR`, consul: `SERVFAIL`, ours: `NXDOMAIN`, reason: "there are no recursors"},
	{field: `Rcode`, request: `DNS SRV \S+\.node\.`, consul: `NOERROR`, ours: `NXDOMAIN`, reason: "a node that does not exist has no name, whatever the type"},
	{field: `^Extra after 0\.\S+ TXT .*`, ours: absent, reason: "an empty response has no additional records"},
	{field: `^Answer\.\S+ TXT "(rack|Snake_Key)=.*`, request: `DNS ANY \S+\.node\.`, ours: absent, reason: "a name with a CNAME can have no other answer"},
	{field: `^Extra after 1\.\S+ TXT "(rack|Snake_Key)=.*`, request: `DNS ANY \S+\.node\.`, consul: absent, reason: "so its metadata is in the additional section"},
}

// sameText reports whether two errors differ only in their status and in quotes.
func sameText(d difference) bool {
	return strings.Trim(d.consul[4:], `"`) == strings.Trim(d.ours[4:], `"`)
}

func sameWithoutQuotes(d difference) bool {
	return strings.ReplaceAll(d.consul, `"`, "") == strings.ReplaceAll(d.ours, `"`, "")
}

func longerText(d difference) bool {
	return d.consul >= "400" && len(d.consul) > 4 && strings.HasPrefix(d.ours, d.consul)
}

func sameWithoutDigits(d difference) bool {
	return d.consul[:min(3, len(d.consul))] == d.ours[:min(3, len(d.ours))] && digits.ReplaceAllString(d.consul, "") == digits.ReplaceAllString(d.ours, "")
}

func ofCheck(d difference) bool { return !strings.Contains(d.field, "Service.") }

// lead returns by how many writes our index is ahead of Consul's.
func lead(d difference) int {
	var consul, ours int
	if _, err := fmt.Sscanf(d.consul+" "+d.ours, "write %d write %d", &consul, &ours); err != nil {
		return 0
	}
	return ours - consul
}

func laterWrite(d difference) bool { return lead(d) > 0 && !strings.Contains(d.field, ".KV.") }

func earlierWrite(d difference) bool { return lead(d) < 0 }

// patterns are the compiled expressions of each exception.
var patterns = func() (all [][4]*regexp.Regexp) {
	compile := func(format, pattern string) *regexp.Regexp {
		if pattern == "" {
			return regexp.MustCompile("")
		}
		return regexp.MustCompile(fmt.Sprintf("(?s)"+format, pattern))
	}
	for _, e := range accepted {
		all = append(all, [4]*regexp.Regexp{compile("^(%s)", e.request), compile("(%s)$", e.field), compile("^(%s)$", e.consul), compile("^(%s)$", e.ours)})
	}
	return all
}()

func isAccepted(d difference) bool {
	for i, p := range patterns {
		if p[2].MatchString(d.consul) && p[3].MatchString(d.ours) && p[0].MatchString(d.request) && p[1].MatchString(d.field) && (accepted[i].also == nil || accepted[i].also(d)) {
			return true
		}
	}
	return false
}
