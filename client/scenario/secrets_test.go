//go:build integration

package scenario

import (
	"context"
	"encoding/base64"
	"encoding/hex"
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"google.golang.org/protobuf/types/known/durationpb"

	pb "supercluster/api/gen/supercluster/v1"
)

// canary is the start of every password in these scenarios.
const canary = "canary-5e1f0c7b93d2a648"

func password(suffix string) map[string]string { return map[string]string{"password": canary + suffix} }

// revealed is how a driver prints a version of a secret.
func revealed(version uint64, fields map[string]string) object {
	encoded := object{}
	for name, value := range fields {
		encoded[name] = base64.StdEncoding.EncodeToString([]byte(value))
	}
	return object{"version": version, "fields": encoded}
}

// putSecret writes a version, and returns it as a driver prints it. A ttl of 0 means no expiry.
func (r *region) putSecret(t *testing.T, name string, fields map[string]string, ttl time.Duration) object {
	t.Helper()
	request := &pb.PutSecretRequest{Tenant: tenant, Name: name, Value: &pb.SecretValue{BinaryFields: map[string][]byte{}}}
	for field, value := range fields {
		request.Value.BinaryFields[field] = []byte(value)
	}
	if ttl > 0 {
		request.Ttl = durationpb.New(ttl)
	}
	var version uint64
	must(t, r.write(t.Context(), func(ctx context.Context, options *pb.WriteOptions) error {
		request.Options = options
		response, err := pb.NewSecretServiceClient(r.admin).PutSecret(ctx, request)
		version = response.GetSecret().GetStatus().GetVersion()
		return err
	}))
	return revealed(version, fields)
}

func (f fleet) secret(t *testing.T, name string, first any) *handle {
	t.Helper()
	return f.open(t, object{"op": "secret", "name": name}, first)
}

// reveals checks the result of a single read.
func (f fleet) reveals(t *testing.T, command, want object) {
	t.Helper()
	command["op"] = "reveal"
	f.each(t, func(d *driver) error {
		var got any
		err := d.call(command, &got)
		if err == nil && encode(got) != encode(want) {
			return fmt.Errorf("%s returned %.200s, want %.200s", encode(command), encode(got), encode(want))
		}
		return err
	})
}

func available(s status) bool { return s.Connected && s.Exists && s.Error == "" }

func (s *suite) secretValues(t *testing.T) {
	const name = "app/secret a#b?%2F+é"
	first := s.putSecret(t, name, password(""), 0)
	h := s.clients.secret(t, name, first)
	unusual := s.putSecret(t, name, map[string]string{
		"binary": "\x00\xff\xfe\n", "empty": "", "newline": "a\n", "crlf": "\ufeff €\r\n", "number": "007", "__proto__": "{}",
	}, 0)
	h.reaches(t, unusual)
	h.reaches(t, s.putSecret(t, name, map[string]string{"binary": strings.Repeat("\xff\x00", 1<<19)}, 0))
	// In JSON, each of these characters takes six bytes.
	h.reaches(t, s.putSecret(t, name, map[string]string{"text": strings.Repeat("\x01", 1<<20)}, 0))
	s.clients.reveals(t, object{"name": name, "version": 2}, unusual)
	s.clients.rejects(t, "not-found", object{"op": "reveal", "name": name, "version": 99})
	s.clients.rejects(t, "not-found", object{"op": "reveal", "name": name, "previous": true})
	must(t, h.close())

	// A handle can skip versions that follow each other quickly, but never goes back.
	last := s.putSecret(t, name, password("last"), 0)
	h = s.clients.secret(t, name, last)
	h.rules.gaps = true
	for n := range 10 {
		last = s.putSecret(t, name, password(fmt.Sprint(n)), 0)
		h.expect(last)
	}
	h.catchesUp(t)
	h.is(t, "no error", available)
	s.clients.reveals(t, object{"name": name}, last)
}

func (s *suite) secretDeleted(t *testing.T) {
	const name = "app/secret-deleted"
	s.clients.rejects(t, "not-found", object{"op": "secret", "handle": "missing", "name": name})
	optional := s.clients.open(t, object{"op": "secret", "name": name, "optional": true}, nil)
	optional.is(t, "no error", func(s status) bool { return !s.Exists && s.Error == "" })
	first := s.putSecret(t, name, password("1"), 0)
	optional.reaches(t, first)
	must(t, optional.close())

	h := s.clients.secret(t, name, first)
	missing := func(s status) bool { return s.Connected && !s.Exists && s.Error == "not-found" }
	secrets := pb.NewSecretServiceClient(s.admin)
	must(t, s.write(t.Context(), func(ctx context.Context, options *pb.WriteOptions) error {
		_, err := secrets.DeleteSecretVersions(ctx, &pb.DeleteSecretVersionsRequest{Tenant: tenant, Name: name, Options: options})
		return err
	}))
	h.reaches(t, nil)
	h.is(t, "not-found", missing)
	must(t, s.write(t.Context(), func(ctx context.Context, options *pb.WriteOptions) error {
		_, err := secrets.UndeleteSecretVersions(ctx, &pb.UndeleteSecretVersionsRequest{Tenant: tenant, Name: name, Options: options})
		return err
	}))
	h.reaches(t, first)
	h.is(t, "no error", available)
	must(t, h.close())

	// On a busy machine, the version can expire before a client has revealed it.
	h = s.clients.secret(t, name, first)
	h.rules.gaps = true
	h.expect(s.putSecret(t, name, password("2"), time.Second))
	h.reaches(t, nil)
	h.is(t, "not-found", missing)
	s.clients.rejects(t, "not-found", object{"op": "reveal", "name": name})
	h.reaches(t, s.putSecret(t, name, password("3"), 0))
}

// secretAccess uses a token that has only `reveal`, and a reader, which has everything else.
func (s *suite) secretAccess(t *testing.T) {
	const kept, lost = "vault/kept", "vault/lost"
	const role = "{kind: role, name: revealer, rules: [{verbs: [reveal], kinds: [secret], names: [%q]}]}"
	s.apply(t, fmt.Sprintf(role, "vault/*")+`
---
{kind: binding, name: revealer, namespaces: [default], roles: [revealer], subjects: [{token: revealer}]}
---
{kind: binding, name: reader, namespaces: [default], roles: [reader], subjects: [{token: reader}]}`)
	keptValue, lostValue := s.putSecret(t, kept, password("kept"), 0), s.putSecret(t, lost, password("lost"), 0)
	tokenFile := filepath.Join(t.TempDir(), "token")
	s.createToken(t, "reader", tokenFile)
	clients := s.connect(t, func(_ int, command object) { command["token_file"] = tokenFile })
	clients.rejects(t, "denied", object{"op": "secret", "handle": "denied", "name": kept, "optional": true})
	clients.rejects(t, "denied", object{"op": "reveal", "name": kept})

	s.createToken(t, "revealer", tokenFile)
	h, unaffected := clients.secret(t, lost, lostValue), clients.secret(t, kept, keptValue)
	s.apply(t, fmt.Sprintf(role, kept))
	h.reaches(t, nil)
	h.is(t, "denied", func(s status) bool { return !s.Exists && s.Error == "denied" })
	clients.reports(t, "denied")
	unaffected.reaches(t, s.putSecret(t, kept, password("next"), 0))

	// The stream ends again with the last permission, so the clients need not wait to retry `lost`.
	s.apply(t, fmt.Sprintf(role, lost))
	unaffected.reaches(t, nil)
	h.reaches(t, lostValue)
	h.is(t, "no error", available)
}

// secretOutage kills the server of the clients, which have cache files.
func (s *suite) secretOutage(t *testing.T) {
	const name, entry = "app/secret-outage", "app/beside-secret"
	dir, victim := t.TempDir(), (s.leader(t)+1)%len(s.nodes)
	first := s.putSecret(t, name, password("1"), 0)
	s.put(t, entry, "cached")
	clients := s.connect(t, func(i int, command object) {
		s.startingWith(victim)(i, command)
		command["cache_file"] = cacheFile(dir, i)
	})
	h, beside := clients.secret(t, name, first), clients.watch(t, entry, "cached")
	must(t, s.nodes[victim].process.Kill())
	second := s.putSecret(t, name, password("2"), 0)
	h.reaches(t, second)
	h.is(t, "no error", available)
	clients.reveals(t, object{"name": name}, second)
	s.recoverNodes(t)

	clients.stop(t) // writes the cache files
	h.closed, beside.closed = true, true
	for i, d := range clients {
		must(t, cacheContains(cacheFile(dir, i), "cached"))
		cache, err := os.ReadFile(cacheFile(dir, i))
		must(t, err)
		output := string(cache) + encode(d.reported()) + d.process.Tail()
		for _, form := range encodings(canary) {
			if strings.Contains(output, form) {
				t.Errorf("%s: the cache file, an error or the log contains the value as %s: %s", d.name, form, output)
			}
		}
		if strings.Contains(string(cache), name) {
			t.Errorf("%s: the cache file contains the target of the secret: %s", d.name, cache)
		}
	}
}

// encodings returns the forms in which a text could appear inside a longer value.
func encodings(text string) []string {
	hexadecimal, list := hex.EncodeToString([]byte(text)), strings.Trim(fmt.Sprint([]byte(text)), "[]")
	forms := []string{text, hexadecimal, strings.ToUpper(hexadecimal), list, strings.ReplaceAll(list, " ", ","), strings.ReplaceAll(list, " ", ", ")}
	for offset := range 3 {
		aligned := []byte(text[offset : offset+(len(text)-offset)/3*3])
		forms = append(forms, base64.StdEncoding.EncodeToString(aligned), base64.URLEncoding.EncodeToString(aligned))
	}
	return forms
}
