//go:build integration

package scenario

import (
	"context"
	"fmt"
	"os"
	"strings"
	"testing"

	pb "supercluster/api/gen/supercluster/v1"
	"supercluster/test/testutil/wait"
)

// formats changes the stored format of one entry under an open handle.
func (s *suite) formats(t *testing.T) {
	const name = "app/formats/café & co"
	value := func(n int) object {
		return object{"max": n, "ratio": 0.5, "on": true, "tags": []string{"ü", "😀"}, "db": object{"host": "a"}}
	}
	revision := s.put(t, name, value(1))
	h := s.clients.watch(t, name, value(1))
	h.isCurrent(t, revision)

	s.store(t, name, pb.Format_FORMAT_YAML, "max: 2\r\nratio: 0.5\r\n\"on\": true\r\ntags: [ü, 😀]\r\ndb:\r\n  host: a\r\n")
	h.reaches(t, value(2))
	s.store(t, name, pb.Format_FORMAT_TOML, "max = 3\nratio = 0.5\non = true\ntags = ['ü', '😀']\n[db]\nhost = 'a'\n")
	h.reaches(t, value(3))
	for _, text := range []string{"two\nlines\u2028\u0085\"ü\"\n", "42", ""} {
		s.store(t, name, pb.Format_FORMAT_TEXT, text)
		h.reaches(t, text)
	}
	// Values that some languages treat as absent, or as equal to each other.
	for _, value := range []any{0, false, []any{}, object{}, 1, true} {
		s.put(t, name, value)
		h.reaches(t, value)
	}
	h.isCurrent(t, s.put(t, name, true)) // the same value causes no callback
	s.store(t, name, pb.Format_FORMAT_JSON, "null")
	h.reaches(t, nil)
}

// writes checks that every client sees what each of the others writes.
func (s *suite) writes(t *testing.T) {
	const name = "app/out/größe 100%?#"
	s.put(t, name, "nobody")
	h := s.clients.watch(t, name, "nobody")
	for _, d := range s.clients {
		value := object{"writer": d.name, "text": "ü\n😀"}
		var revision uint64
		fleet{d}.each(t, func(d *driver) error { return d.call(object{"op": "put", "name": name, "value": value}, &revision) })
		h.reaches(t, value)
		h.isCurrent(t, revision)
	}
}

func (s *suite) missingAndDenied(t *testing.T) {
	s.clients.rejects(t, "not-found", object{"op": "watch", "handle": "missing", "name": "app/missing"})
	h := s.clients.open(t, object{"op": "watch", "name": "app/missing", "default": 7}, 7)
	h.is(t, "a missing entry", func(s status) bool { return !s.Exists && s.Error == "" })

	// A default must not hide a missing permission.
	s.put(t, "private/key", "secret")
	s.clients.rejects(t, "denied", object{"op": "watch", "handle": "denied", "name": "private/key", "default": "none"})
	s.clients.rejects(t, "denied", object{"op": "prefix", "handle": "denied", "prefix": "private/"})
	s.clients.rejects(t, "denied", object{"op": "put", "name": "app/missing", "value": 1})

	revision := s.put(t, "app/missing", 8)
	h.reaches(t, 8)
	h.isCurrent(t, revision)
}

func (s *suite) deleted(t *testing.T) {
	const name, other = "app/deleted/a", "app/deleted/b"
	s.txn(t, object{name: 1, other: 2})
	plain := s.clients.watch(t, name, 1)
	withDefault := s.clients.open(t, object{"op": "watch", "name": name, "default": -1}, 1)
	all := s.clients.prefix(t, "app/deleted/", object{name: 1, other: 2})

	s.remove(t, name)
	withDefault.reaches(t, -1)
	withDefault.is(t, "a missing entry", func(s status) bool { return !s.Exists && s.Error == "" })
	plain.is(t, "not-found", func(s status) bool { return !s.Exists && s.Error == "not-found" })
	all.reaches(t, object{other: 2})
	s.remove(t, other)
	all.reaches(t, object{})

	revision := s.put(t, name, 3)
	all.reaches(t, object{name: 3})
	for _, h := range []*handle{plain, withDefault} {
		h.reaches(t, 3)
		h.isCurrent(t, revision)
	}

	// The two handles share a target, which must outlive either of them.
	must(t, withDefault.close())
	s.put(t, name, 4)
	plain.reaches(t, 4)
	all.reaches(t, object{name: 4})
}

func (s *suite) wrongType(t *testing.T) {
	const name = "app/typed"
	s.put(t, name, "ten")
	s.clients.rejects(t, "decode", object{"op": "watch", "handle": "typed", "name": name, "type": "int"})

	s.put(t, name, 0)
	typed := s.clients.open(t, object{"op": "watch", "name": name, "type": "int"}, 0)
	untyped := s.clients.watch(t, name, 0)
	for i, wrong := range []any{"ten", 1.5, true, object{"max": 1}} {
		s.clients.forgetReports()
		s.put(t, name, wrong)
		untyped.reaches(t, wrong)
		typed.is(t, "a decode error", func(s status) bool { return s.Error == "decode" && s.Connected })
		s.clients.reports(t, "decode")

		revision := s.put(t, name, i+1)
		untyped.reaches(t, i+1)
		typed.reaches(t, i+1)
		typed.isCurrent(t, revision)
	}

	s.store(t, name, pb.Format_FORMAT_TEXT, "42\n")
	typed.reaches(t, 42)
	untyped.reaches(t, "42\n")

	// Valid YAML that has no JSON form.
	s.store(t, name, pb.Format_FORMAT_YAML, "max: .inf\n")
	untyped.is(t, "a decode error", func(s status) bool { return s.Error == "decode" })
}

// largeValue uses values of the maximum size, with characters that network reads split and that JSON escapes.
func (s *suite) largeValue(t *testing.T) {
	const name, size = "app/large/a", 1 << 20
	first, second := strings.Repeat("x", size), strings.Repeat("😀é\"\n", size/8)
	s.store(t, name, pb.Format_FORMAT_TEXT, first)
	h := s.clients.watch(t, name, first)
	s.store(t, name, pb.Format_FORMAT_TEXT, second)
	h.reaches(t, second)

	// Together, these exceed gRPC's default message limit of 4 MiB.
	all := object{name: second}
	for i := range 4 {
		all[fmt.Sprint(name, i)] = first
		s.store(t, fmt.Sprint(name, i), pb.Format_FORMAT_TEXT, first)
	}
	must(t, s.clients.prefix(t, "app/large/", all).close())
	must(t, h.close())
	for name := range all {
		s.remove(t, name)
	}
}

func (s *suite) layers(t *testing.T) {
	const shared, service, regional = "app/layers/shared", "app/layers/web", "app/layers/" + regionName
	s.store(t, shared, pb.Format_FORMAT_YAML, "db: {host: shared, pool: 5}\nzones: [a, b]\n")
	s.store(t, service, pb.Format_FORMAT_TOML, "zones = ['c']\n[db]\npool = 10\n")
	merged := func(host string, pool int, zones ...string) object {
		return object{"db": object{"host": host, "port": 5432, "pool": pool}, "zones": zones, "debug": true}
	}
	h := s.clients.open(t, object{
		"op": "layers", "defaults": object{"db": object{"host": "localhost", "port": 5432}, "debug": true},
		"shared": shared, "service": service, "region": "app/layers/{region}",
	}, merged("shared", 10, "c"))
	origins := func(want object) {
		t.Helper()
		s.clients.each(t, func(d *driver) error {
			for path, layer := range want {
				var got any
				if err := d.call(object{"op": "origin", "handle": h.id, "path": strings.Split(path, ".")}, &got); err != nil {
					return err
				}
				if got != layer {
					return fmt.Errorf("the origin of %s is %v, want %v", path, got, layer)
				}
			}
			return nil
		})
	}
	origins(object{"db.port": "defaults", "db.host": "shared", "db.pool": "service", "zones": "service", "db.user": nil})

	s.put(t, regional, object{"db": object{"host": "eu-db"}, "debug": nil})
	h.reaches(t, merged("eu-db", 10, "c"))
	origins(object{"db.host": "region", "db.pool": "service", "debug": "defaults"})

	s.store(t, regional, pb.Format_FORMAT_YAML, "# db: {host: eu-db}\n")
	h.reaches(t, merged("shared", 10, "c"))

	s.put(t, service, []int{1})
	h.is(t, "a decode error", func(s status) bool { return s.Error == "decode" })

	s.txn(t, object{service: nil, regional: nil})
	h.reaches(t, merged("shared", 5, "a", "b"))
	h.is(t, "no error", func(s status) bool { return s.Error == "" })
	origins(object{"db.host": "shared", "db.pool": "shared", "debug": "defaults"})
}

func (s *suite) corruptCache(t *testing.T) {
	dir := t.TempDir()
	s.put(t, "app/corrupt", "current")
	clients := s.connect(t, func(i int, command object) {
		command["cache_file"] = cacheFile(dir, i)
		must(t, os.WriteFile(cacheFile(dir, i), []byte("supercluster-cache 1 00\n{\"targets\": ["), 0o600))
	})
	clients.watch(t, "app/corrupt", "current")
	clients.reports(t, "cache")
	for i := range clients {
		must(t, wait.Poll(context.Background(), patience, pollInterval, func() error { return cacheContains(cacheFile(dir, i), "current") }))
	}
}
