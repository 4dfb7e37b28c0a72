package resources

import (
	"cmp"
	"encoding/json"
	"path"

	"supercluster/internal/base/fault"
	"supercluster/internal/certs/certdir"
	"supercluster/registry"
	"supercluster/registry/valid"
	"supercluster/xds/ir"
)

const (
	// CertificateProvider is the name under which resources refer to the certificate files of a gRPC process.
	CertificateProvider = "mesh"
	// GRPCServerPrefix starts the names of the resources of xDS-enabled servers. No cluster has a slash.
	GRPCServerPrefix = "grpc/server/"
	// certificateRefresh is how often gRPC reads the files. A new root must be in use before the first
	// certificate that it signs.
	certificateRefresh = "1s"
)

// GRPCServerName returns the name of the route configuration of a service's servers. The names of their
// listeners add a slash and the address.
func GRPCServerName(namespace, service string) string {
	return GRPCServerPrefix + namespace + "/" + service
}

// GRPCBootstrapOptions are the options of GRPCBootstrap.
type GRPCBootstrapOptions struct {
	ID        string
	Servers   []string // host:port of every server of the region, in order of preference; or one host name with the addresses of all
	Region    string
	Zone      string
	Tenant    string
	Namespace string
	TLS       *TLS   // nil for plaintext
	Token     *Token // nil for none; gRPC supports only a file with a JWT
	// Service gives the process a workload identity, whose files are in CertDir. Instance is the one that
	// its server is registered as, if it has one.
	Service, Instance, CertDir string
	// Failover is set if Servers includes those of other regions.
	Failover bool
	// Relay is the target of a local relay, which replaces Servers.
	Relay string
}

// grpcFeatures are the server features in the bootstrap. With ignore_resource_deletion clients keep the resources of
// a deleted service: some never recover a deleted target when it returns, and without endpoints a call fails just as
// fast.
var grpcFeatures = []any{"xds_v3", "ignore_resource_deletion"}

// GRPCBootstrap returns a bootstrap for gRPC clients (GRPC_XDS_BOOTSTRAP), in JSON. A client that starts tries the
// servers in order. A running one stays with its server, and keeps its configuration if that fails. To make it
// switch, set Servers to one host name with the addresses of all servers, so that the client's channel can connect to
// another one.
func GRPCBootstrap(o GRPCBootstrapOptions) ([]byte, error) {
	p := clientInfo{ID: o.ID, Region: o.Region, Zone: o.Zone, Tenant: o.Tenant, Namespace: o.Namespace, Token: o.Token}
	if err := p.validate(); err != nil {
		return nil, err
	}
	if o.Relay != "" {
		o.Servers = []string{o.Relay}
	} else if _, err := parseServers(o.Servers); err != nil {
		return nil, err
	}
	if err := o.TLS.validate(o.Token); err != nil {
		return nil, err
	}
	callCreds, err := o.Token.callCredentials(o.TLS)
	if err != nil {
		return nil, err
	}
	creds := object{"type": "insecure"}
	if o.TLS != nil {
		config := object{"ca_certificate_file": o.TLS.CA}
		if o.TLS.Cert != "" {
			config["certificate_file"], config["private_key_file"] = o.TLS.Cert, o.TLS.Key
		}
		creds = object{"type": "tls", "config": config}
	}
	var servers []any
	for _, uri := range o.Servers {
		server := object{"server_uri": uri, "channel_creds": []any{creds}, "server_features": grpcFeatures}
		if callCreds != nil {
			server["call_creds"] = callCreds
		}
		servers = append(servers, server)
	}
	metadata := p.metadata(ir.RoleGRPC)
	metadata[MetadataNames] = NamesOfSidecar
	if o.Failover {
		metadata[MetadataFailover] = "true"
	}
	bootstrap := object{
		"xds_servers": servers,
		"node":        object{"id": o.ID, "cluster": string(ir.RoleGRPC), "metadata": metadata, "locality": p.locality()},
	}
	if err := o.addIdentity(bootstrap, metadata); err != nil {
		return nil, err
	}
	text, err := json.MarshalIndent(bootstrap, "", "  ")
	if err != nil {
		return nil, err
	}
	return append(text, '\n'), nil
}

// addIdentity adds what a process needs for mutual TLS, as a client and as a server.
func (o *GRPCBootstrapOptions) addIdentity(bootstrap object, metadata map[string]any) error {
	switch {
	case o.Service == "" && o.Instance == "" && o.CertDir == "":
		return nil
	case o.Service == "" || o.CertDir == "":
		return fault.New(fault.Invalid, "a gRPC process in the mesh requires both a service and a certificate directory")
	}
	metadata[MetadataService] = o.Service
	if o.Instance != "" {
		metadata[MetadataInstance] = o.Instance
	}
	in := func(name string) string { return path.Join(o.CertDir, name) }
	bootstrap["certificate_providers"] = object{CertificateProvider: object{"plugin_name": "file_watcher", "config": object{
		"certificate_file": in(certdir.Certificate), "private_key_file": in(certdir.Key), "refresh_interval": certificateRefresh,
		// With GRPC_EXPERIMENTAL_XDS_MTLS_SPIFFE, the bundle map replaces the roots. Go and the C core spell its key differently.
		"ca_certificate_file": in(certdir.Roots), "spiffe_trust_bundle_map_file": in(certdir.BundleMap), "spiffe_bundle_map_file": in(certdir.BundleMap),
	}}}
	bootstrap["server_listener_resource_name_template"] = GRPCServerName(cmp.Or(o.Namespace, registry.DefaultNamespace), o.Service) + "/%s"
	return valid.Label("service", o.Service)
}
