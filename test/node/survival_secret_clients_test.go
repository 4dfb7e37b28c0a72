package node

import (
	"errors"
	"fmt"
	"io"
	"net/http"
	"strings"
	"testing"
	"time"

	"google.golang.org/grpc/metadata"

	pb "supercluster/api/gen/supercluster/v1"
	"supercluster/test/testutil/testlog"
	"supercluster/test/testutil/wait"
)

func TestSurvival_SecretsFailOver(t *testing.T) {
	for _, outage := range []string{"killed", "cut off"} {
		t.Run(outage, func(t *testing.T) { secretsFailOver(t, outage) })
	}
}

func secretsFailOver(t *testing.T, outage string) {
	d, all := startGroupRegions(t, 3)
	all[0].do("namespace create plain")
	all[0].do("namespace federate plain --home dc1")
	surviveEverywhere(all)
	all[0].awaitGroup()
	all[0].succeeds("secret put db password=first --description first")
	all[1].succeeds("secret put db password=separate -n plain")
	witness, other := startMutingRelay(t, all[2].Config.Listen.GRPC), startMutingRelay(t, all[1].Config.Listen.GRPC)
	ctx, servers := within(t, 3*time.Minute), "dc1="+all[0].Config.Listen.GRPC+",dc3="+witness.address+",dc2="+other.address
	handle := importOK(clientOf(t, servers, nil).WatchSecret(ctx, "db"))
	var watched testlog.Buffer
	go runOn(ctx, servers, "secret get db -o json --watch", &watched)
	wait.For(t, time.Minute, "the watch starts", func() bool { return strings.Contains(watched.String(), "first") })
	succeeds := func(line, want string) {
		t.Helper()
		if out, code := runOn(ctx, servers, line+" --timeout 40s", &testlog.Buffer{}); code != 0 || !strings.Contains(out, want) {
			t.Fatalf("%s exits with %d: %s", line, code, out)
		}
	}
	arrives := func(value string) {
		t.Helper()
		succeeds("secret put db password="+value+" --description "+value, "")
		wait.For(t, time.Minute, "the watch has "+value, func() bool { return strings.Contains(watched.String(), value) })
		if outage == "killed" { // otherwise, the stream stays in the own region
			wait.For(t, time.Minute, "the handle has "+value, func() bool { return handle.Get().Fields()["password"] == value })
		}
	}

	if outage == "killed" {
		importOK(0, d.Kill("dc1"))
	} else {
		importOK(0, errors.Join(d.SetCut("dc1", "dc2", true), d.SetCut("dc1", "dc3", true)))
	}
	arrives("second-value")
	succeeds("secret get db --field password", "region dc2 answered")
	succeeds("secret list", "db")
	succeeds("secret history db", "2")
	succeeds("certificate list", "region dc2 answered")
	if outage == "killed" {
		for _, line := range []string{"secret put db password=stays-at-home", "secret get db --reveal", "secret list"} {
			out, code := runOn(ctx, servers, line+" -n plain --timeout 6s", &testlog.Buffer{})
			if code == 0 || !strings.Contains(out, "cannot fail over") {
				t.Errorf("%s in an ordinary namespace exits with %d: %s", line, code, out)
			}
		}
		importOK(0, all[0].Start(t.Context()))
	}
	if sent := witness.sent.String(); strings.Contains(sent, "second-value") || strings.Contains(sent+other.sent.String(), "stays-at-home") {
		t.Error("a secret was sent to a region that does not store it")
	}
	importOK(0, d.SetCut("", "", false))
	arrives("third-value")
	wait.For(t, time.Minute, "the handle has each version once", func() bool { return handle.Get().Version == 3 })
}

func TestSurvival_SecretsAreWrittenOnceAndOnlyInMembers(t *testing.T) {
	_, all := startGroupRegions(t, 4)
	all[0].do("namespace create plain")
	all[0].do("namespace federate plain --home dc1")
	surviveEverywhere(all[:3])
	all[1].succeeds("secret put db password=separate -n plain")
	all[1].succeeds("secret put other password=shared")
	ctx, own := within(t, time.Minute), startMutingRelay(t, all[0].Config.Listen.GRPC)
	c := clientOf(t, "dc1="+own.address+",dc4="+all[3].Config.Listen.GRPC+",dc2="+all[1].Config.Listen.GRPC, nil)
	put := &pb.PutSecretRequest{Name: "db", Value: &pb.SecretValue{Fields: map[string]string{"a": "b"}}, Options: &pb.WriteOptions{}}
	importOK(0, c.PrepareWrite(ctx, put.GetOptions()))
	own.muted.Store(true)
	h := importOK(pb.NewSecretServiceClient(c).PutSecret(ctx, put)).GetHeader()
	if !h.GetDuplicate() || importOK(c.Secret(ctx, "db")).Version != 1 {
		t.Errorf("the write whose response was lost has the header %v", h)
	}

	inWitness := clientOf(t, "dc3="+all[2].Config.Listen.GRPC+",dc2="+all[1].Config.Listen.GRPC, nil)
	if _, err := inWitness.Secret(ctx, "db"); err != nil {
		t.Errorf("a client of the witness cannot read: %v", err)
	}
	if _, err := inWitness.WatchSecret(ctx, "db"); err != nil {
		t.Errorf("a client of the witness cannot watch: %v", err)
	}
	outside := clientOf(t, "dc4="+all[3].Config.Listen.GRPC+",dc2="+all[1].Config.Listen.GRPC, nil)
	if _, err := outside.WatchSecret(ctx, "db"); err != nil {
		t.Errorf("a client outside the group cannot watch: %v", err)
	}
	_, err := clientOf(t, all[2].Config.Listen.GRPC, nil).WatchSecret(within(t, 3*time.Second), "db")
	if err == nil || !strings.Contains(err.Error(), "cannot watch the secrets") {
		t.Errorf("a watch in the witness returned %v", err)
	}

	// The servers refuse by themselves: an ordinary namespace, a client of an unknown region, a server outside the group, and the witness.
	for _, call := range []struct {
		to              int
		from, namespace string
	}{{1, "dc1", "plain"}, {1, "dc9", "default"}, {3, "dc1", "default"}, {2, "dc1", "default"}} {
		visit := metadata.AppendToOutgoingContext(ctx, "x-failover", "region "+call.from)
		secrets := pb.NewSecretServiceClient(all[call.to].nativeConn())
		_, err := secrets.RevealSecret(visit, &pb.RevealSecretRequest{Namespace: call.namespace, Name: "db"})
		if err == nil || !strings.Contains(err.Error(), "cannot fail over") {
			t.Errorf("%+v returned %v", call, err)
		}
	}
}

func TestSurvival_ConsulAgentFailsOver(t *testing.T) {
	d, all := startGroupRegions(t, 3)
	all[0].do("namespace create plain")
	all[0].do("namespace federate plain --home dc1")
	surviveEverywhere(all)
	all[0].awaitGroup()
	all[1].succeeds("kv put k separate -n plain")
	ctx, agent, other := within(t, 3*time.Minute), fmt.Sprint("127.0.0.1:", all[0].port()), startMutingRelay(t, all[1].Config.Listen.HTTP)
	line := fmt.Sprintf("agent --node host --dns off --leave-on-terminate=false --http %s --http-server dc1=%s,dc2=%s",
		agent, all[0].Config.Listen.HTTP, other.address)
	go runOn(ctx, all[0].Config.Listen.GRPC, line, &testlog.Buffer{})
	send := func(address, method, path, body string, header http.Header) string {
		request := importOK(http.NewRequestWithContext(ctx, method, "http://"+address+"/v1/"+path, strings.NewReader(body)))
		request.Header, request.Close = header, true
		response, err := http.DefaultClient.Do(request)
		if err != nil {
			return err.Error()
		}
		defer response.Body.Close()
		text, _ := io.ReadAll(response.Body)
		return fmt.Sprint(response.StatusCode, " ", strings.TrimSpace(string(text)))
	}
	answers := func(method, path, body, want string) (got string) {
		t.Helper()
		if !wait.WithBackoff(time.Minute, func() bool {
			got = send(agent, method, path, body, http.Header{})
			return strings.HasPrefix(got, want)
		}) {
			t.Fatalf("%s %s returned %s", method, path, got)
		}
		return got
	}
	session := strings.Split(answers("PUT", "session/create", `{"TTL":"60s"}`, `200 {"ID"`), `"`)[3]
	answers("PUT", "kv/k?acquire="+session, "first", "200 true")

	importOK(0, d.Kill("dc1"))
	answers("PUT", "session/renew/"+session, "", `200 [{"ID":"`+session)
	answers("PUT", "kv/k?dc=dc1&acquire="+session, "second", "200 true")
	answers("GET", "kv/k?raw&stale", "", "200 second")
	answers("GET", "kv/k?raw&consistent&index=1", "", "200 second")
	for _, method := range []string{"GET", "PUT"} {
		if got := send(agent, method, "kv/k?ns=plain", "stays-at-home", http.Header{}); !strings.HasPrefix(got, "500 ") {
			t.Errorf("%s in an ordinary namespace returned %s", method, got)
		}
	}
	if strings.Contains(other.sent.String(), "stays-at-home") {
		t.Error("the key of an ordinary namespace was sent to another region")
	}
	for _, path := range []string{"kv/k?ns=plain", "catalog/nodes"} {
		if got := send(other.address, "GET", path, "", http.Header{"X-Failover": {"region dc1"}}); !strings.Contains(got, "cannot fail over") {
			t.Errorf("the other region answers %s with %s", path, got)
		}
	}
}
