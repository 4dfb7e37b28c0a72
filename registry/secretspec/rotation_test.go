package secretspec

import (
	"math/rand/v2"
	"strings"
	"testing"

	"google.golang.org/protobuf/proto"

	pb "supercluster/api/gen/supercluster/v1"
	"supercluster/test/testutil/testgrpc"
)

func rotating(t *testing.T, settings string) *pb.Secret {
	t.Helper()
	m := &pb.Secret{Name: "self", Rotation: &pb.SecretRotation{}}
	testgrpc.FromText(t, m.GetRotation(), settings)
	return m
}

func TestCheckRotation_Defaults(t *testing.T) {
	const hour, password = " overlap {seconds: 3600}", `password {field: "password" length: 32}`
	for in, want := range map[string]string{
		`password {}`:            password + hour,
		`key_pair {} overlap {}`: `key_pair {algorithm: "ed25519"} overlap {}`,
		`postgres {address: "db" role: "r" admin_secret: "a"}`:     `postgres {address: "db" role: "r" admin_secret: "a" database: "postgres" sslmode: "verify-full"}` + hour,
		`webhook {url: "http://localhost/" signing_secret: "a#b"}`: `webhook {url: "http://localhost/" signing_secret: "a#b" timeout {seconds: 10} ` + password + `}` + hour,
	} {
		m := rotating(t, in)
		for range 2 {
			if err := Check(m); err != nil || !proto.Equal(m, rotating(t, want)) {
				t.Errorf("%s: got %v, %v", in, m, err)
			}
		}
	}
}

func TestCheckRotation_Rejects(t *testing.T) {
	const pg, hook = `postgres {address: "db" admin_secret: "a" `, `webhook {signing_secret: "a#b" `
	for in, want := range map[string]string{
		``:                                     "exactly one",
		`password {} key_pair {}`:              "exactly one",
		`password {} every {}`:                 "rotation.every",
		`password {} overlap {seconds: -1}`:    "rotation.overlap",
		`password {length: 15}`:                "password.length",
		`password {characters: "a-zA-Z0-9"}`:   "ranges",
		`password {characters: "0123456789é"}`: "ASCII",
		`password {field: "a\n"}`:              "password.field",
		`key_pair {algorithm: "dsa"}`:          "ed25519",
		pg + `}`:                               "role: is missing",
		pg + `role: "r" in_place: true} overlap {seconds: 1}`:                    "must be 0s with in_place",
		pg + `role: "r" fallback_addresses: "u:canary@db"}`:                      "fallback_addresses[0]",
		pg + `role: "r" ` + strings.Repeat(`fallback_addresses: "db" `, 8) + `}`: "the limit is 7",
		pg + `role: "r" connect_timeout {seconds: 31}}`:                          "connect_timeout",
		pg + `role: "none"}`:                                                     "reserved",
		pg + `role: "r" sslmode: "prefer"}`:                                      "sslmode",
		pg + `role: "r" ca: "canary"}`:                                           "PEM",
		pg + `role: "r" sslmode: "require" ca: "x"}`:                             "requires sslmode",
		pg + `role: "` + strings.Repeat("é", 32) + `"}`:                          "postgres.role",
		`postgres {address: "postgres://u:canary@db/" role: "r"}`:                "postgres.address",
		`postgres {address: "db" role: "r" admin_secret: "self"}`:                "must not be the secret",
		hook + `url: "http://hooks.example/"}`:                                   "must use https",
		hook + `url: "https://u:canary@hooks.example/"}`:                         "must not contain a user",
		hook + `url: "https://hooks.example/" timeout {seconds: 31}}`:            "webhook.timeout",
		`webhook {url: "https://hooks.example/" signing_secret: "whsec_canary"}`: "NAME#FIELD",
	} {
		if err := Check(rotating(t, in)); err == nil || !strings.Contains(err.Error(), want) || strings.Contains(err.Error(), "canary") {
			t.Errorf("%s: got %v, want an error with %q", in, err, want)
		}
	}
}

func TestPostgresAddress(t *testing.T) {
	for address, want := range map[string]uint16{
		"db": 5432, "DB.example.:6432": 6432, "192.0.2.1:1": 1, "[2001:db8::1]": 5432, "[2001:db8::1]:2": 2,
		"": 0, "db:": 0, "db:0": 0, "db:65536": 0, "/run/postgresql": 0, "a,b": 0, "2001:db8::1": 0, "[db]": 0,
	} {
		if _, port, ok := PostgresAddress(address); ok != (want != 0) || ok && port != want {
			t.Errorf("%q: got %d, %v", address, port, ok)
		}
	}
	random := rand.New(rand.NewPCG(1, 2))
	for range 20000 {
		address := make([]byte, random.IntN(8))
		for i := range address {
			address[i] = "a1:[]./, %@"[random.IntN(11)]
		}
		if host, port, ok := PostgresAddress(string(address)); ok && (host == "" || port == 0 || strings.ContainsAny(host, "[]/, %@")) {
			t.Fatalf("%q: got %q, %d", address, host, port)
		}
	}
}
