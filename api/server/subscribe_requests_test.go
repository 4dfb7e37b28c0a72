//go:build integration

package server

import (
	"bufio"
	"fmt"
	"net/http"
	"slices"
	"strings"
	"testing"
	"time"

	"google.golang.org/protobuf/types/known/durationpb"

	pb "supercluster/api/gen/supercluster/v1"
	"supercluster/internal/base/fault"
)

func (h subscribeNode) overHTTP(t *testing.T) {
	req, err := http.NewRequestWithContext(t.Context(), http.MethodPost, h.url+subscribePath, strings.NewReader(`{"targets":[{"kind":"config","names":["http"]}]}`))
	if err != nil {
		t.Fatal(err)
	}
	resp, err := h.client.Do(req)
	if err != nil {
		t.Fatal(err)
	}
	defer resp.Body.Close()
	lines := bufio.NewScanner(resp.Body)
	want := func(want string) {
		t.Helper()
		got := ""
		for got == "" && lines.Scan() {
			got = describeUpdates(parsed(t, &pb.SubscribeResponse{}, lines.Text()).GetUpdates())
		}
		if got != want {
			t.Fatalf("got %q, %v; want %q", got, lines.Err(), want)
		}
	}
	want("0 replace")
	overGRPC := newSubscriber(t, configNames("http")).open(t.Context(), h.conn)
	overGRPC.first("0 replace")
	h.change(t, "", "http=1")
	want("0 http=1")
	overGRPC.next("0 http=1")
	h.homes.mint()
	for lines.Scan() && !strings.HasPrefix(lines.Text(), `{"error":`) {
		t.Log("a heartbeat:", lines.Text())
	}
	if !strings.Contains(lines.Text(), `"unavailable"`) {
		t.Errorf("the last line is %q", lines.Text())
	}

	const valid = `{"once":true,"targets":[{"kind":"flag"}]}`
	for _, tt := range []struct {
		query, body string
		status      int
	}{
		{"", "\ufeff" + valid, http.StatusOK},
		{"", "", http.StatusBadRequest},
		{"", `{"targets":`, http.StatusBadRequest},
		{"", `{"targets":[{"kind":"config","name":"a"}]}`, http.StatusBadRequest},
		{"?namespace=test", valid, http.StatusBadRequest},
		{"", `{"namespace":"none",` + valid[1:], http.StatusNotFound},
		{"", strings.Repeat(" ", maxBody) + valid, http.StatusRequestEntityTooLarge},
	} {
		if a := h.do(t, http.MethodPost, subscribePath+tt.query, tt.body); a.status != tt.status {
			t.Errorf("%s %.60q: %d %s", tt.query, tt.body, a.status, a.text)
		}
	}
}

func TestSubscribe_BadRequests(t *testing.T) {
	h := newHarness(t)
	sixtyFour := configNames(slices.Repeat([]string{"a"}, 64)...)
	for field, req := range map[string]*pb.SubscribeRequest{
		"once":      {Once: true, Targets: []*pb.SubscribeTarget{{Kind: "config", Epoch: "a.1", Revision: 2}}},
		"heartbeat": {Heartbeat: durationpb.New(time.Millisecond), Targets: []*pb.SubscribeTarget{configPrefix("")}},
		"targets":   {Targets: slices.Repeat([]*pb.SubscribeTarget{sixtyFour}, 800)},
	} {
		s := newSubscriber(t)
		s.req = req
		_, err := s.open(t.Context(), h.conn).stream.Recv()
		_ = wantFault(t, err, fault.Invalid, field)
	}
	for field, target := range map[string]*pb.SubscribeTarget{
		"kind: \"route\"":   {Kind: "route"},
		"prefix":            {Kind: "config", Names: []string{"a"}, Prefix: "a"},
		"names: must":       {Kind: "service"},
		"names":             {Kind: "config", Names: []string{"a//b"}},
		"if raw":            {Kind: "flag", Raw: true},
		"expand_region":     {Kind: "config", Prefix: "{region}/", ExpandRegion: true},
		"port, tag or zone": {Kind: "config", Tag: "v1"},
	} {
		updates := newSubscriber(t, configNames("a"), target).open(t.Context(), h.conn).changed()
		if describeUpdates(updates) != "1 invalid; 0 replace" || !strings.Contains(updates[0].GetError().GetMessage(), field) {
			t.Errorf("%v: %v", target, updates)
		}
	}
}

func TestSubscribe_LimitsOverlappingTargets(t *testing.T) {
	h := newHarness(t)
	var nested, apart []*pb.SubscribeTarget
	for i := range 20 {
		nested, apart = append(nested, configPrefix(strings.Repeat("a", 20-i))), append(apart, configPrefix(fmt.Sprint(i, "/")))
	}
	var zoned []*pb.SubscribeTarget
	for i := range 80 {
		zoned = append(zoned, &pb.SubscribeTarget{Kind: "service", Names: []string{"a"}, Zone: strings.Repeat("z", i%40)})
	}
	for _, tt := range []struct {
		targets []*pb.SubscribeTarget
		served  int
	}{
		{slices.Repeat([]*pb.SubscribeTarget{configPrefix("")}, 10_000), 16},
		{slices.Repeat([]*pb.SubscribeTarget{configNames("a")}, 300), 256},
		{slices.Repeat([]*pb.SubscribeTarget{serviceTarget("a")}, 300), 256},
		{zoned, 64},
		{nested, 16},
		{apart, 20},
	} {
		updates := newSubscriber(t, tt.targets...).open(t.Context(), h.conn).changed()
		if served := strings.Count(describeUpdates(updates), "replace"); served != tt.served || len(updates) != len(tt.targets) {
			t.Errorf("%v: %d of %d targets are served, want %d", tt.targets[0], served, len(updates), tt.served)
		}
	}
}

func TestSubscribe_Access(t *testing.T) {
	h := newStreamHarness(t)
	role := `{"resource":{"role":{"name":"app","rules":[{"verbs":["watch","get"],"kinds":["config"],"names":["a"]},{"verbs":["watch"],"kinds":["config"],"names":["b*"]}]}}}`
	if _, err := pb.NewResourceServiceClient(h.conn).PutResource(t.Context(), parsed(t, &pb.PutResourceRequest{}, role)); err != nil {
		t.Fatal(err)
	}
	const web = `web={"protocol":"","last_known":false,"endpoints":[]}`
	for role, want := range map[string]string{
		"reader":    "0 replace; 1 replace; 2 replace " + web,
		"editor":    "0 replace; 1 replace; 2 replace " + web,
		"proxy":     "0 denied; 1 denied; 2 replace " + web,
		"publisher": "0 denied; 1 denied; 2 denied",
	} {
		h.bind(t, role)
		newSubscriber(t, configPrefix(""), &pb.SubscribeTarget{Kind: "flag"}, serviceTarget("web")).open(h.ctx, h.conn).first(want)
	}

	h.bind(t, "app")
	s := newSubscriber(t, configNames("a"), configNames("a", "b"), configPrefix("b"), configPrefix("a")).open(h.ctx, h.conn)
	s.first("1 denied; 2 denied; 3 denied; 0 replace")
	h.change(t, "", "a=1", "a2=1", "b=1")
	s.next("0 a=1")
	h.bind(t, "proxy")
	h.change(t, "", "a=2")
	s.ends(fault.Denied)

	// A caller that may only discover keeps its stream when its roles change.
	s = newSubscriber(t, serviceTarget("web")).open(h.ctx, h.conn)
	s.first("0 replace " + web)
	role = `{"resource":{"role":{"name":"app","rules":[{"verbs":["discover"],"kinds":["service"]}]}}}`
	if _, err := pb.NewResourceServiceClient(h.conn).PutResource(t.Context(), parsed(t, &pb.PutResourceRequest{}, role)); err != nil {
		t.Fatal(err)
	}
	h.bind(t, "app")
	h.register(t, "web", "a", "10.0.0.1", 80)
	s.changed()
	h.revoke(t)
	s.ends(fault.Unauthenticated)
}

func TestSubscribe_AuditsADeniedTarget(t *testing.T) {
	h := newAuditHarness(t)
	proxy, _ := h.token("default", "px", "proxy")
	h.next()
	newSubscriber(t, configNames("db/password"), serviceTarget("web")).open(proxy, h.conn).changed()
	h.want("default/token:px grpc watch config default/default db/password denied denied")
}

func TestSubscribe_CountsAsAWatch(t *testing.T) {
	h := newHarness(t, func(c *Config) { c.Limits.Watches = 1 })
	newSubscriber(t, configNames("a")).open(t.Context(), h.conn).first("0 replace")
	newSubscriber(t, configNames("a")).open(t.Context(), h.conn).ends(fault.Busy)
}

func TestGetConfig_AsJSON(t *testing.T) {
	a, b, _, _ := pair(t)
	for name, value := range map[string]string{"dc2/ok": "max: 5", "dc2/nan": "max: .nan"} {
		req := &pb.PutConfigRequest{Config: &pb.Config{Name: name, Format: pb.Format_FORMAT_YAML, Value: []byte(value)}}
		if _, err := a.config.PutConfig(t.Context(), req); err != nil {
			t.Fatal(err)
		}
	}
	atHome := &pb.ReadOptions{Consistency: pb.Consistency_CONSISTENCY_HOME}
	for _, h := range []*harness{a, b} {
		resp, err := h.config.GetConfig(t.Context(), &pb.GetConfigRequest{Name: "dc2/ok", AsJson: true, Read: atHome})
		if err != nil || resp.GetJson() != `{"max":5}` || resp.GetHeader().GetRegion() != "dc2" {
			t.Errorf("%v, %v", resp, err)
		}
		_, err = h.config.GetConfig(t.Context(), &pb.GetConfigRequest{Name: "dc2/nan", AsJson: true, Read: atHome})
		_ = wantFault(t, err, fault.Invalid, "as_json")
	}
	a.put(t, "text", "hi")
	for query, want := range map[string]string{"": "", "?as_json=true": `"hi"`} {
		if got := a.do(t, http.MethodGet, "/api/v1/config/text"+query, ""); got.json["json"] != want {
			t.Errorf("%q: %s", query, got.text)
		}
	}
}
