package main

import (
	"context"
	"fmt"
	"path/filepath"
	"strings"

	"supercluster/test/testutil/testca"
)

const (
	plainWebID = "spiffe://bench.example/web"
	plainDBID  = "spiffe://bench.example/db"
)

// plainSidecar has one HTTP listener and one cluster. The arguments are the listener's port and
// transport socket, settings and filters of its connection manager, and the cluster's endpoint and
// transport socket.
const plainSidecar = `static_resources:
  listeners:
  - address: {socket_address: {address: 127.0.0.1, port_value: %[1]d}}
    filter_chains:
    - transport_socket: %[2]s
      filters:
      - name: http
        typed_config:
          "@type": type.googleapis.com/envoy.extensions.filters.network.http_connection_manager.v3.HttpConnectionManager
          stat_prefix: http
          route_config: {virtual_hosts: [{name: db, domains: [db], routes: [{match: {prefix: /}, route: {cluster: db}}]}]}
%[3]s
          http_filters:
%[4]s
          - name: router
            typed_config: {"@type": type.googleapis.com/envoy.extensions.filters.http.router.v3.Router}
  clusters:
  - name: db
    connect_timeout: 1s
    load_assignment:
      cluster_name: db
      endpoints: [{lb_endpoints: [{endpoint: {address: {socket_address: {address: 127.0.0.1, port_value: %[5]s}}}}]}]
    transport_socket: %[6]s
`

const plainCallerHeader = `          forward_client_cert_details: SANITIZE_SET
          set_current_client_cert_details: {uri: true}`

const plainRBAC = `          - name: rbac
            typed_config:
              "@type": type.googleapis.com/envoy.extensions.filters.http.rbac.v3.RBAC
              rules:
                policies:
                  web: {permissions: [{any: true}], principals: [{authenticated: {principal_name: {exact: "` + plainWebID + `"}}}]}`

// plainTLS returns a transport socket. The arguments are its type with further fields, the paths of
// the own certificate and of the CA without their extensions, and the identity of the other side.
func plainTLS(kind, own, ca, peer string) string {
	return fmt.Sprintf(`{name: tls, typed_config: {"@type": type.googleapis.com/envoy.extensions.transport_sockets.tls.v3.%s, common_tls_context: {`+
		`tls_params: {tls_maximum_protocol_version: TLSv1_3}, tls_certificates: [{certificate_chain: {filename: %[2]s.pem}, private_key: {filename: %[2]s.key}}], `+
		`validation_context: {trusted_ca: {filename: %[3]s.pem}, match_typed_subject_alt_names: [{san_type: URI, matcher: {exact: %[4]q}}]}}}}`, kind, own, ca, peer)
}

// startPlainSidecars starts two Envoys with static certificates. The second verifies the caller,
// authorizes each request and passes the caller's identity to the backend.
func startPlainSidecars(_ context.Context, s proxySetup) (runningProxy, error) {
	p, ports, err := s.ports(byHand)
	if err != nil {
		return p, err
	}
	p.host = meshHost
	authority := testca.New()
	ca, web, db := filepath.Join(s.group.Dir, "ca"), filepath.Join(s.group.Dir, "web"), filepath.Join(s.group.Dir, "db")
	testca.Write(ca, authority.Certificate)
	testca.Write(web, authority.Issue(testca.Names(plainWebID)))
	testca.Write(db, authority.Issue(testca.Names(plainDBID)))
	_, backend, _ := strings.Cut(s.backends[0], ":")
	server := plainTLS("DownstreamTlsContext, require_client_certificate: true", db, ca, plainWebID)
	if err := s.startEnvoy("plain-db", fmt.Sprintf(plainSidecar, ports[1], server, plainCallerHeader, plainRBAC, backend, "null")); err != nil {
		return p, err
	}
	client := plainTLS("UpstreamTlsContext", web, ca, plainDBID)
	return p, s.startEnvoy("plain-web", fmt.Sprintf(plainSidecar, ports[0], "null", "", "", fmt.Sprint(ports[1]), client))
}
