package nginx

import (
	"fmt"
	"testing"
	"time"

	pb "supercluster/api/gen/supercluster/v1"
	"supercluster/migrate/conversion"
)

func convertForBuiltin(t *testing.T, config string) imported {
	t.Helper()
	return convertFiles(t, files{"nginx.conf": config}, conversion.Options{Builtin: true})
}

func TestBuiltin_Delay(t *testing.T) {
	for _, c := range []struct {
		rate, options string
		burst         uint32
		delay         time.Duration
		verdict       conversion.Verdict
	}{
		{"10r/s", "", 1, 0, conversion.Converted},
		{"10r/s", "burst=20", 1, 2 * time.Second, conversion.Converted},
		{"10r/s", "burst=20 nodelay", 21, 0, conversion.Converted},
		{"10r/s", "burst=20 delay=15", 16, 500 * time.Millisecond, conversion.Converted},
		{"10r/s", "burst=20 delay=30", 21, 0, conversion.Converted},
		{"3r/s", "burst=1", 1, 334 * time.Millisecond, conversion.Converted},
		{"200r/m", "burst=10", 1, 3 * time.Second, conversion.Converted},
		{"1r/m", "burst=100", 41, time.Hour, conversion.Different},
		{"1r/s", "burst=2 delay=x", 1, 2 * time.Second, conversion.Manual},
	} {
		config := "limit_req_zone $binary_remote_addr zone=a:1m rate=" + c.rate + "; server { limit_req zone=a " + c.options + "; location / { proxy_pass http://a; } }"
		r := convertForBuiltin(t, config)
		r.wantNote("limit_req ", c.verdict, "")
		if rate := documents[*pb.Limit](r)[0].GetRates()[0]; rate.GetBurst() != c.burst || rate.GetDelay().AsDuration() != c.delay {
			t.Errorf("%s %s: got %v, want a burst of %d and a delay of %v", c.rate, c.options, rate, c.burst, c.delay)
		}
		if rate := documents[*pb.Limit](convert(t, config))[0].GetRates()[0]; rate.GetDelay() != nil {
			t.Errorf("the import for Envoy has %v", rate)
		}
	}
}

func TestBuiltin_Bounds(t *testing.T) {
	for _, c := range []struct {
		config, want string
		manual       []string
	}{
		{"upstream a { server a max_conns=5; server b down; }", "5 0 0s", nil},
		{"upstream a { server a max_conns=5; server b max_conns=3; queue 7; }", "3 7 1m0s", nil},
		{"upstream a { server a max_conns=5; server b max_conns=1 backup; queue 7 timeout=70; }", "5 7 1m10s", nil},
		{"stream { upstream a { server a:1 max_conns=5; } server { listen 1; proxy_pass a; } }", "5 0 0s", nil},
		{"upstream a { server a max_conns=5; server b; queue 7; }", "", nil},
		{"upstream a { server a max_conns=5; queue; }", "5 0 0s", []string{"queue"}},
		{"upstream a { server a max_conns=x; }", "", []string{"server a"}},
	} {
		r, got := convertForBuiltin(t, c.config), ""
		r.wantManual(c.manual...)
		for _, policy := range documents[*pb.Resilience](r) {
			if b := policy.GetBounds(); b != nil {
				got += fmt.Sprint(b.GetPerInstance(), b.GetPending(), b.GetQueueTimeout().AsDuration())
			}
		}
		if got != c.want {
			t.Errorf("%s: the limit, the queue and its timeout are %q, want %q", c.config, got, c.want)
		}
	}
}

func TestBuiltin_SpoolsOnlyIfEveryBodyFits(t *testing.T) {
	for size, want := range map[string]bool{"1m": true, "4g": true, "5g": false, "0": false} {
		r, got := convertForBuiltin(t, "server { client_max_body_size "+size+"; location / { proxy_pass http://a; } }"), false
		for _, transform := range documents[*pb.Transform](r) {
			got = got || transform.GetForwardBody() == pb.BodyForwarding_BODY_FORWARDING_SPOOL
		}
		if got != want {
			t.Errorf("with a limit of %s, spooling is %t", size, got)
		}
	}
}

func TestBuiltin_RepeatedServers(t *testing.T) {
	r := convertForBuiltin(t, `upstream u { server a max_conns=5; server a:80 max_conns=5; }
		server { location / { proxy_pass http://u; } location /rpc { grpc_pass u; } }`)
	r.wantNote("server a ", conversion.Different, "several services")
	r.wantNote("server a:80", conversion.Different, "do not add up")
}

func TestBuiltin_Gaps(t *testing.T) {
	r := convertForBuiltin(t, "server { client_max_body_size 0; location / { access_by_lua_file a; sub_filter a b; proxy_pass http://a; } }")
	r.wantNote("client_max_body_size", conversion.Different, "can buffer 4 GiB")
	r.wantNote("sub_filter", conversion.Manual, "(requires Envoy)")
	if first := documents[*pb.Route](r)[0]; first.GetAnswer().GetStatus() != 403 {
		t.Errorf("a location with access_by_lua is open: %v", first)
	}
}
