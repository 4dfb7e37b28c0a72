package engines

import (
	"bufio"
	"cmp"
	"crypto/tls"
	"crypto/x509"
	"encoding/base64"
	"encoding/pem"
	"fmt"
	"io"
	"log"
	"net/http"
	"net/http/httptest"
	"slices"
	"strings"
	"testing"
	"time"

	pb "supercluster/api/gen/supercluster/v1"
	"supercluster/auth"
	"supercluster/migrate/kubernetes/gatewayapi"
	"supercluster/region/record"
	"supercluster/registry"
	"supercluster/secrets/envelope"
	"supercluster/test/testutil/testca"
	"supercluster/test/testutil/testxds"
	"supercluster/test/testutil/wait"
	"supercluster/xds"
	"supercluster/xds/resources"
)

// ingressRig serves the translation of some Ingresses. Its objects are in the namespace shop, unless their name has another.
type ingressRig struct {
	*registryOf
	ca            *testca.Authority
	objects       []object
	core          map[gatewayapi.Reference]object
	plain, secure string
	out           *gatewayapi.Output
}

func newIngressRig(t *testing.T) *ingressRig {
	envoyBinary(t)
	g := &ingressRig{registryOf: newRegistry(t), ca: testca.New(), core: map[gatewayapi.Reference]object{}}
	g.AddNamespace(t, 1, "shop", 101)
	g.AddNamespace(t, 1, "sso", 102)
	g.objects = []object{{
		"apiVersion": "networking.k8s.io/v1", "kind": "IngressClass", "metadata": object{"name": "edge"},
		"spec": object{"controller": "test", "parameters": object{"kind": "ConfigMap", "namespace": "shop", "name": "class"}},
	}}
	g.add("ConfigMap", "class", "data", object{"engine": byEngine(t, "envoy", "builtin")})
	g.secret("site", keyPair(t, g.ca.Issue(testca.Names("*.test")))...)
	return g
}

func placeOf(name string) object {
	if namespace, rest, ok := strings.Cut(name, "/"); ok {
		return object{"namespace": namespace, "name": rest}
	}
	return object{"namespace": "shop", "name": name}
}

func (g *ingressRig) add(kind, name, key string, value object) {
	at := placeOf(name)
	to := gatewayapi.Reference{Kind: kind, Namespace: at["namespace"].(string), Name: at["name"].(string)}
	g.core[to] = object{"apiVersion": "v1", "kind": kind, "metadata": at, key: value}
}

// secret adds a Secret with pairs of keys and values.
func (g *ingressRig) secret(name string, pairs ...string) {
	data := object{}
	for pair := range slices.Chunk(pairs, 2) {
		data[pair[0]] = base64.StdEncoding.EncodeToString([]byte(pair[1]))
	}
	g.add("Secret", name, "data", data)
}

func keyPair(t *testing.T, c tls.Certificate) []string {
	der, err := x509.MarshalPKCS8PrivateKey(c.PrivateKey)
	if err != nil {
		t.Fatal(err)
	}
	return []string{"tls.crt", testxds.PEMOf(c), "tls.key", string(pem.EncodeToMemory(&pem.Block{Type: "PRIVATE KEY", Bytes: der}))}
}

// service adds a Service with the port 80, and an instance for each handler. The configuration is nil for plain HTTP.
func (g *ingressRig) service(t *testing.T, name string, config *tls.Config, handlers ...http.HandlerFunc) {
	g.add("Service", name, "spec", object{"ports": []any{object{"name": "web", "port": 80}}})
	at := placeOf(name)
	for _, h := range handlers {
		s := httptest.NewUnstartedServer(h)
		s.TLS, s.EnableHTTP2, s.Config.ErrorLog = config, true, log.New(io.Discard, "", 0)
		if config == nil {
			s.Start()
		} else {
			s.StartTLS()
		}
		t.Cleanup(s.Close)
		g.Register(t, at["name"].(string), portOf(s.Listener), func(in *pb.Instance) { in.Namespace = at["namespace"].(string) })
	}
}

// echo responds with its name, and returns the request in headers that start with `saw-`.
func echo(name string) http.HandlerFunc {
	return func(w http.ResponseWriter, r *http.Request) {
		for header, values := range r.Header {
			w.Header()["Saw-"+header] = values
		}
		w.Header().Set("saw-request", r.Method+" "+r.Host+r.RequestURI)
		if r.TLS != nil {
			seen := r.Proto + " " + r.TLS.ServerName
			for _, c := range r.TLS.PeerCertificates {
				seen += " " + c.Subject.CommonName
			}
			w.Header().Set("saw-tls", strings.TrimSpace(seen))
		}
		_, _ = io.Copy(io.Discard, r.Body)
		_, _ = io.WriteString(w, name)
	}
}

// ingress adds an Ingress for `HOST/PATH [NAMESPACE/]SERVICE`. Annotations are NAME=VALUE. A host that starts with `s-` has TLS.
func (g *ingressRig) ingress(rule string, annotations ...string) {
	target, service, _ := strings.Cut(rule, " ")
	host, path, _ := strings.Cut(target, "/")
	metadata, all, n := placeOf(service), object{}, len(g.objects)
	for _, a := range annotations {
		key, value, _ := strings.Cut(a, "=")
		all["nginx.ingress.kubernetes.io/"+key] = value
	}
	backend := object{"service": object{"name": metadata["name"], "port": object{"number": 80}}}
	metadata["name"], metadata["annotations"] = fmt.Sprint(host, "-", n), all
	metadata["creationTimestamp"] = time.Unix(int64(n), 0).UTC().Format(time.RFC3339)
	paths := []any{object{"path": "/" + path, "pathType": "Prefix", "backend": backend}}
	spec := object{"ingressClassName": "edge", "rules": []any{object{"host": host + ".test", "http": object{"paths": paths}}}}
	if strings.HasPrefix(host, "s-") && metadata["namespace"] == "shop" {
		spec["tls"] = []any{object{"hosts": []any{host + ".test"}, "secretName": "site"}}
	}
	g.objects = append(g.objects, object{"apiVersion": "networking.k8s.io/v1", "kind": "Ingress", "metadata": metadata, "spec": spec})
}

// run writes the translation, with free ports for the listeners, and starts a proxy.
func (g *ingressRig) run(t *testing.T, edit ...func(*xds.Config)) *running {
	g.out = gatewayapi.Translate(&gatewayapi.Cluster{
		Controller: "test", Tenant: "default", Suffix: "dc1", Namespace: "default", Objects: g.objects,
		Get:     func(r gatewayapi.Reference) map[string]any { return g.core[r] },
		Backend: func(b gatewayapi.Backend) (string, string) { return b.Name, "" },
	})
	secrets, err := envelope.Parse(envelope.NewKey(testxds.RandomID))
	if err != nil {
		t.Fatal(err)
	}
	var consumers []*pb.Consumer
	for _, d := range g.out.Gateways[0].Documents {
		for _, l := range d.GetGateway().GetListeners() {
			at := map[uint32]*string{80: &g.plain, 443: &g.secure}[l.GetPort()]
			l.Address, l.Port = "127.0.0.1", uint32(freePort(t))
			*at = fmt.Sprint("127.0.0.1:", l.GetPort())
		}
		if d.GetConsumer() != nil {
			consumers = append(consumers, d.GetConsumer())
			continue
		}
		write := registry.Write{Secrets: secrets, NewID: testxds.RandomID, Writer: record.Writer{Time: time.Now().UnixNano()}}
		op, _, err := registry.PutResourceOp(g.View(), d.Resource, registry.Condition{}, write)
		g.Write(t, op, err)
	}
	g.authenticator(t, auth.Config{}, consumers...)
	s := start(t, g.registryOf, append(edit, func(c *xds.Config) { c.Secrets = secrets })...)
	gateway := g.out.Gateways[0].Name
	runEnvoyWith(t, resources.EnvoyBootstrapOptions{ID: "edge-1", Servers: []string{s.address}, Region: "dc1", Gateway: gateway})
	t.Cleanup(func() { requireNoNacks(t, s) })
	return s
}

// exchange is a request such as `[METHOD ][https://]HOST/PATH`. The result is the status, the body after a success,
// and each header in shown.
type exchange struct {
	request, want  string
	headers, shown []string
	body, from     string
	// serverName replaces the host in the handshake.
	serverName string
	client     *tls.Certificate
	// unverified accepts any certificate of the proxy.
	unverified bool
}

func (g *ingressRig) send(x exchange) string {
	method, url, ok := strings.Cut(x.request, " ")
	if !ok {
		method, url = "GET", x.request
	}
	url, secure := strings.CutPrefix(url, "https://")
	host, path, _ := strings.Cut(url, "/")
	v, address := visitor{from: x.from}, g.plain
	if secure {
		v.tls, address = &tls.Config{ServerName: cmp.Or(x.serverName, host) + ".test", RootCAs: g.ca.Pool()}, g.secure
		v.tls.InsecureSkipVerify = x.unverified
		v.tls.GetClientCertificate = func(*tls.CertificateRequestInfo) (*tls.Certificate, error) {
			return cmp.Or(x.client, &tls.Certificate{}), nil
		}
	}
	conn, err := v.dial(address)
	if err != nil {
		return err.Error()
	}
	defer conn.Close()
	headers := append(slices.Clone(x.headers), "host: "+host+".test", fmt.Sprint("content-length: ", len(x.body)))
	_, _ = fmt.Fprintf(conn, "%s /%s HTTP/1.1\r\n%s\r\n\r\n%s", method, path, strings.Join(headers, "\r\n"), x.body)
	res, err := http.ReadResponse(bufio.NewReader(conn), nil)
	if err != nil {
		return hungUp
	}
	defer res.Body.Close()
	result := fmt.Sprint(res.StatusCode)
	body, _ := io.ReadAll(res.Body)
	if res.StatusCode == http.StatusOK || slices.Contains(x.shown, "body") {
		result += " " + strings.TrimSpace(string(body))
	}
	for _, name := range x.shown {
		if name != "body" {
			result += " [" + strings.Join(res.Header.Values(name), ",") + "]"
		}
	}
	return result
}

// expect waits for each result in turn.
func (g *ingressRig) expect(t *testing.T, all ...exchange) {
	t.Helper()
	for _, x := range all {
		var got string
		limit := patience
		if t.Failed() {
			limit = time.Second
		}
		if !wait.Until(limit, 20*time.Millisecond, func() bool { got = g.send(x); return got == x.want }) {
			t.Errorf("%s %q: got %q, want %q", x.request, x.headers, got, x.want)
		}
	}
	if t.Failed() {
		t.Log(g.out.Warnings)
	}
}
