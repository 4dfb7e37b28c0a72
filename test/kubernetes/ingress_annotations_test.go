package kubernetes

import (
	"encoding/base64"
	"fmt"
	"strings"
)

// admitAnn responds to /cgi-bin/check with 200 and a user for the right cookie, and otherwise with 401.
const admitAnn = `cd /tmp; mkdir cgi-bin; cat >cgi-bin/check <<'END'
#!/bin/sh
[ "$HTTP_COOKIE" = id=ann ] && printf 'HTTP/1.0 200 OK\r\nRemote-User: ann\r\n\r\n' || printf 'HTTP/1.0 401 No\r\n\r\n'
END
chmod +x cgi-bin/check; httpd -f -p 8080`

// ingressAnnotations covers what depends on the controller: Secrets, consumers, and Services that no route names.
func ingressAnnotations(m *mesh) {
	site, sso := m.newNamespace("annotated"), m.newNamespace("sso")
	const unnamedPort = "{port: 80, targetPort: 8080}"
	sso.run(workload{name: "gate", image: busyboxImage, ports: unnamedPort, script: admitAnn})
	site.run(workload{name: "web", image: busyboxImage, ports: httpPort, script: showEnv},
		workload{name: "pages", image: busyboxImage, ports: unnamedPort, script: serveName + idle}, workload{name: "client", image: busyboxImage})
	users := func(lines string) {
		site.apply(object("v1", "Secret", "users", fmt.Sprintf("stringData: {auth: %q}", lines)))
	}
	users("ann:$apr1$abc./XYZ$xKj4BfhPBAzzSczYma6qU.")
	for name, annotations := range map[string][]string{
		"basic":    {"auth-type: basic", "auth-secret: users"},
		"external": {"auth-url: 'http://gate.sso.svc.cluster.local/cgi-bin/check'", "auth-response-headers: Remote-User"},
		"errors":   {"custom-http-errors: '404'", "default-backend: pages"},
	} {
		const prefix = "nginx.ingress.kubernetes.io/"
		site.apply(object("networking.k8s.io/v1", "Ingress", name+", annotations: {"+prefix+strings.Join(annotations, ", "+prefix)+"}",
			"spec: {ingressClassName: supercluster, rules: [{host: "+name+".test}], defaultBackend: {service: {name: web, port: {number: 80}}}}"))
	}
	expect := func(target, header, want string) {
		m.Helper()
		host, path, _ := strings.Cut(target, "/")
		site.succeeds("client", fmt.Sprintf(`(printf 'GET /%s HTTP/1.1\r\nHost: %s.test\r\n%s\r\nConnection: close\r\n\r\n'; sleep 2) |
nc -w 10 supercluster-ingress.controller 80`, path, host, header), want)
	}
	login := func(pair string) string {
		return "Authorization: Basic " + base64.StdEncoding.EncodeToString([]byte(pair))
	}
	expect("basic/cgi-bin/env", login("ann:open sesame"), "HTTP_HOST=basic.test")
	expect("basic/cgi-bin/env", login("bob:password"), "HTTP/1.1 401")
	expect("external/cgi-bin/env", "Cookie: id=ann", "HTTP_REMOTE_USER=ann")
	expect("external/cgi-bin/env", "Cookie: id=bob", "HTTP/1.1 401")
	expect("errors/missing", "Accept: */*", "\npages")

	users("bob:{SHA}W6ph5Mm5Pz8GgiULbPgzG37mj9g=")
	expect("basic/cgi-bin/env", login("bob:password"), "HTTP_HOST=basic.test")
	expect("basic/cgi-bin/env", login("ann:open sesame"), "HTTP/1.1 401")
	site.kubectl("delete", "secret/users")
	expect("basic/cgi-bin/env", login("bob:password"), "HTTP/1.1 403")
	site.awaitEvent("basic", "NotServed", "does not exist")
	site.kubectl("delete", "ingress", "--all")
}
