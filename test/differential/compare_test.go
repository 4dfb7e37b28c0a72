package differential

import (
	"encoding/json"
	"fmt"
	"maps"
	"net/http"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"testing"
	"time"

	"codeberg.org/miekg/dns"

	"supercluster/test/testutil/wait"
)

// pair sends each request to both servers.
type pair struct {
	t            *testing.T
	consul, ours *side
	// created counts the generated IDs of each kind.
	created map[string]int
	// reported has the endpoints and fields that have already failed the test.
	reported map[string]bool
	// beforeTreeDelete has the paths that were last read before a recursive delete.
	beforeTreeDelete map[string]bool
}

func (p *pair) tick() {
	p.consul.tick()
	p.ours.tick()
}

// generates maps the requests whose response is a new ID to its kind.
var generates = map[string]string{"PUT /v1/session/create": sessionID, "POST /v1/query": queryID, "PUT /v1/event/fire/": eventID}

// currentIndex in a request is replaced with the ModifyIndex that the request's key has on each server.
const currentIndex = "987654321"

var treeDelete = regexp.MustCompile(`^DELETE /v1/kv/.*recurse|"delete-tree"`)

// afterTreeDelete precedes the name of the index header in the first read of a path after a recursive delete.
const afterTreeDelete = "after a recursive delete, "

func (p *pair) write(w write) {
	p.t.Logf("write %d: %s", len(p.ours.clock), w.request)
	consul, ours := p.consul.write(w), p.ours.write(w)
	if (consul.status == http.StatusOK) != (ours.status == http.StatusOK) && !isAccepted(difference{w.String(), "response", consul.String(), ours.String()}) {
		p.t.Fatalf("only one server accepts %s\nConsul: %s\n  ours: %s", w.request, consul, ours)
	}
	for prefix, kind := range generates {
		if strings.HasPrefix(w.String(), prefix) && ours.status == http.StatusOK {
			id := placeholder(kind, p.created[kind])
			p.created[kind]++
			p.consul.learn(id, &consul)
			p.ours.learn(id, &ours)
		}
	}
	if ours.status == http.StatusOK && treeDelete.MatchString(w.String()) {
		for path := range p.ours.last {
			p.beforeTreeDelete[path] = true
		}
	}
	p.settle(w.request)
	p.tick()
	p.noteLateTags()
	p.compare(w.request, consul, ours)
}

func (s *side) write(w write) response {
	r := w.request
	if strings.Contains(r.String(), currentIndex) {
		entries := []struct{ ModifyIndex uint64 }{{}}
		if res := s.do(get("/v1/kv/" + escape(w.key))); res.status == http.StatusOK {
			must(s.t, json.Unmarshal([]byte(res.body), &entries))
		}
		index := strconv.FormatUint(entries[0].ModifyIndex, 10)
		r.path, r.body = strings.ReplaceAll(r.path, currentIndex, index), strings.ReplaceAll(r.body, currentIndex, index)
	}
	return s.do(r)
}

// learn gives the ID in a response its placeholder.
func (s *side) learn(placeholder string, res *response) {
	var created struct{ ID string }
	must(s.t, json.Unmarshal([]byte(res.body), &created))
	s.ids[placeholder] = created.ID
	res.body = s.mask(res.body)
}

var placeholders = regexp.MustCompile(`[abc]{8}-0000-0000-0000-\d{12}`)

// settle waits for the effects that follow a response: Consul delivers events by gossip, and SuperCluster ends
// sessions and their queries shortly after the change that invalidates them.
func (p *pair) settle(r request) {
	paths := []string{"/v1/session/list", "/v1/query"}
	if strings.HasPrefix(r.path, "/v1/event/") {
		paths = []string{"/v1/event/list"}
	} else if strings.HasPrefix(r.path, "/v1/kv/") {
		return
	}
	for _, path := range paths {
		ids := func(s *side) []string {
			return slices.Sorted(slices.Values(placeholders.FindAllString(s.do(get(path)).body, -1)))
		}
		if !wait.Until(patience/4, time.Millisecond, func() bool { return slices.Equal(ids(p.consul), ids(p.ours)) }) {
			p.t.Fatalf("%s differs after %s\nConsul: %v\n  ours: %v", path, r, ids(p.consul), ids(p.ours))
		}
	}
}

func (p *pair) read(r request) {
	consul, ours := p.consul.do(r), p.ours.do(r)
	p.compare(r, consul, ours)
	if consul.status == ours.status && (ours.status == http.StatusOK || ours.status == http.StatusNotFound) {
		field := "X-Consul-Index"
		if p.beforeTreeDelete[r.path] {
			field = afterTreeDelete + field
			delete(p.beforeTreeDelete, r.path)
		}
		p.compareValues(r.String(), field, p.consul.movement(r.path, consul), p.ours.movement(r.path, ours))
	}
}

// movement describes how the index of a path has changed since its last read.
func (s *side) movement(path string, now response) string {
	before := s.last[path]
	s.last[path] = now
	switch {
	case now.index == 0:
		return "absent"
	case before.index == 0:
		return "present"
	case now.index < before.index && !strings.HasPrefix(path, "/v1/event/"): // the index of events is a hash
		return "decreased"
	case now.index != before.index:
		return "moved"
	case s.content(path, now) != s.content(path, before):
		return "missed a change"
	}
	return "stayed"
}

// content returns a body in a form that does not depend on random orders.
func (s *side) content(path string, res response) string { return text(s.decode(path, res)) }

func (p *pair) resolve(name string, kind uint16) {
	request := "DNS " + dns.TypeToString[kind] + " " + name
	consul, ours := p.consul.resolve(name, kind), p.ours.resolve(name, kind)
	p.compareValues(request, "Rcode", dns.RcodeToString[consul.Rcode], dns.RcodeToString[ours.Rcode])
	p.compareValues(request, "Answer", records(consul.Answer), records(ours.Answer))
	p.compareValues(request, fmt.Sprint("Extra after ", len(ours.Answer)), records(consul.Extra), records(ours.Extra))
}

// records returns a section as a set. The TTL is the value, so each record is a field that can be absent.
func records(section []dns.RR) map[string]any {
	set := map[string]any{}
	for _, rr := range section {
		fields := strings.Fields(rr.String())
		set[fields[0]+" "+strings.Join(fields[3:], " ")] = fields[1]
	}
	return set
}

func (p *pair) compare(r request, consul, ours response) {
	if consul.status != ours.status || !json.Valid([]byte(consul.body)) || !json.Valid([]byte(ours.body)) {
		p.compareValues(r.String(), "response", consul.String(), ours.String())
		return
	}
	p.compareValues(r.String(), "", p.consul.decode(r.path, consul), p.ours.decode(r.path, ours))
}

// unordered matches the paths whose lists Consul orders by generated IDs, by map iteration or at random.
var unordered = regexp.MustCompile(`^/v1/(session/|query|catalog/services|agent/health/|health/service/.*[?&]passing)`)

// decode returns a body with the numbers of writes instead of indexes.
func (s *side) decode(path string, res response) (v any) {
	decoder := json.NewDecoder(strings.NewReader(res.body))
	decoder.UseNumber()
	if decoder.Decode(&v) != nil {
		return res.body
	}
	s.normalize(v, unordered.MatchString(path))
	return v
}

func (s *side) normalize(v any, sort bool) {
	switch v := v.(type) {
	case []any:
		for _, element := range v {
			s.normalize(element, sort)
		}
		if sort {
			slices.SortStableFunc(v, func(a, b any) int { return strings.Compare(identity(a), identity(b)) })
		}
	case map[string]any:
		for name, field := range v {
			if n, ok := field.(json.Number); ok && (name == "CreateIndex" || name == "ModifyIndex") {
				index, err := strconv.ParseUint(n.String(), 10, 64)
				must(s.t, err)
				v[name] = s.writeAt(index)
				if write, ok := s.lateTags[checkVersion{keyOfCheck(v), index}]; ok {
					v[name] = write
				}
			}
			s.normalize(field, sort)
		}
	}
}

// identity returns the fields that tell the elements of a list apart.
func identity(v any) string {
	object, ok := v.(map[string]any)
	if !ok {
		return text(v)
	}
	var id string
	for _, name := range []string{"Node", "ID", "Service", "ServiceID", "CheckID"} {
		if field, ok := object[name]; ok && (name != "Service" || object["ID"] == nil) {
			id += identity(field)
		}
	}
	return strings.ToLower(id)
}

// absent is the value of a field that an object does not have.
const absent = "absent"

func text(v any) string {
	if s, ok := v.(string); ok {
		return s
	}
	data, _ := json.Marshal(v) // it was decoded from JSON
	return string(data)
}

// compareValues reports each field that differs, unless the difference is accepted.
func (p *pair) compareValues(request, field string, consul, ours any) {
	switch a := consul.(type) {
	case map[string]any:
		if b, ok := ours.(map[string]any); ok {
			names := maps.Clone(a)
			maps.Copy(names, b)
			for _, name := range slices.Sorted(maps.Keys(names)) {
				p.compareValues(request, field+"."+name, member(a, name), member(b, name))
			}
			return
		}
	case []any:
		if b, ok := ours.([]any); ok && len(a) == len(b) {
			for i := range a {
				p.compareValues(request, field+"[]", a[i], b[i])
			}
			return
		}
	}
	d := difference{request: request, field: field, consul: text(consul), ours: text(ours)}
	if d.consul == d.ours && fmt.Sprintf("%T", consul) == fmt.Sprintf("%T", ours) || isAccepted(d) {
		return
	}
	if key := endpoint.FindString(request) + field + fmt.Sprintf("%.12s%.12s", digits.ReplaceAllString(d.consul, ""), digits.ReplaceAllString(d.ours, "")); !p.reported[key] {
		p.reported[key] = true
		p.t.Errorf("%s differs in %s\nConsul: %.1500s\n  ours: %.1500s", field, request, d.consul, d.ours)
	}
}

var (
	endpoint = regexp.MustCompile(`^\w+ (/v1/(kv|query|\w+/?[\w-]*)|\w+)`)
	digits   = regexp.MustCompile(`\d`)
)

func member(object map[string]any, name string) any {
	if v, ok := object[name]; ok {
		return v
	}
	return absent
}
