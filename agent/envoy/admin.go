package envoy

import (
	"context"
	"encoding/json"
	"fmt"
	"io"
	"net"
	"net/http"
	"net/url"
	"os"
	"path/filepath"
	"strconv"
	"strings"
	"time"
)

const (
	adminTimeout = 5 * time.Second
	maxResponse  = 8 << 20
)

// admin is a client of Envoy's admin interface.
type admin struct {
	dir    Dir
	client *http.Client
}

func newAdmin(dir Dir) *admin {
	a := &admin{dir: dir}
	a.client = &http.Client{Timeout: adminTimeout, Transport: &http.Transport{DialContext: a.dial, DisableKeepAlives: true}}
	return a
}

// address returns host:port or the path of a socket, or "" until Envoy has opened it.
func (a *admin) address() string {
	data, _ := os.ReadFile(a.dir.file(addressFile)) // Envoy writes it at startup
	return strings.TrimSpace(string(data))
}

func (a *admin) dial(ctx context.Context, network, _ string) (net.Conn, error) {
	address := a.address()
	if filepath.IsAbs(address) {
		network = "unix"
	}
	return new(net.Dialer).DialContext(ctx, network, address)
}

func (a *admin) call(ctx context.Context, method, path string) ([]byte, error) {
	request, err := http.NewRequestWithContext(ctx, method, "http://envoy"+path, nil)
	if err != nil {
		return nil, err
	}
	response, err := a.client.Do(request)
	if err != nil {
		return nil, err
	}
	defer func() { _ = response.Body.Close() }()
	if response.StatusCode != http.StatusOK {
		return nil, fmt.Errorf("%s responded with %s", path, response.Status)
	}
	return io.ReadAll(io.LimitReader(response.Body, maxResponse))
}

// Listener is a port on which Envoy accepts connections.
type Listener struct {
	Name    string `json:"name"`
	Address string `json:"address"`
}

// listeners fails until Envoy has loaded its first configuration, or has given up waiting for it.
func (a *admin) listeners(ctx context.Context) ([]Listener, error) {
	if _, err := a.call(ctx, http.MethodGet, "/ready"); err != nil {
		return nil, err
	}
	data, err := a.call(ctx, http.MethodGet, "/listeners?format=json")
	if err != nil {
		return nil, err
	}
	var response struct {
		Statuses []struct {
			Name  string
			Local struct {
				Socket struct {
					Address string
					Port    int `json:"port_value"`
				} `json:"socket_address"`
			} `json:"local_address"`
		} `json:"listener_statuses"`
	}
	if err := json.Unmarshal(data, &response); err != nil {
		return nil, err
	}
	var all []Listener
	for _, s := range response.Statuses {
		if socket := s.Local.Socket; socket.Port != 0 {
			all = append(all, Listener{s.Name, net.JoinHostPort(socket.Address, strconv.Itoa(socket.Port))})
		}
	}
	return all, nil
}

// portInUse reports whether Envoy has rejected a listener because another process has its port.
// Envoy forgets that with the next update of any listener.
func (a *admin) portInUse(ctx context.Context) bool {
	dump, _ := a.call(ctx, http.MethodGet, "/config_dump?resource=dynamic_listeners&mask=error_state.details") // a failure shows no conflict
	return strings.Contains(string(dump), "': Address already in use")
}

// activity is the work of all listeners, without that of the admin interface.
type activity struct {
	// requests are in flight, including gRPC streams and WebSockets.
	requests int
	// connections are open and do not carry HTTP.
	connections int
	// started counts all requests and connections since Envoy started.
	started int
}

func (a *admin) activity(ctx context.Context) (activity, error) {
	const filter = `^(listener|http)\..*\.downstream_(cx|rq)_(active|total)$`
	data, err := a.call(ctx, http.MethodGet, "/stats?filter="+url.QueryEscape(filter))
	return parseActivity(string(data)), err
}

func parseActivity(stats string) (sum activity) {
	for line := range strings.Lines(stats) {
		name, text, _ := strings.Cut(strings.TrimSpace(line), ": ")
		n, err := strconv.Atoi(text)
		parts := strings.Split(name, ".")
		if err != nil || len(parts) < 3 || parts[1] == "admin" || strings.HasPrefix(parts[len(parts)-2], "worker_") {
			continue // the stats of a listener are repeated for each worker
		}
		switch parts[0] + " " + parts[len(parts)-1] {
		case "http downstream_rq_active":
			sum.requests += n
		case "listener downstream_cx_active":
			sum.connections += n
		case "http downstream_cx_active":
			sum.connections -= n
		case "http downstream_rq_total", "listener downstream_cx_total":
			sum.started += n
		}
	}
	sum.connections = max(sum.connections, 0) // the gauges are not read atomically
	return sum
}
