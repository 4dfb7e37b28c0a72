package local

import (
	"context"
	"log/slog"
	"os"
	"testing"
	"testing/synctest"
	"time"

	"go.uber.org/goleak"

	"supercluster/agent/consul/checks"
	"supercluster/agent/consul/upstream"
	"supercluster/api/consul/agentapi"
	"supercluster/api/consul/wire"
	"supercluster/internal/base/fault"
	"supercluster/test/testutil/bubble"
	"supercluster/test/testutil/must"
)

func TestMain(m *testing.M) { goleak.VerifyTestMain(m) }

type node struct {
	*State
	t    *testing.T
	stop func()
}

func start(t *testing.T, path string) *node {
	t.Helper()
	dir, err := OpenDirectory(path)
	must.NoError(t, err)
	host := &checks.Host{Node: "n"}
	s, err := New(Config{Node: "n", Directory: dir, Log: slog.New(slog.DiscardHandler), Runner: func(c Check) (checks.Runner, error) {
		return host.Runner(c.Definition, c.File, c.Credential)
	}}, nil, nil)
	must.NoError(t, err)
	ctx, cancel := context.WithCancel(t.Context())
	go s.Run(ctx)
	n := &node{s, t, func() { cancel(); synctest.Wait(); dir.Close() }}
	t.Cleanup(n.stop)
	return n
}

func (n *node) register(body string) error {
	var d wire.ServiceDefinition
	must.NoError(n.t, wire.Decode([]byte(body), &d))
	must.NoError(n.t, agentapi.Normalize(&d))
	service, checks := Split(&d, Origin{Credential: upstream.Credential{Token: "secret"}})
	_, err := n.Register(service, checks, false)
	return err
}

func (n *node) pass(id string) {
	_, err := n.UpdateTTL(id, wire.Passing, "fine")
	must.NoError(n.t, err)
}

// after requires the status of a check after some time. An empty status means that it does not exist.
func (n *node) after(d time.Duration, id, want string) {
	n.t.Helper()
	time.Sleep(d)
	synctest.Wait()
	got := ""
	if c := n.Snapshot().Checks[id].Check; c != nil {
		got = c.Status
	}
	if got != want {
		n.t.Fatalf("check %s is %q, want %q", id, got, want)
	}
}

func TestState_TTLAliasAndRemoval(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		n := start(t, t.TempDir())
		const web = `{"Name": "web", "Check": {"TTL": "10s", "DeregisterCriticalServiceAfter": "1s"}}`
		must.NoError(t, n.register(`{"Name": "proxy", "Check": {"AliasService": "web"}}`))
		must.NoError(t, n.register(web))
		n.after(50*time.Second, "service:proxy", wire.Critical)
		n.pass("service:web")
		must.NoError(t, n.register(web))
		n.after(9*time.Second, "service:proxy", wire.Passing)
		n.after(time.Second, "service:web", wire.Critical)
		n.after(59*time.Second, "service:proxy", wire.Critical)
		n.after(0, "service:web", wire.Critical)
		n.after(time.Second, "service:web", "")
	})
}

func TestState_SurvivesARestart(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		dir := t.TempDir()
		n := start(t, dir)
		if _, err := OpenDirectory(dir); !fault.Is(err, fault.Conflict) {
			t.Errorf("opening the directory twice: %v", err)
		}
		must.NoError(t, n.register(`{"Name": "web", "Check": {"TTL": "10s"}}`))
		must.NoError(t, n.Maintenance("", true, "upgrade", upstream.Credential{}))
		n.pass("service:web")
		n.stop()
		time.Sleep(6 * time.Second)
		n = start(t, dir)
		n.after(3*time.Second, "service:web", wire.Passing)
		n.after(time.Second, "service:web", wire.Critical)
		n.after(0, wire.NodeMaintenance, wire.Critical)
		info, err := os.Stat(dir + "/" + definitionsFile)
		must.NoError(t, err)
		if info.Mode() != 0o600 || n.Snapshot().Services["web"].Credential.Token != "secret" {
			t.Errorf("the mode is %v, and the service is %+v", info.Mode(), n.Snapshot().Services["web"])
		}
	})
}

// deferred registers a service while the servers are down.
func (n *node) deferred(body string) {
	var d wire.ServiceDefinition
	must.NoError(n.t, wire.Decode([]byte(body), &d))
	must.NoError(n.t, agentapi.Normalize(&d))
	service, checks := Split(&d, Origin{})
	undo, err := n.Register(service, checks, true)
	must.NoError(n.t, err)
	must.NoError(n.t, n.Defer(Registration{ServiceID: d.ID}, undo))
}

func TestState_UndoesARejectedRegistrationAfterARestart(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		dir := t.TempDir()
		n := start(t, dir)
		for _, name := range []string{"web", "again", "gone"} {
			must.NoError(t, n.register(`{"Name": "`+name+`", "Port": 1, "Check": {"TTL": "10s"}}`))
			n.deferred(`{"Name": "` + name + `", "Port": 2}`)
		}
		n.deferred(`{"Name": "web", "Port": 3}`)
		n.deferred(`{"Name": "new", "Port": 2}`)
		n.deferred(`{"Name": "new", "Port": 3}`)
		must.NoError(t, n.Deregister("gone"))
		n.deferred(`{"Name": "gone", "Port": 3}`)
		disk := func(notes string) (c Check) {
			must.NoError(t, wire.Decode([]byte(`{"ID": "disk", "TTL": "10s", "Notes": "`+notes+`"}`), &c.Definition))
			return c
		}
		_, err := n.RegisterCheck(disk("accepted"))
		must.NoError(t, err)
		undo, err := n.RegisterCheck(disk("rejected"))
		must.NoError(t, err)
		must.NoError(t, n.Defer(Registration{CheckID: "disk"}, undo))
		n.stop()

		n = start(t, dir)
		n.deferred(`{"Name": "again", "Port": 3}`)
		for range 2 {
			_, err = n.Confirm(n.Snapshot(), func(Registration) bool { return true })
			must.NoError(t, err)
		}
		s := n.Snapshot()
		for _, name := range []string{"web", "again"} {
			if v := s.Services[name]; v.Service == nil || v.Service.Port != 1 || v.Credential.Token != "secret" {
				t.Errorf("%s is %+v", name, v.Service)
			}
			n.after(0, "service:"+name, wire.Critical)
		}
		if c := s.Checks["disk"].Check; c == nil || c.Notes != "accepted" || len(s.Services) != 2 || len(s.defined.Unconfirmed) != 0 {
			t.Errorf("the check is %+v, and the definitions are %+v", c, s.defined)
		}
	})
}

func TestState_AFailedChangeHasNoEffect(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		dir := t.TempDir() + "/data"
		n := start(t, dir)
		script := n.register(`{"Name": "web", "Check": {"Args": ["/bin/true"], "Interval": "1s"}}`)
		must.NoError(t, os.RemoveAll(dir))
		if unsaved := n.register(`{"Name": "db"}`); script == nil || unsaved == nil || len(n.Snapshot().Services) > 0 {
			t.Errorf("got %v and %v, with the services %v", script, unsaved, n.Snapshot().Services)
		}
	})
}

func TestState_TTLExpiresWhileTheAgentIsDown(t *testing.T) {
	for _, renewed := range []bool{true, false} {
		bubble.Test(t, func(t *testing.T) {
			dir, crashed := t.TempDir(), t.TempDir()
			n := start(t, dir)
			must.NoError(t, n.register(`{"Name": "web", "Check": {"TTL": "10s", "Status": "passing"}}`))
			if renewed {
				n.pass("service:web")
			}
			n.after(savePeriod, "service:web", wire.Passing)
			must.NoError(t, os.CopyFS(crashed, os.DirFS(dir)))
			n.stop()
			time.Sleep(10 * time.Second)
			start(t, dir).after(0, "service:web", wire.Critical)
			start(t, crashed).after(0, "service:web", wire.Critical)
		})
	}
}
