package demo

import (
	"context"
	"errors"
	"fmt"
	"net/http"
	"os"
	"path/filepath"
	"strings"
	"time"

	"supercluster/test/testutil/procs"
	"supercluster/test/testutil/wait"
)

// resumesWithin is how long after the loss of a region its clients must work again.
const resumesWithin = 15 * time.Second

// survival is the fourth act: clients that list two regions use a namespace that survives the loss of the first.
type survival struct {
	regions
	program string // Envoy
	// servers is the list of the clients, and proxies has the address of each engine.
	servers string
	proxies map[string]string
	holder  *procs.Process
}

func (d *demo) fourthAct(ctx context.Context, envoy string) error {
	s := &survival{regions: regions{demo: d, grpc: map[string]string{}}, program: envoy, proxies: map[string]string{}}
	ctx, cancel := context.WithTimeout(ctx, 3*time.Minute)
	defer cancel()
	for _, step := range []func(context.Context) error{s.enable, s.startClients, s.lose, s.returnEmpty} {
		if err := step(ctx); err != nil {
			return err
		}
	}
	return nil
}

func (s *survival) path(name string) string { return filepath.Join(s.group.Dir, name) }

func (s *survival) enable(ctx context.Context) error {
	s.say("30. Start new regions, and let a namespace survive the loss of any one.")
	if err := s.start(ctx, "--data-dir", s.path("data")); err != nil {
		return err
	}
	s.servers = fmt.Sprintf("dc1=%s,dc2=%s", s.grpc["dc1"], s.grpc["dc2"])
	const command = "namespace federate default --home dc1 --survive region --regions dc1,dc2 --witness dc3"
	if _, err := s.in(ctx, "dc1", strings.Fields(command)...); err != nil {
		return err
	}
	return s.awaitGroup(ctx)
}

func (s *survival) awaitGroup(ctx context.Context) error {
	s.server = s.grpc["dc1"]
	return procs.WaitUntil(ctx, "a voter in each region", func(ctx context.Context) bool {
		out, _ := s.quietly(ctx, "federation", "status", "-o", "json")
		return strings.Contains(strings.Join(strings.Fields(out), ""), `"survives_loss":true`)
	})
}

func (s *survival) background(name string, args ...string) (*procs.Process, error) {
	s.say("  $ supercluster %s &", strings.Join(args, " "))
	return s.group.Start(name, append([]string{s.binary, "--server", s.servers}, args...)...)
}

func (s *survival) startClients(ctx context.Context) error {
	s.say("31. With --server %s, render a secret, hold a lock, and run both proxies.", s.servers)
	ports, err := procs.FreePorts(2)
	if err != nil {
		return err
	}
	if err := os.WriteFile(s.path("db.tmpl"), []byte(`{{ secret "db#password" }}`), 0o600); err != nil {
		return err
	}
	if _, err := s.background("agent", "agent", "--template", s.path("db.tmpl")+":"+s.path("db.conf")); err != nil {
		return err
	}
	if s.holder, err = s.background("lock", "lock", "primary", "--", "sh", "-c", "echo holding; exec sleep 600"); err != nil {
		return err
	}
	for i, engine := range [][]string{{"envoy", "--envoy", s.program}, {"builtin"}} {
		name := engine[0]
		s.proxies[name] = fmt.Sprint("127.0.0.1:", ports[i])
		args := append([]string{"proxy", "run", name, "--listen", s.proxies[name], "--engine"}, engine...)
		if _, err := s.background(name, args...); err != nil {
			return err
		}
	}
	held := func(context.Context) bool { return strings.Contains(s.holder.Tail(), "holding") }
	if err := procs.WaitUntil(ctx, "the lock", held, s.holder); err != nil {
		return err
	}
	return s.change(ctx, http.StatusCreated, time.Now(), time.Minute)
}

// change writes a secret and a route with a status, and checks that the clients have both in time.
func (s *survival) change(ctx context.Context, status int, from time.Time, limit time.Duration) error {
	route := fmt.Sprintf("{kind: route, name: shop, hosts: ['*'], prefix: /, answer: {status: %d}}", status)
	if err := os.WriteFile(s.path("route.yaml"), []byte(route), 0o600); err != nil {
		return err
	}
	password := fmt.Sprint("example-", status)
	s.server = s.servers
	for _, args := range [][]string{{"secret", "put", "db", "password=" + password}, {"apply", "-f", s.path("route.yaml")}} {
		if err := wait.Poll(ctx, limit, time.Second, func() error { _, err := s.cli(ctx, args...); return err }); err != nil {
			return err
		}
	}
	check := func(what string, has func() bool) {
		ok := wait.Until(time.Until(from.Add(limit)), 50*time.Millisecond, has)
		s.Check(ok, "%s after %.1f s", what, time.Since(from).Seconds())
	}
	check("the agent has rendered the new secret", func() bool {
		text, _ := os.ReadFile(s.path("db.conf"))
		return string(text) == password
	})
	check("Envoy serves the new route", func() bool { return statusOf(ctx, s.proxies["envoy"]) == status })
	check("the built-in proxy serves the new route", func() bool { return statusOf(ctx, s.proxies["builtin"]) == status })
	return nil
}

// statusOf returns the status of a GET, or 0.
func statusOf(ctx context.Context, address string) int {
	request, err := http.NewRequestWithContext(ctx, http.MethodGet, "http://"+address, nil)
	if err != nil {
		return 0
	}
	response, err := http.DefaultClient.Do(request)
	if err != nil {
		return 0
	}
	defer response.Body.Close()
	return response.StatusCode
}

func (s *survival) lose(ctx context.Context) error {
	s.say("32. Revoke a token, and kill the preferred region. No operator acts.")
	token, err := s.cli(ctx, "token", "create", "leaked", "--regions", "dc2")
	if err = errors.Join(err, os.WriteFile(s.path("leaked.token"), []byte(token), 0o600)); err != nil {
		return err
	}
	if err := wait.Poll(ctx, resumesWithin, 50*time.Millisecond, func() error { return s.useToken(ctx, "dc2") }); err != nil {
		return err
	}
	if _, err := s.in(ctx, "dc1", "token", "revoke", "leaked"); err != nil {
		return err
	}
	from := time.Now()
	if err := s.dev(ctx, "kill-region", "dc1"); err != nil {
		return err
	}
	if err := s.change(ctx, http.StatusAccepted, from, resumesWithin); err != nil {
		return err
	}
	s.checkKept(ctx, "dc2")
	return nil
}

func (s *survival) useToken(ctx context.Context, site string) error {
	_, err := s.quietly(ctx, "whoami", "--server", s.grpc[site], "--token-file", s.path("leaked.token"))
	return err
}

func (s *survival) checkKept(ctx context.Context, site string) {
	err := s.useToken(ctx, site)
	s.Check(err != nil && strings.Contains(err.Error(), "token"), "%s rejects the revoked token", site)
	_, err = s.in(ctx, site, "lock", "primary", "--no-wait", "--", "true")
	s.Check(err != nil && strings.Contains(err.Error(), "held by") && !s.holder.Exited(), "the lock is kept, and excludes others in %s", site)
}

func (s *survival) returnEmpty(ctx context.Context) error {
	s.say("33. Delete all data of dc1 except its identity, and start it again.")
	entries, err := os.ReadDir(s.path("data/dc1"))
	for _, entry := range entries {
		if entry.Name() != "identity" {
			err = errors.Join(err, os.RemoveAll(s.path("data/dc1/"+entry.Name())))
		}
	}
	if err != nil {
		return err
	}
	if err := s.dev(ctx, "start-region", "dc1"); err != nil {
		return err
	}
	if err := s.awaitGroup(ctx); err != nil {
		return err
	}
	out, err := s.in(ctx, "dc1", "secret", "get", "db", "--field", "password")
	s.Check(err == nil && strings.Contains(out, fmt.Sprint(http.StatusAccepted)), "dc1 votes again, and has the latest secret")
	s.checkKept(ctx, "dc1")
	return nil
}
