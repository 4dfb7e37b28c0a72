package proxies

import (
	"context"
	"fmt"
	"maps"
	"regexp"
	"slices"
	"strings"
	"testing"

	"supercluster/migrate/conversion"
	"supercluster/migrate/haproxy"
	"supercluster/migrate/nginx"
	"supercluster/test/testutil/need"
)

// Each table maps a comment in a configuration to the directives that replace it, one at a time.
// Commas separate the directives, and `|` the values of one directive.

const nginxPlain = `#main
events {
#events
}
http {
#http
    gzip on;
    gzip_types text/plain;
    upstream pool {
        server 127.0.0.1:@B1@;
#upstream
    }
    server {
        listen 127.0.0.1:@P1@;
        listen 127.0.0.1:@P2@ ssl;
        ssl_certificate @DIR@/tls.pem;
        ssl_certificate_key @DIR@/tls.key;
        location / { proxy_pass http://pool; }
        location /files/ { root @DIR@; charset utf-8; types { text/plain txt; text/css css; } }
        location /moved { return 302 http://b.test/; }
    }
}`

var nginxNotNeeded = map[string]string{
	"#main":     "pcre_jit on, timer_resolution 100ms, env TZ",
	"#events":   "worker_connections 64, use epoll, multi_accept on, accept_mutex on, accept_mutex_delay 1s, epoll_events 8",
	"#upstream": "keepalive 4, zone pool 64k",
	"#http": `sendfile on, sendfile_max_chunk 1k, tcp_nopush on, tcp_nodelay off, aio off, aio_write on, directio 4m, directio_alignment 4k,
		read_ahead 1k, output_buffers 1 1k, postpone_output 0, connection_pool_size 1k, request_pool_size 8k, types_hash_max_size 2048,
		types_hash_bucket_size 128, server_names_hash_max_size 1024, server_names_hash_bucket_size 128, map_hash_max_size 4096, map_hash_bucket_size 128,
		variables_hash_max_size 2048, variables_hash_bucket_size 128, proxy_headers_hash_max_size 1024, proxy_headers_hash_bucket_size 128,
		open_file_cache max=10, client_body_buffer_size 1k, client_body_in_file_only off, client_body_in_single_buffer on,
		client_header_buffer_size 16k|128k, proxy_buffers 16 4k, proxy_buffer_size 1k|12k, proxy_busy_buffers_size 16k, proxy_max_temp_file_size 0,
		proxy_temp_file_write_size 16k, proxy_socket_keepalive on, lingering_close always, lingering_time 5s, lingering_timeout 1s,
		reset_timedout_connection on, chunked_transfer_encoding on|off, ssl_buffer_size 1k, slice 0, proxy_force_ranges on|off,
		proxy_ignore_client_abort off, proxy_buffering off, proxy_http_version 1.1, keepalive_disable none|safari|msie6, msie_padding off,
		msie_refresh on|off, gzip_disable msie6|MSIE, server_tokens off, error_log stderr, log_not_found off, rewrite_log on, log_format short $status,
		ssl_session_cache shared:s:1m, ssl_session_timeout 1h, ssl_session_tickets on, ssl_early_data off, ssl_trusted_certificate @DIR@/tls.pem,
		gzip_vary on|off, gzip_comp_level 9, gzip_buffers 4 4k, gzip_http_version 1.0|1.1, gzip_proxied any, gzip_window 4k, gzip_hash 4k,
		charset_types text/css, override_charset off, recursive_error_pages off, proxy_pass_request_headers on, gzip_static off, gunzip off,
		limit_rate 0, limit_rate_after 1, proxy_limit_rate 0, proxy_cookie_flags off, ssl_stapling off, ssl_prefer_server_ciphers off`,
}

const haproxyPlain = `global
    maxconn 100
#global
listen web
    mode http
    timeout connect 5s
    timeout client 30s
    timeout server 30s
    bind 127.0.0.1:@P1@
    bind 127.0.0.1:@P2@ ssl crt @DIR@/both.pem
    unique-id-header X-Id
#proxy
    server a 127.0.0.1:@B1@
`

var haproxyNotNeeded = map[string]string{
	"#global": `nbthread 1, maxpipes 1, nosplice, noepoll, noreuseport, log stderr local0, tune.maxrewrite 8192, tune.maxaccept 1, tune.ssl.cachesize 0,
		tune.ssl.maxrecord 1400, tune.idletimer 0, h1-accept-payload-with-any-method, node a, description a, hard-stop-after 1s`,
	"#proxy": `option httplog, option httpslog, option tcplog, option dontlognull, option dontlog-normal, option logasap, option log-separate-errors,
		log-format %ST, log-tag a, error-log-format %ST, capture request header Host len 2, declare capture request len 2, option http-ignore-probes,
		option contstats, option socket-stats, description a, id 7, backlog 10, option splice-auto, option tcp-smart-accept, option tcp-smart-connect,
		option http-no-delay, option independent-streams, max-keep-alive-queue 1, max-session-srv-conns 1, fullconn 1, option idle-close-on-response,
		option tcpka, option clitcpka, option srvtcpka, clitcpka-cnt 3, srvtcpka-cnt 3, option http-pretend-keepalive, option http-keep-alive,
		option abortonclose, tcp-request inspect-delay 1s, tcp-response inspect-delay 1s, unique-id-format id-%ci, no option http-buffer-request,
		http-request set-nice 1, http-request set-log-level silent, http-request wait-for-handshake, http-request strict-mode off,
		http-request capture path len 2, tcp-request content accept, stats enable`,
}

func probes() map[string]request {
	const explorer = "User-Agent: Mozilla/4.0 (compatible; MSIE %d.0; Windows NT 5.1)"
	gzip := func(more ...string) []string {
		return append(more, "Accept-Encoding: gzip", "Echo-Body: "+strings.Repeat("a", 300))
	}
	padded := func(size int) request {
		return request{path: "/moved", headers: []string{"X-Pad: " + strings.Repeat("a", size)}}
	}
	return map[string]request{
		"plain": {}, "TLS": {port: "@P2@", tls: true}, "upload": {method: "POST", body: strings.Repeat("a", 50<<10)},
		"2 KiB of response headers": {headers: []string{"X-Pad: " + strings.Repeat("a", 2<<10)}},
		"6 KiB of response headers": {headers: []string{"X-Pad: " + strings.Repeat("a", 6<<10)}},
		"10 KiB of headers":         padded(10 << 10), "70 KiB of headers": padded(70 << 10),
		"gzip": {headers: gzip()}, "gzip through a proxy": {headers: gzip("Via: 1.1 a")}, "gzip for MSIE 10": {headers: gzip(fmt.Sprintf(explorer, 10))},
		"gzip over HTTP/1.0": {version: "1.0", headers: gzip()}, "GET with a body over HTTP/1.0": {version: "1.0", body: "a"},
		"range": {headers: []string{"Range: bytes=0-0"}}, "text": {path: "/files/a.txt"}, "style": {path: "/files/a.css"}, "no file": {path: "/files/b"},
		"redirect": {path: "/moved", headers: []string{fmt.Sprintf(explorer, 10)}}, "statistics": {path: "/haproxy?stats"},
	}
}

// incidental matches the values that concern only one connection or one moment.
var incidental = regexp.MustCompile(`\.(date|server|connection|content-length|etag|last-modified)$`)

// survey returns the observations of all probes, with the name of the probe before each key.
func (s *side) survey(ctx context.Context) observation {
	all := observation{}
	for name, r := range probes() {
		seen := s.observe(ctx, r)
		if status := seen["status"]; status >= "400" { // a proxy may also reset the connection
			seen = observation{"status": "error"}
		} else if status >= "300" || seen["response.content-encoding"] != "" {
			delete(seen, "body")
		}
		for key, value := range seen {
			if !incidental.MatchString(key) {
				all[name+": "+key] = value
			}
		}
	}
	return all
}

// droppedValue is a value of a directive that the import for an engine does not need.
type droppedValue struct {
	engine engine
	value  string
}

// A directive is not needed only if the gateway agrees with the old proxy in all that the directive affects.
func TestNotNeeded(t *testing.T) {
	for _, c := range []struct {
		format, config, end string
		table               map[string]string
		convert             func(string, conversion.Options) (*conversion.Result, error)
	}{{"nginx", nginxPlain, ";", nginxNotNeeded, nginx.Import}, {"haproxy", haproxyPlain, "", haproxyNotNeeded, haproxy.Import}} {
		t.Run(c.format, func(t *testing.T) {
			t.Parallel()
			var p *pair
			gateways := map[engine]observation{}
			for _, e := range engines {
				p = e.start(t, c.format, scenario{config: c.config, files: map[string]string{"files/a.txt": "a", "files/a.css": "a"}})
				gateways[e] = p.gateway.survey(t.Context())
			}
			plain := p.old.survey(t.Context())
			for place, rows := range c.table {
				line := 1 + strings.Count(c.config[:strings.Index(c.config, place)], "\n")
				for row := range strings.SplitSeq(rows, ",") {
					name, values, _ := strings.Cut(strings.TrimSpace(row), " ")
					all, dropped := []observation{plain}, map[droppedValue]observation{}
					for value := range strings.SplitSeq(values, "|") {
						p.restartOld(c.format, strings.Replace(c.config, place, name+" "+value+c.end, 1))
						all = append(all, p.old.survey(t.Context()))
						for _, e := range engines {
							r, err := c.convert(p.old.path(configName), conversion.Options{Builtin: e == builtin})
							must(t, err)
							if slices.ContainsFunc(r.Directives, func(d *conversion.Directive) bool { return d.Line == line && d.Verdict == conversion.NotNeeded }) {
								dropped[droppedValue{e, value}] = all[len(all)-1]
							}
						}
					}
					for d, old := range dropped {
						if lost := lostEffects(all, old, gateways[d.engine]); len(lost) > 0 {
							t.Errorf("`%s %s` is needed with %s: %q", name, d.value, d.engine, lost)
						}
					}
				}
			}
		})
	}
}

// lostEffects lists the values that vary among some surveys, and in which the gateway differs from one.
func lostEffects(all []observation, old, gateway observation) (lost []string) {
	keys := maps.Clone(old)
	maps.Copy(keys, gateway)
	for _, key := range slices.Sorted(maps.Keys(keys)) {
		probe, _, _ := strings.Cut(key, ": ")
		status := probe + ": status"
		varies := slices.ContainsFunc(all, func(o observation) bool { return o[key] != old[key] && (key == status || o[status] == old[status]) })
		if varies && old[key] != gateway[key] {
			lost = append(lost, fmt.Sprintf("%s is %.40s, and %.40s in the gateway", key, old[key], gateway[key]))
		}
	}
	return lost
}

func (p *pair) restartOld(format, config string) {
	p.Must(p.old.process.Kill())
	p.old.writeFile(p.T, configName, config)
	p.startOld(format, need.Program(p.T, "tools/install.sh --all", format, "/usr/sbin/"+format))
	p.await(p.old, "its ports", func(ctx context.Context) bool {
		return accepts(ctx, p.old.values["@P1@"]) && accepts(ctx, p.old.values["@P2@"])
	})
}
