package kubernetes

import (
	"context"
	"crypto/tls"
	"crypto/x509"
	"encoding/base64"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"net/http"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"
)

// probe starts a call at a fixed interval, whether or not the earlier ones have ended, and never repeats one.
type probe struct {
	t    *testing.T
	name string
	// stop waits for the open calls.
	stop func()

	mu    sync.Mutex
	calls []attempt
}

type attempt struct {
	id         string
	start, end time.Time
	err        error
}

func startProbe(t *testing.T, name string, interval time.Duration, send func(id string) error) *probe {
	ctx, cancel := context.WithCancel(context.Background())
	var group sync.WaitGroup
	p := &probe{t: t, name: name, stop: func() { cancel(); group.Wait() }}
	t.Cleanup(p.stop)
	group.Go(func() {
		for n, tick := 0, time.Tick(interval); ctx.Err() == nil; n++ {
			group.Go(func() {
				c := attempt{id: fmt.Sprint(name, "/", n), start: time.Now()}
				c.err = send(c.id)
				c.end = time.Now()
				p.mu.Lock()
				defer p.mu.Unlock()
				p.calls = append(p.calls, c)
			})
			<-tick
		}
	})
	return p
}

// succeededSince returns the IDs of the successful calls that started after a time.
func (p *probe) succeededSince(since time.Time) (ids []string) {
	p.mu.Lock()
	defer p.mu.Unlock()
	for _, c := range p.calls {
		if c.err == nil && c.start.After(since) {
			ids = append(ids, c.id)
		}
	}
	return ids
}

// failedOnlyBetween fails the test unless each failed call was open at some time in the period, which may be empty.
// The probe must be stopped.
func (p *probe) failedOnlyBetween(from, to time.Time) {
	p.t.Helper()
	failed := slices.DeleteFunc(slices.Clone(p.calls), func(c attempt) bool { return c.err == nil })
	slowest := slices.MaxFunc(p.calls, func(a, b attempt) int { return int(a.end.Sub(a.start) - b.end.Sub(b.start)) })
	p.t.Logf("%s: %d of %d failed, and the slowest took %s", p.name, len(failed), len(p.calls), slowest.end.Sub(slowest.start))
	if len(failed) == 0 {
		return
	}
	slices.SortFunc(failed, func(a, b attempt) int { return a.start.Compare(b.start) })
	p.t.Logf("%s: they started %s to %s after the loss, first: %v", p.name, failed[0].start.Sub(from), failed[len(failed)-1].start.Sub(from), failed[0].err)
	failed = slices.DeleteFunc(failed, func(c attempt) bool { return to.After(from) && c.end.After(from) && c.start.Before(to) })
	for _, c := range failed[:min(len(failed), 5)] {
		p.t.Errorf("%s, one of %d unexpected failures, started %s after the loss: %v", c.id, len(failed), c.start.Sub(from), c.err)
	}
}

// startProbes sends HTTPS requests to each gateway, and writes to each region with the token of the pipeline.
func (s *story) startProbes() {
	s.requests, s.writes = map[string]*probe{}, map[string]*probe{}
	servers := x509.NewCertPool()
	servers.AppendCertsFromPEM([]byte(s.sh("cat tls/ca.pem eu/ca.crt")))
	token := s.sh("cat ci.token")
	for _, region := range storyRegions {
		visitor := s.httpClient(&tls.Config{RootCAs: s.ca.Roots, ServerName: "shop.example"})
		s.requests[region] = startProbe(s.T, "requests/"+region, 50*time.Millisecond, func(string) error {
			return send(visitor, http.MethodGet, "https://"+region+hostsDomain, "", "hello from ", func(r *http.Request) { r.Host = "shop.example" })
		})
		pipeline, server := s.httpClient(&tls.Config{RootCAs: servers}), region+hostsDomain
		if region == "eu" {
			server = "sc.mesh.svc.cluster.local"
		}
		s.writes[region] = startProbe(s.T, "writes/"+region, 200*time.Millisecond, func(id string) error {
			body := fmt.Sprintf(`{"config": {"value": %q}}`, base64.StdEncoding.EncodeToString([]byte(id)))
			return send(pipeline, http.MethodPut, "https://"+server+":8500/api/v1/config/"+id+"?tenant=shop", body, id,
				func(r *http.Request) { r.Header.Set("Authorization", "Bearer "+token) })
		})
	}
	s.awaitProbes(storyRegions...)
}

func (s *story) httpClient(config *tls.Config) *http.Client {
	client := &http.Client{Timeout: 20 * time.Second, Transport: &http.Transport{TLSClientConfig: config}}
	s.Cleanup(client.CloseIdleConnections)
	return client
}

// send requires status 200 and a response that contains want.
func send(client *http.Client, method, url, body, want string, prepare func(*http.Request)) error {
	request, err := http.NewRequestWithContext(context.Background(), method, url, strings.NewReader(body))
	if err != nil {
		return err
	}
	prepare(request)
	response, err := client.Do(request)
	if err != nil {
		return err
	}
	text, err := io.ReadAll(response.Body)
	if response.StatusCode != http.StatusOK || !strings.Contains(string(text), want) {
		err = fmt.Errorf("%s: %.300s", response.Status, text)
	}
	return errors.Join(err, response.Body.Close())
}

// awaitProbes waits until further requests and writes have succeeded in each of the regions.
func (s *story) awaitProbes(regions ...string) {
	s.Helper()
	since := time.Now()
	s.Eventually(func() error {
		for _, region := range regions {
			for _, p := range []*probe{s.requests[region], s.writes[region]} {
				if n := len(p.succeededSince(since)); n < 25 {
					return fmt.Errorf("%s has had only %d further successes; %s", p.name, n, p.latest())
				}
			}
		}
		return nil
	})
}

func (p *probe) latest() string {
	p.mu.Lock()
	defer p.mu.Unlock()
	if len(p.calls) == 0 {
		return "no call has ended"
	}
	return fmt.Sprint("the error of the latest call is ", p.calls[len(p.calls)-1].err)
}

// entries returns a region's own copy of what the probes have written.
func (s *story) entries(region string) map[string]string {
	s.Helper()
	var list []struct {
		Name  string
		Value []byte
	}
	s.Must(json.Unmarshal([]byte(s.cli(region, "config", "ls", "writes/", "--values", "--level", "local", "-o", "json")), &list))
	entries := map[string]string{}
	for _, entry := range list {
		entries[entry.Name] = string(entry.Value)
	}
	return entries
}
