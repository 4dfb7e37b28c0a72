package group

import (
	"context"
	"errors"
	"log/slog"
	"regexp"
	"slices"
	"strings"

	"google.golang.org/protobuf/proto"

	pb "supercluster/api/gen/supercluster/v1"
	"supercluster/internal/base/fault"
)

// The store and the federation of a group describe it like a region whose nodes have the names of roster.InZone. This file
// adapts their messages for the operator of a member.

var zoneID = regexp.MustCompile(`(@|region )([0-9a-f]{32})\b`)

// named replaces the IDs of regions in a text by their names.
func named(text string, name func(id string) string) string {
	return zoneID.ReplaceAllStringFunc(text, func(match string) string {
		parts := zoneID.FindStringSubmatch(match)
		return parts[1] + name(parts[2])
	})
}

// withNames applies named to an error and its causes.
func (h *Host) withNames(err error) error { return namedError(err, h.name) }

func namedError(err error, name func(id string) string) error {
	if err == nil || !zoneID.MatchString(err.Error()) {
		return err
	}
	f, ok := fault.As(err)
	if !ok {
		return errors.New(named(err.Error(), name))
	}
	c := *f
	c.Message, c.Hint, c.Err = named(f.Message, name), named(f.Hint, name), namedError(f.Err, name)
	return &c
}

// namingHandler applies named to the texts and errors of log records.
type namingHandler struct {
	slog.Handler
	name func(id string) string
}

// Handle implements slog.Handler.
func (h namingHandler) Handle(ctx context.Context, in slog.Record) error {
	out := slog.NewRecord(in.Time, in.Level, in.Message, in.PC)
	in.Attrs(func(a slog.Attr) bool {
		if err, ok := a.Value.Any().(error); ok {
			a.Value = slog.AnyValue(namedError(err, h.name))
		} else if a.Value.Kind() == slog.KindString {
			a.Value = slog.StringValue(named(a.Value.String(), h.name))
		}
		out.AddAttrs(a)
		return true
	})
	return h.Handler.Handle(ctx, out)
}

// WithAttrs implements slog.Handler.
func (h namingHandler) WithAttrs(attrs []slog.Attr) slog.Handler {
	return namingHandler{h.Handler.WithAttrs(attrs), h.name}
}

var toGroup = strings.NewReplacer(
	"supercluster region unfence", "supercluster region unfence --group",
	"supercluster federation status", "supercluster federation status --group",
)

// addressToGroup returns the group's status with commands that apply to the group, and not to the region that hosts it.
func addressToGroup(status *pb.GetFederationResponse) *pb.GetFederationResponse {
	status = proto.CloneOf(status) // the healer keeps its obstacles
	for _, p := range slices.Concat(status.GetProblems(), status.GetRecovery().GetObstacles()) {
		p.Command, p.Summary = toGroup.Replace(p.GetCommand()), toGroup.Replace(p.GetSummary())
	}
	return status
}
