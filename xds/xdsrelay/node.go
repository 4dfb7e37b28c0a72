package xdsrelay

import (
	"strings"

	corev3 "github.com/envoyproxy/go-control-plane/envoy/config/core/v3"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"
	"google.golang.org/protobuf/types/known/structpb"

	"supercluster/xds/ir"
	"supercluster/xds/resources"
)

// clientMetadata are the keys of node.metadata that a client chooses. They are the instance of a server, and how targets are
// named. None of them may widen what a client receives.
var clientMetadata = []string{resources.MetadataInstance, resources.MetadataNames}

// nodeOf returns the node under which the servers see a client. A client that claims to be something else is rejected, and not
// corrected, because it would call the services of another namespace without noticing.
func (r *Relay) nodeOf(claimed *corev3.Node) (*corev3.Node, error) {
	if claimed.GetId() == "" {
		return nil, status.Error(codes.InvalidArgument, "the first request must have a node.id")
	}
	claims, fields := claimed.GetMetadata().GetFields(), map[string]*structpb.Value{}
	for _, own := range []struct{ key, name, value string }{
		{resources.MetadataRole, "role", string(ir.RoleGRPC)},
		{resources.MetadataTenant, "tenant", r.cfg.Namespace.Tenant},
		{resources.MetadataNamespace, "namespace", r.cfg.Namespace.Namespace},
		{resources.MetadataService, "service", r.cfg.Service},
	} {
		claim, stated := claims[own.key]
		// A client without the service has no certificate, so it could not use the resources of one that has.
		if (stated || own.key == resources.MetadataService) && claim.GetStringValue() != own.value {
			return nil, status.Errorf(codes.PermissionDenied, "the client has the %s %q, but this relay serves only %s",
				own.name, shorten(claim.GetStringValue()), r.audience())
		}
		if own.value != "" {
			fields[own.key] = structpb.NewStringValue(own.value)
		}
	}
	for _, key := range clientMetadata {
		if value, stated := claims[key]; stated {
			fields[key] = value
		}
	}
	if len(r.cfg.Servers) > 1 {
		fields[resources.MetadataFailover] = structpb.NewStringValue("true")
	}
	return &corev3.Node{
		Id: claimed.GetId(), Cluster: string(ir.RoleGRPC), Metadata: &structpb.Struct{Fields: fields},
		Locality:      &corev3.Locality{Region: r.cfg.Region, Zone: claimed.GetLocality().GetZone()},
		UserAgentName: claimed.GetUserAgentName(), ClientFeatures: claimed.GetClientFeatures(),
		UserAgentVersionType: &corev3.Node_UserAgentVersion{UserAgentVersion: claimed.GetUserAgentVersion()},
	}, nil
}

// audience names the bootstraps that the relay accepts.
func (r *Relay) audience() string {
	flags := "--grpc --tenant " + r.cfg.Namespace.Tenant + " --namespace " + r.cfg.Namespace.Namespace
	if r.cfg.Service == "" {
		return "bootstraps with " + flags + " and without --service"
	}
	return "bootstraps with " + flags + " --service " + r.cfg.Service
}

// shorten bounds a text of a client for a message.
func shorten(text string) string {
	const limit = 256
	return strings.ToValidUTF8(text[:min(len(text), limit)], "")
}
