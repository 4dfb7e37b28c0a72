package server

import (
	"context"
	"fmt"
	"strconv"
	"strings"

	pb "supercluster/api/gen/supercluster/v1"
	"supercluster/region/record"
	"supercluster/registry"
)

// auditReveal records a call that is about to return the value of a secret, and waits until the entry
// is on disk. The call must fail if this fails.
func (s *Server) auditReveal(ctx context.Context, c *call, resp any) error {
	if s.cfg.Audit.Log == nil {
		return nil
	}
	e := s.auditEntry(ctx, c)
	if r, ok := resp.(*pb.RevealSecretResponse); ok {
		e.Reason = "version " + strconv.FormatUint(r.GetVersion().GetVersion(), 10)
	}
	if decided, _ := c.Decided(); len(decided) > 0 {
		s.describeRequest(c, &e, &decided[0])
		e.Names = []string{decided[0].Name}
	}
	c.audited.recorded = true
	return s.cfg.Audit.Log.RecordSync(ctx, &e)
}

// secretChange describes what a successful call did to the versions of a secret, which its verb does
// not tell. It returns "" for other calls.
func secretChange(request, response any) string {
	var current uint64
	if r, ok := response.(interface{ GetSecret() *pb.Secret }); ok {
		current = r.GetSecret().GetStatus().GetVersion()
	}
	switch req := request.(type) {
	case *pb.PutSecretRequest:
		if req.GetFollow() != "" {
			return fmt.Sprintf("accepted region %q as the home", req.GetFollow())
		}
		if req.GetAdopt() {
			return fmt.Sprintf("adopted the copy, which is now at version %d", current)
		}
		if req.GetValue() == nil {
			return "wrote the settings"
		}
		return fmt.Sprintf("wrote version %d", current)
	case *pb.RollbackSecretRequest:
		resp, _ := response.(*pb.RollbackSecretResponse)
		return fmt.Sprintf("wrote version %d with the value of version %d", current, resp.GetFromVersion())
	case *pb.RotateSecretRequest:
		resp, _ := response.(*pb.RotateSecretResponse)
		for _, v := range resp.GetSecret().GetStatus().GetVersions() {
			if v.GetRotated() { // a write may have followed the rotation
				current = v.GetVersion()
			}
		}
		return fmt.Sprintf("rotated to version %d", current)
	case *pb.UndeleteSecretVersionsRequest:
		return "undeleted " + versionList(req.GetVersions(), current)
	case *pb.DeleteSecretVersionsRequest:
		if req.GetDestroy() {
			return "destroyed " + versionList(req.GetVersions(), current)
		}
		return "deleted " + versionList(req.GetVersions(), current)
	case *pb.DeleteResourceRequest:
		if kind, _ := registry.ResourceKind(req.GetKind()); kind == record.KindSecret && req.GetDestroy() {
			return "destroyed all versions"
		} else if kind == record.KindSecret {
			return "deleted all versions"
		}
	}
	return ""
}

// versionList names the versions that a request selects. No number, or 0, is the current version.
func versionList(numbers []uint64, current uint64) string {
	if len(numbers) == 0 {
		numbers = []uint64{0}
	}
	texts := make([]string, len(numbers))
	for i, n := range numbers {
		if n == 0 {
			n = current
		}
		texts[i] = strconv.FormatUint(n, 10)
	}
	if len(texts) == 1 {
		return "version " + texts[0]
	}
	return "versions " + strings.Join(texts, ", ")
}
