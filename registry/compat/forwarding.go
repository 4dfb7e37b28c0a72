package compat

import (
	"slices"

	"google.golang.org/protobuf/proto"

	pb "supercluster/api/gen/supercluster/v1"
	"supercluster/internal/apr1"
	"supercluster/registry/policy"
)

// HasLevel7Forwarding reports whether a record has settings for gateways that require feature level 7.
func HasLevel7Forwarding(m proto.Message) bool {
	switch m := m.(type) {
	case *pb.Gateway:
		return slices.ContainsFunc(m.GetListeners(), (*pb.GatewayListener).GetKeepSlashes)
	case *pb.Route:
		return m.GetRewrite().GetAppendQuery() || m.GetRedirect().GetAppendQuery()
	case *pb.Access:
		return policy.IsSubrequest(m.GetExternal())
	case *pb.Consumer:
		return apr1.IsHash(m.GetPasswordHash())
	case *pb.Resilience:
		return m.GetOutliers().GetIgnoreResponses()
	case *pb.Transform:
		return m.GetForwardBody() != 0 || len(policy.OriginalHeaders(m)) > 0
	}
	return false
}
