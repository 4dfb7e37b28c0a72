package main

import (
	"bytes"
	"context"
	"crypto/rand"
	"encoding/base64"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"net/http"
	"os"
	"os/exec"
	"path/filepath"
	"strconv"
	"strings"
	"time"

	"supercluster/test/testutil/procs"
)

var (
	secretPassword = strings.Repeat("p", 64)
	secretBody     = `{"data":{"user":"application","password":"` + secretPassword + `"}}`
)

// vaultSide is a server of the Vault API, with a client for it.
type vaultSide struct {
	process *procs.Process
	client  *http.Client
	// url ends with /v1/. admin is the address of our admin listener.
	url, admin, token string
	secrets           int
	decryptBody       string
}

func newVaultSide(address string) *vaultSide {
	transport := &http.Transport{MaxIdleConnsPerHost: 256, DisableCompression: true}
	return &vaultSide{url: "http://" + address + "/v1/", client: &http.Client{Transport: transport, Timeout: time.Minute}}
}

func (s *vaultSide) send(ctx context.Context, method, url, body string) ([]byte, error) {
	r, err := http.NewRequestWithContext(ctx, method, url, strings.NewReader(body))
	if err != nil {
		return nil, err
	}
	r.Header.Set("X-Vault-Token", s.token)
	resp, err := s.client.Do(r)
	if err != nil {
		return nil, err
	}
	defer resp.Body.Close()
	text, err := io.ReadAll(resp.Body)
	if err == nil && resp.StatusCode >= http.StatusMultipleChoices {
		err = fmt.Errorf("%s %s: status %d: %s", method, url, resp.StatusCode, text)
	}
	return text, err
}

// access reads or writes secret n, and checks the response.
func (s *vaultSide) access(ctx context.Context, method string, n int) error {
	body, want := "", secretPassword
	if method == http.MethodPut {
		body, want = secretBody, `"version":`
	}
	text, err := s.send(ctx, method, s.url+"secret/data/bench/"+strconv.Itoa(n), body)
	if err == nil && !bytes.Contains(text, []byte(want)) {
		err = fmt.Errorf("%s of secret %d: unexpected response %s", method, n, text)
	}
	return err
}

// await waits until a path can be read.
func (s *vaultSide) await(ctx context.Context, path string) error {
	ctx, cancel := context.WithTimeout(ctx, time.Minute)
	defer cancel()
	return procs.WaitUntil(ctx, s.url+path, func(ctx context.Context) bool {
		_, err := s.send(ctx, http.MethodGet, s.url+path, "")
		return err == nil
	}, s.process)
}

// startOurVaultAPI starts a server with the default audit log, and uses a token.
func startOurVaultAPI(ctx context.Context, group *procs.Group, opt options) (*vaultSide, error) {
	ports, err := procs.FreePorts(7)
	if err != nil {
		return nil, err
	}
	at := func(i int) string { return fmt.Sprintf("127.0.0.1:%d", ports[i]) }
	s := newVaultSide(at(0))
	s.admin = at(1)
	key, keyFile, data := make([]byte, 32), filepath.Join(group.Dir, "secrets.key"), filepath.Join(group.Dir, "ours")
	_, _ = rand.Read(key) // it does not fail
	if err := os.WriteFile(keyFile, []byte(base64.StdEncoding.EncodeToString(key)), 0o600); err != nil {
		return nil, err
	}
	if s.process, err = group.Start("ours", opt.binary, "server", "--bootstrap", "--node", "n1", "--data-dir", data, "--secrets-key", keyFile,
		"--log-level", "warn", "--vault", at(0), "--admin", at(1), "--member", "n1="+at(2), "--http", at(3), "--grpc", at(4), "--dns", at(5), "--probe", at(6),
	); err != nil {
		return nil, err
	}
	if err := s.await(ctx, "sys/health"); err != nil {
		return nil, err
	}
	if s.token, err = procs.Output(exec.CommandContext(ctx, opt.binary, "rbac", "init", "--data-dir", data)); err != nil {
		return nil, err
	}
	return s, nil
}

// vaultConfig uses integrated storage, which syncs each write as SuperCluster does.
const vaultConfig = `disable_mlock = true
api_addr = "http://%[1]s"
cluster_addr = "https://127.0.0.1:%[2]d"
storage "raft" {
  path = %[3]q
  performance_multiplier = 1
}
listener "tcp" {
  address = "%[1]s"
  cluster_address = "127.0.0.1:%[2]d"
  tls_disable = true
}
`

// startVault starts Vault with Raft storage, KV version 2 and a file audit device, and uses its root token.
func startVault(ctx context.Context, group *procs.Group) (*vaultSide, error) {
	program, err := exec.LookPath("vault-agent") // the complete program at version 1.21; `vault` is 1.1.3
	if err != nil {
		return nil, errors.New("vault-agent is not on PATH: run `tools/install.sh --vault`")
	}
	ports, err := procs.FreePorts(2)
	if err != nil {
		return nil, err
	}
	address, file := fmt.Sprintf("127.0.0.1:%d", ports[0]), filepath.Join(group.Dir, "vault.hcl")
	config := fmt.Sprintf(vaultConfig, address, ports[1], group.Dir)
	if err := os.WriteFile(file, []byte(config), 0o600); err != nil {
		return nil, err
	}
	s := newVaultSide(address)
	if s.process, err = group.Start("vault", program, "server", "-config", file, "-log-level", "warn"); err != nil {
		return nil, err
	}
	if err := s.await(ctx, "sys/init"); err != nil {
		return nil, err
	}
	var keys struct {
		Keys  []string `json:"keys"`
		Token string   `json:"root_token"`
	}
	text, err := s.send(ctx, http.MethodPut, s.url+"sys/init", `{"secret_shares":1,"secret_threshold":1}`)
	if err := errors.Join(err, json.Unmarshal(text, &keys)); err != nil {
		return nil, err
	}
	s.token = keys.Token
	if _, err := s.send(ctx, http.MethodPut, s.url+"sys/unseal", fmt.Sprintf(`{"key":%q}`, keys.Keys[0])); err != nil {
		return nil, err
	}
	if err := s.await(ctx, "sys/health"); err != nil { // until it has become the leader
		return nil, err
	}
	for _, step := range [][2]string{
		{"sys/audit/file", fmt.Sprintf(`{"type":"file","options":{"file_path":%q}}`, filepath.Join(group.Dir, "vault-audit.log"))},
		{"sys/mounts/secret", `{"type":"kv","options":{"version":"2"}}`},
	} {
		if _, err := s.send(ctx, http.MethodPut, s.url+step[0], step[1]); err != nil {
			return nil, err
		}
	}
	return s, s.await(ctx, "secret/config")
}
