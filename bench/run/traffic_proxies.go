package main

import (
	"context"
	"crypto/x509"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"strings"

	"supercluster/test/testutil/procs"
)

// proxySetup is what every proxy is started with.
type proxySetup struct {
	opt              options
	envoy            string
	group            *procs.Group
	backends         []string
	certificate, key string
	roots            *x509.CertPool
	// limits: HAProxy and NGINX count the requests of each client.
	limits bool
}

// runningProxy is a proxy with its addresses for HTTP and HTTPS.
type runningProxy struct {
	name, plain, tls string
	host, header     string // of its requests, if they are special
	server           string // gRPC address of the region of ours
	admin            string // of our Envoy
	process          *procs.Process
}

func (s proxySetup) ports(name string) (runningProxy, [2]int, error) {
	ports, err := procs.FreePorts(2)
	if err != nil {
		return runningProxy{}, [2]int{}, err
	}
	return runningProxy{name: name, plain: fmt.Sprintf("127.0.0.1:%d", ports[0]), tls: fmt.Sprintf("127.0.0.1:%d", ports[1])}, [2]int{ports[0], ports[1]}, nil
}

// folder makes one for a proxy.
func (s proxySetup) folder(name string) (string, error) {
	dir := filepath.Join(s.group.Dir, name)
	return dir, os.MkdirAll(dir, 0o755)
}

func (s proxySetup) write(dir, file, text string) (string, error) {
	path := filepath.Join(dir, file)
	return path, os.WriteFile(path, []byte(text), 0o600)
}

// startRegion starts a region with the backends and a route to them, and returns its gRPC address.
func (s proxySetup) startRegion(ctx context.Context) (string, error) {
	region, err := s.group.StartRegion(ctx, s.opt.binary, 1)
	if err != nil {
		return "", err
	}
	for _, address := range s.backends {
		host, port, _ := strings.Cut(address, ":")
		if _, err := s.command(ctx, region.Leader, "", "service", "register", "web", "--address", host, "--port", port); err != nil {
			return "", err
		}
	}
	_, err = s.command(ctx, region.Leader, "", "route", "put", "web", "--host", trafficHost, "--service", "web")
	return region.Leader, err
}

// command runs a command of our binary against a server, and returns its output.
func (s proxySetup) command(ctx context.Context, server, input string, args ...string) (string, error) {
	cmd := exec.CommandContext(ctx, s.opt.binary, append(args, "--server", server)...)
	cmd.Stdin = strings.NewReader(input)
	return procs.Output(cmd)
}

// startOurProxy starts a region and a gateway with the default settings.
func startOurProxy(ctx context.Context, s proxySetup) (runningProxy, error) {
	server, err := s.startRegion(ctx)
	if err != nil {
		return runningProxy{}, err
	}
	return s.startGateway(ctx, server, "edge")
}

// startGateway adds a gateway for HTTP and HTTPS, and starts its Envoy with these flags of `proxy bootstrap`.
func (s proxySetup) startGateway(ctx context.Context, server, name string, flags ...string) (runningProxy, error) {
	p, ports, err := s.ports("supercluster")
	if err != nil {
		return p, err
	}
	admin, err := procs.FreePorts(1)
	if err != nil {
		return p, err
	}
	p.server, p.admin = server, fmt.Sprint("127.0.0.1:", admin[0])
	gateway := fmt.Sprintf(`{kind: gateway, name: %s, listeners: [{name: plain, address: 127.0.0.1, port: %d},
  {name: tls, address: 127.0.0.1, port: %d, protocol: https, certificates: [{certificate: %q, key: %q}]}]}`, name, ports[0], ports[1], s.certificate, s.key)
	if _, err := s.command(ctx, server, gateway, "apply", "-f", "-"); err != nil {
		return p, err
	}
	p.process, err = s.startFromBootstrap(ctx, server, name+"-1", append(flags, "--gateway", name, "--admin", p.admin)...)
	return p, err
}

// startFromBootstrap starts an Envoy with the output of `proxy bootstrap`.
func (s proxySetup) startFromBootstrap(ctx context.Context, server, id string, flags ...string) (*procs.Process, error) {
	bootstrap, err := s.command(ctx, server, "", append([]string{"proxy", "bootstrap", id}, flags...)...)
	if err != nil {
		return nil, err
	}
	return procs.StartEnvoy(s.group, id, s.envoy, bootstrap)
}

func (s proxySetup) startEnvoy(name, config string) error {
	_, err := procs.StartEnvoy(s.group, name, s.envoy, config)
	return err
}

// startPlainEnvoy starts an Envoy with what somebody would write for this job alone.
func startPlainEnvoy(_ context.Context, s proxySetup) (runningProxy, error) {
	p, ports, err := s.ports(byHand)
	if err != nil {
		return p, err
	}
	var endpoints []string
	for _, address := range s.backends {
		host, port, _ := strings.Cut(address, ":")
		endpoints = append(endpoints, fmt.Sprintf("{endpoint: {address: {socket_address: {address: %s, port_value: %s}}}}", host, port))
	}
	listener := func(name string, port int, socket string) string {
		return fmt.Sprintf(`
  - name: %s
    address: {socket_address: {address: 127.0.0.1, port_value: %d}}
    filter_chains:
    - filters:
      - name: http
        typed_config:
          "@type": type.googleapis.com/envoy.extensions.filters.network.http_connection_manager.v3.HttpConnectionManager
          stat_prefix: http
          route_config: {virtual_hosts: [{name: all, domains: [%s], routes: [{match: {prefix: /}, route: {cluster: web}}]}]}
          http_filters:
          - name: router
            typed_config: {"@type": type.googleapis.com/envoy.extensions.filters.http.router.v3.Router}
%s`, name, port, trafficHost, socket)
	}
	socket := fmt.Sprintf(`      transport_socket:
        name: tls
        typed_config:
          "@type": type.googleapis.com/envoy.extensions.transport_sockets.tls.v3.DownstreamTlsContext
          common_tls_context:
            alpn_protocols: [h2, http/1.1]
            tls_certificates: [{certificate_chain: {filename: %s}, private_key: {filename: %s}}]
`, s.certificate, s.key)
	p.process, err = procs.StartEnvoy(s.group, "plain-envoy", s.envoy, "static_resources:\n  listeners:"+listener("plain", ports[0], "")+listener("tls", ports[1], socket)+`
  clusters:
  - name: web
    connect_timeout: 1s
    load_assignment: {cluster_name: web, endpoints: [{lb_endpoints: [`+strings.Join(endpoints, ", ")+`]}]}
`)
	return p, err
}

// packaged finds a program that tools/proxies.sh took out of a Debian package.
func (s proxySetup) packaged(name string) (string, error) {
	path := filepath.Join(s.opt.peers, "proxies", "usr/sbin", name)
	if _, err := os.Stat(path); err != nil {
		return "", fmt.Errorf("there is no %s: run tools/proxies.sh", name)
	}
	return path, nil
}

// haproxyLibraries returns the environment variable with which HAProxy finds its libraries.
func (s proxySetup) haproxyLibraries() string {
	return "LD_LIBRARY_PATH=" + filepath.Join(s.opt.peers, "proxies/usr/lib/x86_64-linux-gnu")
}

func startHAProxy(_ context.Context, s proxySetup) (runningProxy, error) {
	p, ports, err := s.ports("HAProxy")
	if err != nil {
		return p, err
	}
	program, err := s.packaged("haproxy")
	if err != nil {
		return p, err
	}
	var both []byte // HAProxy wants certificate and key in one file
	for _, file := range []string{s.certificate, s.key} {
		text, err := os.ReadFile(file)
		if err != nil {
			return p, err
		}
		both = append(both, text...)
	}
	pem, err := s.write(s.group.Dir, "haproxy.pem", string(both))
	if err != nil {
		return p, err
	}
	config := fmt.Sprintf(`global
  nbthread 1
  maxconn 4096
defaults
  mode http
  timeout connect 1s
  timeout client 1m
  timeout server 1m
frontend all
  bind 127.0.0.1:%d
  bind 127.0.0.1:%d ssl crt %s alpn h2,http/1.1
  default_backend web
backend web
`, ports[0], ports[1], pem)
	for n, address := range s.backends {
		config += fmt.Sprintf("  server web-%d %s\n", n, address)
	}
	if s.limits {
		config += fmt.Sprintf("  stick-table type ip size 100k expire 10s store http_req_rate(1s)\n  http-request track-sc0 src\n"+
			"  http-request deny deny_status 429 if { sc_http_req_rate(0) gt %d }\n", neverReached)
	}
	path, err := s.write(s.group.Dir, "haproxy.cfg", config)
	if err != nil {
		return p, err
	}
	p.process, err = s.group.Start("haproxy", "env", s.haproxyLibraries(), program, "-db", "-f", path)
	return p, err
}

func startNGINX(_ context.Context, s proxySetup) (runningProxy, error) {
	p, ports, err := s.ports("NGINX")
	if err != nil {
		return p, err
	}
	program, err := s.packaged("nginx")
	if err != nil {
		return p, err
	}
	dir, err := s.folder("nginx")
	if err != nil {
		return p, err
	}
	config := fmt.Sprintf(`daemon off;
master_process off; # the process that we start is the worker
pid %[1]s/pid;
error_log stderr error;
events { worker_connections 4096; }
http {
  access_log off;
  client_body_temp_path %[1]s; proxy_temp_path %[1]s; fastcgi_temp_path %[1]s; uwsgi_temp_path %[1]s; scgi_temp_path %[1]s;
  keepalive_requests 1000000;
  upstream web { keepalive 64; keepalive_requests 1000000; server %[2]s; }
  server {
    listen 127.0.0.1:%[3]d;
    listen 127.0.0.1:%[4]d ssl http2;
    server_name %[5]s;
    ssl_certificate %[6]s;
    ssl_certificate_key %[7]s;
    location / { proxy_pass http://web; proxy_http_version 1.1; proxy_set_header Connection ""; proxy_set_header Host $host; }
  }
}
`, dir, strings.Join(s.backends, "; server "), ports[0], ports[1], trafficHost, s.certificate, s.key)
	if s.limits {
		limit := fmt.Sprintf("limit_req_zone $binary_remote_addr zone=all:10m rate=%[1]dr/s; limit_req zone=all burst=%[1]d nodelay;", neverReached)
		config = strings.Replace(config, "http {", "http { "+limit, 1)
	}
	path, err := s.write(dir, "nginx.conf", config)
	if err != nil {
		return p, err
	}
	p.process, err = s.group.Start("nginx", program, "-p", dir, "-c", path)
	return p, err
}
