//go:build integration

package consul_test

import (
	"context"
	"net/http"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"supercluster/api/server"
	"supercluster/audit"
)

func TestFront_AuditsWritesAndDenials(t *testing.T) {
	dir := t.TempDir()
	log, err := audit.New(audit.Config{Dir: dir, Node: serverName, FileSize: 1 << 20, FileAge: time.Hour, MaxSize: 8 << 20, Retention: time.Hour, Buffer: 1 << 20})
	if err != nil {
		t.Fatal(err)
	}
	ctx, stop := context.WithCancel(t.Context())
	defer stop()
	done := make(chan error, 1)
	go func() { done <- log.Run(ctx) }()
	<-log.Ready()
	c := ownServer(t, func(cfg *server.Config) { cfg.Audit.Log, cfg.Dev = log, true }).newClient(t)
	editor, reader := c.as("editor"), c.as("reader")
	c.put("/v1/kv/written?token="+editor.token, "private value")
	editor.put("/v1/agent/service/register", `{"Name": "registered", "Port": 80}`)
	editor.get("/v1/kv/written")
	reader.do(http.MethodDelete, "/v1/kv/kept", nil).want(http.StatusForbidden, "")
	_, issued := c.holding(c.as("admin").put("/v1/acl/token", `{}`))
	reader.do(http.MethodDelete, "/v1/acl/token/"+issued.SecretID, nil).want(http.StatusForbidden, "")
	c.token = "a-token-of-consul" // which dev ignores
	c.get("/v1/kv/written")
	c.must(c.stop())
	stop()
	c.must(<-done)

	files, err := filepath.Glob(filepath.Join(dir, "*.jsonl"))
	c.must(err)
	var lines []string
	for _, file := range files {
		text, err := os.ReadFile(file)
		c.must(err)
		if strings.Contains(string(text), editor.token) || strings.Contains(string(text), issued.SecretID) || strings.Contains(string(text), "private value") {
			t.Errorf("the log has a token or a value:\n%s", text)
		}
		for line := range strings.Lines(string(text)) {
			if strings.Contains(line, `"protocol":"consul"`) {
				lines = append(lines, line)
			}
		}
	}
	want := [][]string{
		{"Consul/KVPut", "written"},
		{"Consul/AgentRegisterService", "registered"},
		{"Consul/KVDelete", "kept", "denied"},
		{"Consul/ACLTokenCreate"},
		{"Consul/ACLTokenDelete", "hidden"},
	}
	if len(lines) != len(want) {
		t.Fatalf("the entries are:\n%s", lines)
	}
	for i, texts := range want {
		for _, text := range append(texts, c.namespace, "token-") {
			if !strings.Contains(lines[i], text) {
				t.Errorf("%s is missing in %s", text, lines[i])
			}
		}
	}
}
