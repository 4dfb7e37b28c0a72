package proxies

import "testing"

func TestNginx_ForwardedProto(t *testing.T) { onEachEngine(t, testNginxForwardedProto) }

func testNginxForwardedProto(t *testing.T, e engine) {
	p := e.start(t, "nginx", scenario{config: `server {
    listen 127.0.0.1:@P1@;
    if ($http_x_forwarded_proto = http) { return 301 https://$host$request_uri; }
    proxy_set_header X-Client $remote_addr;
    proxy_set_header X-Scheme "$scheme $http_x_forwarded_proto";
    location / { proxy_pass http://127.0.0.1:@B1@; }
    location /office { allow 127.0.0.2; deny all; proxy_pass http://127.0.0.1:@B1@; }
}`})
	claims := []string{"X-Forwarded-Proto: https", "X-Forwarded-For: 127.0.0.2", "X-Real-IP: 127.0.0.2"}
	p.cases("OnlyTheSchemeIsTrusted",
		request{path: "/a", headers: []string{"X-Forwarded-Proto: http"}, want: movedTo("301", "https://a.test/a")},
		request{path: "/a", headers: claims, want: observation{"request.x-client": "127.0.0.1", "request.x-scheme": "http https"}},
		request{path: "/office", headers: append([]string{"None: 127.0.0.2"}, claims...), want: refused("403")},
		request{path: "/office", headers: claims, from: "127.0.0.2", want: reaches("B1", "/office")},
	)
}
