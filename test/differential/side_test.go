package differential

import (
	"context"
	"encoding/json"
	"fmt"
	"io"
	"net/http"
	"slices"
	"strconv"
	"strings"
	"testing"

	"codeberg.org/miekg/dns"

	"supercluster/test/testutil/testdns"
)

// request refers to generated IDs by their placeholders.
type request struct{ method, path, body string }

func get(path string) request { return request{http.MethodGet, path, ""} }

func (r request) String() string { return strings.TrimSpace(r.method + " " + r.path + " " + r.body) }

// response has placeholders instead of generated IDs. index is 0 without X-Consul-Index.
type response struct {
	status int
	body   string
	index  uint64
}

func (r response) String() string { return fmt.Sprint(r.status, " ", strings.TrimSpace(r.body)) }

// placeholder stands for the nth generated ID of a kind. It is a UUID itself, so it also serves as an unknown ID.
func placeholder(kind string, n int) string { return fmt.Sprintf("%s-0000-0000-0000-%012d", kind, n) }

// The kinds of generated IDs.
const (
	sessionID = "aaaaaaaa"
	queryID   = "bbbbbbbb"
	eventID   = "cccccccc"
)

// side is one of the two servers.
type side struct {
	t         *testing.T
	http, dns string
	client    *http.Client
	// ids maps placeholders to the IDs that this server generated.
	ids map[string]string
	// clock has an index from after each write.
	clock []uint64
	// last has the latest response for each path.
	last map[string]response
	// checks are the checks after the latest write, and lateTags is the result of noteLateTags.
	checks   map[checkKey]checkState
	lateTags map[checkVersion]string
}

func newSide(t *testing.T, httpAddress, dnsAddress string) *side {
	s := &side{t: t, http: httpAddress, dns: dnsAddress, ids: map[string]string{}, last: map[string]response{}, client: &http.Client{
		Transport: &http.Transport{DisableCompression: true}, Timeout: patience,
		CheckRedirect: func(*http.Request, []*http.Request) error { return http.ErrUseLastResponse },
	}}
	s.lateTags = map[checkVersion]string{}
	t.Cleanup(s.client.CloseIdleConnections)
	return s
}

func (s *side) expand(text string) string {
	for placeholder, id := range s.ids {
		text = strings.ReplaceAll(text, placeholder, id)
	}
	return text
}

func (s *side) mask(text string) string {
	for placeholder, id := range s.ids {
		text = strings.ReplaceAll(text, id, placeholder)
	}
	return text
}

func (s *side) send(ctx context.Context, r request) (response, error) {
	req, err := http.NewRequestWithContext(ctx, r.method, "http://"+s.http+s.expand(r.path), strings.NewReader(s.expand(r.body)))
	if err != nil {
		return response{}, err
	}
	res, err := s.client.Do(req)
	if err != nil {
		return response{}, err
	}
	defer func() { _ = res.Body.Close() }()
	body, err := io.ReadAll(res.Body)
	index, _ := strconv.ParseUint(res.Header.Get("X-Consul-Index"), 10, 64)
	return response{res.StatusCode, s.mask(string(body)), index}, err
}

func (s *side) do(r request) response {
	res, err := s.send(s.t.Context(), r)
	must(s.t, err)
	return res
}

// clockKey is written after each write, which shows the indexes that the write used.
const clockKey = "~clock"

func (s *side) tick() {
	var txn struct {
		Results []struct{ KV struct{ ModifyIndex uint64 } }
	}
	res := s.do(request{http.MethodPut, "/v1/txn", fmt.Sprintf(`[{"KV":{"Verb":"set","Key":%q,"Flags":%d}}]`, clockKey, len(s.clock)+1)})
	if err := json.Unmarshal([]byte(res.body), &txn); err != nil || len(txn.Results) != 1 {
		s.t.Fatalf("writing %s: %d %s", clockKey, res.status, res.body)
	}
	s.clock = append(s.clock, txn.Results[0].KV.ModifyIndex)
}

// writeAt names the write that used an index. Write 0 is the start of the server.
func (s *side) writeAt(index uint64) string {
	if index == 0 {
		return "none"
	}
	n, _ := slices.BinarySearch(s.clock, index)
	return fmt.Sprint("write ", n)
}

// resolve uses TCP, over which Consul returns all records.
func (s *side) resolve(name string, kind uint16) *dns.Msg {
	m, err := testdns.Exchange(s.t.Context(), dns.NewMsg(name, kind), "tcp", s.dns)
	must(s.t, err)
	return m
}
