package discoveryspec

import (
	"fmt"
	"math/rand/v2"
	"regexp"
	"strings"
	"testing"

	pb "supercluster/api/gen/supercluster/v1"
	"supercluster/test/testutil/testgrpc"
)

func TestCheck(t *testing.T) {
	const consul = `consul {address: "http://c:8500"} `
	for text, want := range map[string]string{
		consul:                          "",
		`kubernetes {in_cluster: true}`: "",
		`etcd {endpoints: "https://e:2379" username: "u" password_secret: "etcd#password" tls {}}`:  "",
		`dns {names {name: "_http._tcp.Example.com."} servers: "fd00::1" servers: "10.0.0.1:8600"}`: "",
		``:                                                         "must have one of",
		consul + `dns {}`:                                          "cannot be combined with `consul`",
		consul + `service_prefix: "-a"`:                            "service_prefix",
		consul + `guard {max_percent: 101}`:                        "max_percent",
		consul + `guard {hold {seconds: -1}}`:                      "guard.hold",
		`consul {address: "c:8500"}`:                               "http or https URL",
		`consul {address: "http://u:hunter2@c"}`:                   "must not contain credentials",
		`consul {address: "http://c?token=hunter2"}`:               "must not contain credentials",
		`consul {address: "http://c" token_secret: "hunter2\n"}`:   "must name a secret",
		`consul {address: "http://c" tls {}}`:                      "requires an https address",
		`consul {address: "https://c" tls {ca: "x"}}`:              "tls.ca",
		`consul {address: "http://c" register: "Web_1"}`:           "cannot match",
		`kubernetes {in_cluster: true address: "https://k"}`:       "cannot be combined",
		`kubernetes {address: "https://k" namespaces: ["a", "a"]}`: "listed twice",
		`etcd {}`: "endpoints",
		`etcd {endpoints: ["http://a", "https://b"]}`:         "same scheme",
		`etcd {endpoints: "http://a" username: "u"}`:          "both",
		`dns {names {name: "web:80"}}`:                        "not a DNS name",
		`dns {names {name: "a.b"} names {name: "A.b."}}`:      "listed twice",
		`dns {names {name: "a.b"} servers: "ns.example.com"}`: "IP or IP:PORT",
		`dns {names {name: "a.b"} interval {nanos: 1}}`:       "below the minimum",
	} {
		m := &pb.Discovery{}
		testgrpc.FromText(t, m, text)
		err := Check(m)
		if got := fmt.Sprint(err); (err == nil) != (want == "") || !strings.Contains(got, want) || strings.Contains(got, "hunter2") {
			t.Errorf("%s: got %v, want %q", text, err, want)
		}
	}
}

func TestMatches_AgreesWithRegexp(t *testing.T) {
	random := rand.New(rand.NewPCG(45, 2))
	word := func(letters string) string {
		b := make([]byte, random.IntN(7))
		for i := range b {
			b[i] = letters[random.IntN(len(letters))]
		}
		return string(b)
	}
	for range 3000 {
		pattern, name := word("ab*"), word("ab")
		if want := regexp.MustCompile("^" + strings.ReplaceAll(pattern, "*", ".*") + "$").MatchString(name); Matches([]string{pattern}, name) != want {
			t.Fatalf("%q on %q: want %v", pattern, name, want)
		}
	}
}
