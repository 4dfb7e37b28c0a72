package webui

import (
	"context"
	"io"
	"net/http"
	"slices"
	"time"

	"google.golang.org/protobuf/encoding/protojson"

	pb "supercluster/api/gen/supercluster/v1"
	"supercluster/internal/base/fault"
	"supercluster/internal/base/lifecycle"
)

const membersInterval = 30 * time.Second

// members asks a server for the HTTP addresses of the region. It uses HTTP, because the servers of
// the context may have left the region.
func (u *upstream) members(ctx context.Context) ([]string, error) {
	r, err := http.NewRequestWithContext(ctx, http.MethodGet, "/api/v1/servers", nil)
	if err != nil {
		return nil, err
	}
	response, err := u.RoundTrip(r)
	if err != nil {
		return nil, err
	}
	defer func() { _ = response.Body.Close() }()
	listed, server := &pb.ListServersResponse{}, response.Request.URL.Host
	body, err := io.ReadAll(io.LimitReader(response.Body, 64<<10))
	switch {
	case err != nil || response.StatusCode != http.StatusOK:
		return nil, fault.New(fault.Unavailable, "%s returned status %d", server, response.StatusCode)
	case (protojson.UnmarshalOptions{DiscardUnknown: true}).Unmarshal(body, listed) != nil || listed.GetRegionId() != u.regionID:
		return nil, fault.New(fault.Unavailable, "%s is not a server of this region", server)
	}
	return listed.GetHttpAddresses(), nil
}

// followMembers keeps the servers up to date until ctx ends.
func (u *upstream) followMembers(ctx context.Context) {
	for lifecycle.Sleep(ctx, membersInterval) {
		if members, err := u.members(ctx); err == nil && len(members) > 0 {
			u.replace(members)
		}
	}
}

// replace sets the servers, and keeps the order of those that are already known.
func (u *upstream) replace(members []string) {
	u.mu.Lock()
	defer u.mu.Unlock()
	u.servers = slices.DeleteFunc(u.servers, func(s string) bool { return !slices.Contains(members, s) })
	for _, m := range members {
		if !slices.Contains(u.servers, m) {
			u.servers = append(u.servers, m)
		}
	}
}
