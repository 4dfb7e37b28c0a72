package main

import (
	"context"
	"crypto"
	"crypto/rand"
	"crypto/rsa"
	"crypto/sha256"
	"encoding/base64"
	"encoding/pem"
	"errors"
	"fmt"
	"net/http"
	"net/http/httptest"
	"net/url"
	"strings"
	"time"

	"supercluster/test/testutil/procs"
)

// issuer is as much of OpenID Connect as it takes to get a token and a session. It is not asked while requests are measured.
type issuer struct {
	*httptest.Server
	key *rsa.PrivateKey
}

var inJWT = base64.RawURLEncoding.EncodeToString

func startIssuer() (*issuer, error) {
	key, err := rsa.GenerateKey(rand.Reader, 2048)
	if err != nil {
		return nil, err
	}
	i := &issuer{key: key}
	i.Server = httptest.NewTLSServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		w.Header().Set("content-type", "application/json")
		switch r.URL.Path {
		case "/keys":
			fmt.Fprint(w, i.keys())
		case "/token": // the code is the nonce
			fmt.Fprintf(w, `{"access_token": "a", "token_type": "Bearer", "id_token": %q}`, i.token(r.FormValue("code")))
		default:
			fmt.Fprintf(w, `{"issuer": "%[1]s", "jwks_uri": "%[1]s/keys", "authorization_endpoint": "%[1]s/login", "token_endpoint": "%[1]s/token"}`, i.URL)
		}
	}))
	return i, nil
}

func (i *issuer) keys() string {
	return fmt.Sprintf(`{"keys": [{"kty": "RSA", "kid": "1", "alg": "RS256", "e": "AQAB", "n": %q}]}`, inJWT(i.key.N.Bytes()))
}

func (i *issuer) token(nonce string) string {
	claims := fmt.Appendf(nil, `{"iss": %q, "sub": "bench", "aud": "bench", "nonce": %q, "exp": %d}`, i.URL, nonce, time.Now().Add(time.Hour).Unix())
	signed := inJWT([]byte(`{"alg": "RS256", "kid": "1"}`)) + "." + inJWT(claims)
	digest := sha256.Sum256([]byte(signed))
	signature, _ := rsa.SignPKCS1v15(nil, i.key, crypto.SHA256, digest[:]) // fails for keys that are too short
	return signed + "." + inJWT(signature)
}

// startAuth makes a consumer and starts `supercluster auth`.
func (g guarded) startAuth(ctx context.Context, id *issuer) (credentials, error) {
	key, keyErr := g.cli(ctx, "", "consumer", "key", "add", "bench")
	_, passwordErr := g.cli(ctx, benchPassword, "consumer", "password", "bench", "-f", "-")
	ca, caErr := g.write(g.group.Dir, "issuer.pem", string(pem.EncodeToMemory(&pem.Block{Type: "CERTIFICATE", Bytes: id.Certificate().Raw})))
	session := sha256.Sum256([]byte(rand.Text()))
	secrets, secretsErr := g.write(g.group.Dir, "login.yaml", fmt.Sprintf("session_keys: [%q]", base64.StdEncoding.EncodeToString(session[:])))
	return credentials{id.URL, id.keys(), id.token(""), key}, errors.Join(keyErr, passwordErr, caErr, secretsErr, g.beside("auth", "--issuer-ca", ca, "--secrets", secrets))
}

// logIn goes through a login, and returns the header with the session.
func logIn(ctx context.Context, p runningProxy) (string, error) {
	var to *url.URL
	var cookies string
	var err error
	if waited := procs.WaitUntil(ctx, "the login", func(ctx context.Context) bool {
		to, cookies, err = redirected(ctx, p, "/", "")
		return err == nil
	}); waited != nil {
		return "", errors.Join(waited, err)
	}
	_, cookies, err = redirected(ctx, p, "/oauth2/callback?"+url.Values{"state": to.Query()["state"], "code": to.Query()["nonce"]}.Encode(), cookies)
	return "cookie: " + cookies, err
}

// redirected asks for a page, and returns where the browser is sent and the cookies that it is given.
func redirected(ctx context.Context, p runningProxy, path, cookies string) (*url.URL, string, error) {
	request, err := http.NewRequestWithContext(ctx, http.MethodGet, "http://"+p.plain+path, nil)
	if err != nil {
		return nil, "", err
	}
	request.Host, request.Header = p.host, http.Header{"Accept": {"text/html"}, "Cookie": {cookies}}
	response, err := http.DefaultTransport.RoundTrip(request)
	if err != nil {
		return nil, "", err
	}
	defer response.Body.Close()
	to, err := response.Location()
	if err != nil {
		return nil, "", fmt.Errorf("%s: %s", request.URL.Path, response.Status)
	}
	var given []string
	for _, c := range response.Cookies() {
		if c.MaxAge >= 0 {
			given = append(given, c.Name+"="+c.Value)
		}
	}
	return to, strings.Join(given, "; "), nil
}
