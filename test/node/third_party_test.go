//go:build full

package node

import (
	"context"
	"crypto/rand"
	"crypto/rsa"
	"crypto/tls"
	"crypto/x509"
	"encoding/json"
	"encoding/pem"
	"fmt"
	"io"
	"net/http"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"supercluster/test/testutil/procs"
)

// kubernetes is a running kube-apiserver.
type kubernetes struct {
	url, adminToken, caFile, publicKey string
}

// startKubernetes runs etcd and kube-apiserver from the directory that tools/third-party.sh installs.
func startKubernetes(t *testing.T, term *terminal) *kubernetes {
	bin := filepath.Join(os.Getenv("SUPERCLUSTER_THIRD_PARTY"), "servers", "bin")
	check := func(err error) {
		t.Helper()
		if err != nil {
			t.Fatal(err)
		}
	}
	group := procs.GroupFor(t)
	ports, err := procs.FreePorts(3)
	check(err)
	key, err := rsa.GenerateKey(rand.Reader, 2048)
	check(err)
	store, peer := fmt.Sprint("http://127.0.0.1:", ports[0]), fmt.Sprint("http://127.0.0.1:", ports[1])
	k := &kubernetes{
		url: fmt.Sprint("https://127.0.0.1:", ports[2]), adminToken: rand.Text(), caFile: filepath.Join(group.Dir, "certs", "apiserver.crt"),
		publicKey: string(pem.EncodeToMemory(&pem.Block{Type: "RSA PUBLIC KEY", Bytes: x509.MarshalPKCS1PublicKey(&key.PublicKey)})),
	}
	keyFile := term.file("sa.key", string(pem.EncodeToMemory(&pem.Block{Type: "RSA PRIVATE KEY", Bytes: x509.MarshalPKCS1PrivateKey(key)})))
	etcd, err := group.Start("etcd", filepath.Join(bin, "etcd"), "--listen-client-urls="+store, "--advertise-client-urls="+store,
		"--listen-peer-urls="+peer, "--initial-advertise-peer-urls="+peer, "--initial-cluster=default="+peer)
	check(err)
	api, err := group.Start("kube-apiserver", filepath.Join(bin, "kube-apiserver"), "--etcd-servers="+store, "--cert-dir=certs",
		"--bind-address=127.0.0.1", "--advertise-address=127.0.0.1", fmt.Sprint("--secure-port=", ports[2]), "--endpoint-reconciler-type=none",
		"--token-auth-file="+term.file("tokens", k.adminToken+",admin,1,system:masters\n"), "--authorization-mode=RBAC",
		"--service-account-issuer="+k.url, "--service-account-jwks-uri="+k.url+"/openid/v1/jwks",
		"--service-account-key-file="+keyFile, "--service-account-signing-key-file="+keyFile)
	check(err)
	check(procs.WaitUntil(within(t, 5*time.Minute), "kube-apiserver", func(ctx context.Context) bool {
		_, err := k.call(ctx, "/readyz", "")
		if err != nil {
			time.Sleep(200 * time.Millisecond) // each attempt costs the server a TLS handshake
		}
		return err == nil
	}, etcd, api))
	return k
}

// call makes a request as the administrator of the cluster. With a body, it is a POST.
func (k *kubernetes) call(ctx context.Context, path, body string) (string, error) {
	ca, err := os.ReadFile(k.caFile)
	if err != nil {
		return "", err
	}
	roots := x509.NewCertPool()
	roots.AppendCertsFromPEM(ca)
	req, err := http.NewRequestWithContext(ctx, http.MethodGet, k.url+path, strings.NewReader(body))
	if err != nil {
		return "", err
	}
	if req.Header.Set("Authorization", "Bearer "+k.adminToken); body != "" {
		req.Method = http.MethodPost
		req.Header.Set("Content-Type", "application/json")
	}
	res, err := (&http.Transport{TLSClientConfig: &tls.Config{RootCAs: roots}, DisableKeepAlives: true}).RoundTrip(req)
	if err != nil {
		return "", err
	}
	defer func() { _ = res.Body.Close() }()
	text, err := io.ReadAll(res.Body)
	if res.StatusCode/100 != 2 {
		return "", fmt.Errorf("%s: status %d: %s", path, res.StatusCode, text)
	}
	return string(text), err
}

func TestThirdParty_Kubernetes(t *testing.T) {
	if os.Getenv("SUPERCLUSTER_THIRD_PARTY") == "" {
		t.Skip("SKIP: requires kube-apiserver; run tools/third-party.sh")
	}
	var logs lockedBuffer
	runDevOnce(t, t.TempDir(), &logs, func(server string) {
		t.Run("service accounts", func(t *testing.T) { testServiceAccounts(t, server) })
	})
	if t.Failed() {
		t.Log(logs.String())
	}
}

func testServiceAccounts(t *testing.T, server string) {
	admin, pod := newTerminal(t, server), newTerminal(t, server)
	k := startKubernetes(t, admin)
	call := func(path, body string) string {
		t.Helper()
		text, err := k.call(t.Context(), path, body)
		if err != nil {
			t.Fatal(err)
		}
		return text
	}
	token := func(account, spec string) string {
		t.Helper()
		var request struct{ Status struct{ Token string } }
		if err := json.Unmarshal([]byte(call("/api/v1/namespaces/shop/serviceaccounts/"+account+"/token", `{"spec": `+spec+`}`)), &request); err != nil {
			t.Fatal(err)
		}
		return request.Status.Token
	}
	call("/api/v1/namespaces", `{"metadata": {"name": "shop"}}`)
	call("/api/v1/namespaces/shop/serviceaccounts", `{"metadata": {"name": "web"}}`)
	call("/api/v1/namespaces/shop/serviceaccounts", `{"metadata": {"name": "other"}}`)
	const projected = `{"audiences": ["dc1"]}`
	web, other, byDefault := token("web", projected), token("other", projected), token("web", "{}")
	admin.bind("web", "kubernetes: {cluster: eu1, account: shop/web}")

	const login, loggedIn = "login --jwt-file -", "0 logged in as kubernetes:eu1/shop/web"
	add := "issuer add eu1 --replace --kubernetes --audience dc1 --url " + k.url
	for _, keys := range []string{call("/openid/v1/jwks", ""), k.publicKey} {
		admin.expect("0", keys, add+" --keys-file -")
		pod.expect(loggedIn, web, login)
		pod.expect("0", "", "config put a 1")
		pod.expect("0", web, "config put a 2 --token-file -")
		pod.expect("3 .*kubernetes:eu1/shop/other", other, "config put a 3 --token-file -")
		pod.expect("[1-9].*does not accept", byDefault, login)
	}

	// Discovery works once the cluster lets anyone read its keys.
	add += " --audience " + k.url + " --ca-file " + k.caFile
	call("/apis/rbac.authorization.k8s.io/v1/clusterrolebindings", `{"metadata": {"name": "discovery"},
		"roleRef": {"apiGroup": "rbac.authorization.k8s.io", "kind": "ClusterRole", "name": "system:service-account-issuer-discovery"},
		"subjects": [{"apiGroup": "rbac.authorization.k8s.io", "kind": "Group", "name": "system:unauthenticated"}]}`)
	admin.expect("0", "", add)
	pod.expect(loggedIn, byDefault, login+" --timeout 30s") // it retries until the binding applies
}
