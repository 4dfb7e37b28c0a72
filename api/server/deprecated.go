package server

import (
	"context"
	"time"

	"supercluster/api/authn"
	"supercluster/api/core"
	"supercluster/api/native"
	"supercluster/region/noderpc"
	"supercluster/registry/access"
)

// This file keeps the exported names that other packages define.

// Heartbeats is [core.Heartbeats].
type Heartbeats = core.Heartbeats

// Lists is [authn.Lists].
type Lists = authn.Lists

// Identify calls [authn.Identify].
func Identify(lists Lists, isRegion func(string) bool) func(ctx context.Context) (access.Principal, error) {
	return authn.Identify(lists, isRegion)
}

// Dev calls [authn.Dev].
func Dev() func(ctx context.Context) (access.Principal, error) { return authn.Dev() }

// ForwardedAs calls [authn.ForwardedAs].
func ForwardedAs(operators, readers []string) authn.RoleMapper {
	return authn.ForwardedAs(operators, readers)
}

// ForwardedUpTo calls [authn.ForwardedUpTo].
func ForwardedUpTo(most access.Role) authn.RoleMapper { return authn.ForwardedUpTo(most) }

// Region is [native.Region].
type Region = native.Region

// Views is [native.Views].
type Views = native.Views

// Members is [native.Members].
type Members = native.Members

// Proxies is [native.Proxies].
type Proxies = native.Proxies

// Rollouts is [native.Rollouts].
type Rollouts = native.Rollouts

// Schedules is [native.Schedules].
type Schedules = native.Schedules

// Federation is [native.Federation].
type Federation = native.Federation

// Methods of the node channel; see package [noderpc].
const (
	MethodAsk         = noderpc.Ask
	MethodProxies     = noderpc.Proxies
	MethodTraffic     = noderpc.Traffic
	MethodApplied     = noderpc.Applied
	MethodFirewall    = noderpc.Firewall
	MethodPreview     = noderpc.Preview
	MethodCertificate = noderpc.Certificate
)

// HandleProxies calls [native.API.HandleProxies].
func (s *Server) HandleProxies(ctx context.Context, from string, payload []byte) ([]byte, error) {
	return s.native.HandleProxies(ctx, from, payload)
}

// HandleTraffic calls [native.API.HandleTraffic].
func (s *Server) HandleTraffic(ctx context.Context, from string, payload []byte) ([]byte, error) {
	return s.native.HandleTraffic(ctx, from, payload)
}

// HandleApplied calls [native.API.HandleApplied].
func (s *Server) HandleApplied(ctx context.Context, from string, payload []byte) ([]byte, error) {
	return s.native.HandleApplied(ctx, from, payload)
}

// HandleFirewall calls [native.API.HandleFirewall].
func (s *Server) HandleFirewall(ctx context.Context, from string, payload []byte) ([]byte, error) {
	return s.native.HandleFirewall(ctx, from, payload)
}

// HandlePreview calls [native.API.HandlePreview].
func (s *Server) HandlePreview(ctx context.Context, from string, payload []byte) ([]byte, error) {
	return s.native.HandlePreview(ctx, from, payload)
}

// HandleCertificate calls [native.API.HandleCertificate].
func (s *Server) HandleCertificate(ctx context.Context, from string, payload []byte) ([]byte, error) {
	return s.native.HandleCertificate(ctx, from, payload)
}

// NoteBackup calls [native.API.NoteBackup].
func (s *Server) NoteBackup(at time.Time, size uint64, took time.Duration) {
	s.native.NoteBackup(at, size, took)
}
