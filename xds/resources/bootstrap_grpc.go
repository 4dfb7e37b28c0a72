package resources

import (
	"encoding/json"

	"supercluster/xds/ir"
)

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
	if _, err := parseServers(o.Servers); err != nil {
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
	text, err := json.MarshalIndent(object{
		"xds_servers": servers,
		"node": object{
			"id": o.ID, "cluster": string(ir.RoleGRPC), "metadata": p.metadata(ir.RoleGRPC), "locality": p.locality(),
		},
	}, "", "  ")
	if err != nil {
		return nil, err
	}
	return append(text, '\n'), nil
}
