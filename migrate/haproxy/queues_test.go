package haproxy

import (
	"regexp"
	"strings"
	"testing"
)

func TestImport_Builtin(t *testing.T) {
	const pool = "defaults\n mode http\n timeout connect 5s\nlisten web\n bind :80\n server a a:1 maxconn 9\n "
	fields := regexp.MustCompile(`\b(per_instance|queue_timeout|pending|max_connections|forward_body): \w+`)
	for _, c := range []struct {
		config, want, note string
		manual             int
	}{
		{pool, "per_instance: 9, queue_timeout: 5s", "", 0},
		{pool + "timeout queue 30s\n server b b:1 maxconn 4 maxqueue 1", "per_instance: 4, queue_timeout: 30s", "gets 4 too", 0},
		{pool + "timeout queue 2d", "per_instance: 9, queue_timeout: 1h0m0s", "at most 1h", 0},
		{pool + "timeout queue soon", "per_instance: 9, queue_timeout: 5s", "not valid", 1},
		{pool + "server b b:1 backup", "per_instance: 9, queue_timeout: 5s", "gets 9 too", 0},
		{pool + "server b b:1 disabled\n server c c:1 weight 0 maxconn 1", "per_instance: 9, queue_timeout: 5s", "gets 9 too", 0},
		{pool + "server b b:1 maxconn 9 minconn 1", "per_instance: 9, queue_timeout: 5s", "at low load", 0},
		{pool + "use-server a if { path /a }", "per_instance: 9, queue_timeout: 5s, per_instance: 9, queue_timeout: 5s", "several services", 0},
		{pool + "server b b:1", "", "Another server has none", 0},
		{"backend b\n default-server maxconn 2\n server a a:1", "per_instance: 2, queue_timeout: 1h0m0s", "Without `timeout queue`", 0},
		{web + "maxconn 7\n bind :81 maxconn 3", "max_connections: 7, max_connections: 3", "Each listener", 0},
		{web + "maxconn 7\nglobal\n maxconn 5\n maxconnrate 1", "max_connections: 5", "only the number", 0},
		{web + "maxconn many", "", "not a number", 1},
		{web + "option http-buffer-request", "forward_body: spool", "whole body", 0},
		{"defaults\n mode http\n option http-buffer-request\nlisten a\n bind :1\n no option http-buffer-request\n server a a:1", "", "", 0},
		{web + "server-template s 3 _http._tcp.a.test", "", "resource (requires servers)", 1},
		{web + "http-request lua.check", "", "(requires Envoy)", 1},
	} {
		result, yaml, manual := mustImport(t, c.config, forBuiltin)
		notes := ""
		for _, d := range result.Directives {
			notes += d.Note() + "\n"
		}
		if got := strings.Join(fields.FindAllString(yaml, -1), ", "); got != c.want || len(manual) != c.manual || !strings.Contains(notes, c.note) {
			t.Errorf("%s\ngot %q, want %q with %d manual steps and the note %q:\n%s", c.config, got, c.want, c.manual, c.note, notes)
		}
		if strings.Contains(yaml, "web-closed") != strings.Contains(c.config, "lua.") {
			t.Errorf("%s\nonly Lua must close the route:\n%s", c.config, yaml)
		}
		if _, yaml, _ := mustImport(t, c.config); fields.MatchString(yaml) {
			t.Errorf("%s\nthe import for Envoy has %s", c.config, fields.FindString(yaml))
		}
	}
}
